import * as v from "valibot";

/**
 * Wraps a record schema so that it keeps the keys "prototype" and "constructor". Valibot's records drop these keys, but
 * they are valid names of tags and members.
 */
export function withAnyKey<S extends v.RecordSchema<v.StringSchema<undefined>, v.GenericSchema, undefined>>(record: S) {
  return v.lazy((input): v.GenericSchema<unknown, v.InferOutput<S>> => {
    const keys = typeof input === "object" && input !== null ? Object.keys(input) : [];
    if (!keys.includes("prototype") && !keys.includes("constructor")) return record;
    return v.object(Object.fromEntries(keys.map((key) => [key, record.value])));
  });
}
