import * as v from "valibot";

/** Valibot's records drop the keys "prototype" and "constructor", which are valid names of tags and members. */
export function withAnyKey<S extends v.RecordSchema<v.StringSchema<undefined>, v.GenericSchema, undefined>>(record: S) {
  return v.lazy((input): v.GenericSchema<unknown, v.InferOutput<S>> => {
    const keys = typeof input === "object" && input !== null ? Object.keys(input) : [];
    if (!keys.includes("prototype") && !keys.includes("constructor")) return record;
    return v.object(Object.fromEntries(keys.map((key) => [key, record.value])));
  });
}
