import { SerfError } from "../../base/errors.ts";

/**
 * Converts a program's declaration of an instance to a string for `readService`. Throws INVALID_OPTION if JSON
 * would drop all or part of the check, because the instance would then count as healthy without a test.
 */
export function serviceToText(given: unknown): string {
  if (typeof given === "string") return given;
  const lost = findNonJson((given as { readonly check?: unknown } | null | undefined)?.check);
  if (lost === undefined) return JSON.stringify(given ?? null);
  throw new SerfError(
    "INVALID_OPTION",
    `Invalid service: an agent cannot use a ${lost} in its check. Use an object such as { http: "/health" }. A function needs node.provide`,
  );
}

/** Returns the type of the first value that JSON drops or turns into `{}`, such as "Function" or "Promise". */
function findNonJson(value: unknown): string | undefined {
  const type = Object.prototype.toString.call(value).slice("[object ".length, -1);
  if (type === "Object" || type === "Array")
    return Object.values(value as object)
      .map(findNonJson)
      .find(Boolean);
  const isKept = ["Undefined", "Null", "String", "Number", "Boolean"].includes(type) || "toJSON" in Object(value);
  return isKept ? undefined : type.replace("AsyncFunction", "Function");
}
