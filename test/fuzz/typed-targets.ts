/** Fuzzing of the JSON in typed events, queries and calls. */

import * as v from "valibot";
import { utf8Encode } from "../../src/base/bytes.ts";
import { assert } from "../../src/base/errors.ts";
import { readCallPayload } from "../../src/embed/typed/call-payload.ts";
import { readData } from "../../src/embed/typed/data.ts";
import { InvalidDataError, type Part } from "../../src/embed/typed/invalid-data.ts";
import type { FuzzTarget } from "./fuzz.ts";

const part: Part = { code: "INVALID_PAYLOAD", subject: "the message" };
const schema = v.record(v.string(), v.array(v.number()));
const common = {
  inputBytesMax: 9_216,
  isRefusal: (result: unknown) => typeof result === "string",
  resultBytesMax: (bytes: number) => 10_000 + 40 * bytes,
};

export const typedTargets: Readonly<Record<string, FuzzTarget>> = {
  "typed-data": {
    ...common,
    seeds: ['\ufeff{"a":[1,2e3],"ü":[]}\n', '{"__proto__":[1],"\\u001b\\n":["x",null]}', " "].map(utf8Encode),
    decode(input) {
      const checked = readData(part, schema, input);
      assert(!("then" in checked), "a synchronous schema causes no promise");
      return checked.error ? printable(checked.error) : checked;
    },
  },
  "typed-call": {
    ...common,
    seeds: [
      '{"data":{"id":7},"headers":{"traceparent":"00-1-2-01"}}',
      '{"issues":[{"path":["a",0,{"key":"b"},null],"message":"no\\n"},{"message":{"toString":1}},7],"headers":{}}',
    ].map(utf8Encode),
    decode(input) {
      try {
        const payload = readCallPayload(part, input);
        return Array.isArray(payload.issues) ? printable(new InvalidDataError(part, payload.issues)) : payload;
      } catch (error) {
        if (error instanceof InvalidDataError) return printable(error);
        throw error;
      }
    },
  },
};

function printable({ message }: InvalidDataError): string {
  assert(!/\p{Cc}/u.test(message), "the message has no control character");
  return message;
}
