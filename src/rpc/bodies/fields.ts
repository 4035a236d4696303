/** The types of fields in RPC bodies. An absent or nil field has its zero value. */

import * as v from "valibot";
import { utf8Decode, utf8Encode } from "../../base/bytes.ts";
import { withAnyKey } from "../any-key.ts";
import type { BodyReader } from "./body-reader.ts";

/** Wraps a schema in a `BodyReader`, so that the package's type declarations contain no Valibot types. */
export function body<T extends object>(schema: v.GenericSchema<unknown, T>): BodyReader<T> {
  const read = (frame: unknown) => {
    const result = v.safeParse(schema, frame, { abortEarly: true });
    if (result.success) return { value: result.output };
    const [issue] = result.issues;
    return { problem: `${v.getDotPath(issue) ?? "body"}: ${issue.message}` };
  };
  return Object.assign(read, { fields: "entries" in schema ? Object.keys(schema.entries as object) : undefined });
}

export const text = v.nullish(
  v.union([
    v.string(),
    v.pipe(
      v.instance(Uint8Array),
      v.transform((bytes) => utf8Decode(bytes)),
    ),
  ]),
  "",
);
export const bytes = v.nullish(
  v.union([
    v.instance(Uint8Array),
    v.pipe(
      v.string(),
      v.transform((value) => utf8Encode(value)),
    ),
  ]),
  () => new Uint8Array(0),
);
export const flag = v.nullish(v.boolean(), false);
export const textList = v.nullish(v.array(text), () => []);
export const textMap = v.nullish(withAnyKey(v.record(v.string(), text)), () => ({}));
/** An integer of up to 64 bits. It is a bigint only if a number would not be exact. */
export const unsigned = v.nullish(
  v.union([v.pipe(v.number(), v.safeInteger(), v.minValue(0)), v.pipe(v.bigint(), v.minValue(0n))]),
  0,
);
export const signed = v.nullish(v.union([v.pipe(v.number(), v.safeInteger()), v.bigint()]), 0);
export const byte = integer(0, 255);
export const natural = integer(0, 2 ** 31 - 1);
export const int32 = integer(-(2 ** 31), 2 ** 31 - 1);
export const number = v.nullish(v.number(), 0);
/** A time in milliseconds since 1970. */
export const wallTime = v.nullish(v.number(), 0);
export const label = v.pipe(v.string(), v.nonEmpty(), v.maxLength(256));

export function integer(min: number, max: number) {
  return v.nullish(v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max)), 0);
}
