/**
 * Checks the arguments of the public API at run time, for programs in JavaScript. All functions throw INVALID_OPTION.
 */

import { base64Encode, copyBytes, emptyBytes, isBytes, utf8Encode } from "../base/bytes.ts";
import { isServiceName } from "../base/cluster/services.ts";
import { SerfError } from "../base/errors.ts";
import { orList } from "../base/text/or-list.ts";

const objectOptions = new Set(["tags", "filterTags", "memberlist"]);
const booleanOptions = new Set(["coalesce", "prune", "replay", "requestAck"]);

/** Returns the bytes of a payload as a copy, so that the caller can reuse its buffer. An undefined payload is empty. */
export function payloadBytes(payload: Uint8Array | string | undefined): Uint8Array {
  return isBytes(payload) ? copyBytes(payload) : viewOfPayload(payload);
}

/** Like `payloadBytes`, but does not copy the bytes. For callers that encode them at once. */
export function viewOfPayload(payload: Uint8Array | string | undefined): Uint8Array {
  if (payload === undefined) return emptyBytes;
  if (typeof payload === "string") return utf8Encode(payload);
  if (isBytes(payload)) return payload;
  throw new SerfError(
    "INVALID_OPTION",
    `payload must be a string or a Uint8Array, is ${kindOf(payload)}. For an object, use JSON.stringify`,
  );
}

/**
 * Returns an encryption key in base64. Throws INVALID_KEY for bytes of the wrong length. A string is returned
 * unchecked, because the members that receive the key check it.
 */
export function keyText(key: Uint8Array | string): string {
  if (typeof key === "string") return key;
  if (!isBytes(key))
    throw new SerfError("INVALID_OPTION", `key must be a base64 string or a Uint8Array, is ${kindOf(key)}`);
  if (![16, 24, 32].includes(key.length))
    throw new SerfError("INVALID_KEY", `a key must have 16, 24 or 32 bytes, has ${key.length}`);
  return base64Encode(key);
}

/** Requires a list of strings. A single string is rejected, because it would be read letter by letter. */
export function expectList(name: string, value: readonly string[]): void {
  if (typeof value === "string") throw new SerfError("INVALID_OPTION", `${name} must be a list, as in ["${value}"]`);
  if (!Array.isArray(value) || !value.every((entry) => typeof entry === "string"))
    throw new SerfError("INVALID_OPTION", `${name} must be a list of strings, is ${kindOf(value)}`);
}

export function expectText(name: string, value: string): void {
  if (typeof value !== "string") throw new SerfError("INVALID_OPTION", `${name} must be a string, is ${kindOf(value)}`);
}

export function expectChoice(name: string, value: string, choices: readonly string[]): void {
  if (!choices.includes(value))
    throw new SerfError("INVALID_OPTION", `${name} must be ${orList(choices)}, is ${kindOf(value)}`);
}

/** Refuses a name that no instance can have. Capital letters are allowed, because a look-up ignores case. */
export function expectServiceName(name: string): void {
  expectText("the name of a service", name);
  const rule = 'Use up to 62 letters, digits, "-" and "_", and begin and end with a letter or digit';
  if (!isServiceName(name.toLowerCase()))
    throw new SerfError("INVALID_OPTION", `${kindOf(name)} is not the name of a service. ${rule}`);
}

export function expectTexts(name: string, value: Readonly<Record<string, string>>): void {
  const isMap = typeof value === "object" && value !== null && !Array.isArray(value);
  if (!isMap || !Object.values(value).every((entry) => typeof entry === "string"))
    throw new SerfError("INVALID_OPTION", `${name} must be an object of strings, is ${kindOf(value)}`);
  expectRecord(name, value);
}

/** Whether the value is an object that holds its data in properties. False for a Map or a promise, for example. */
export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return ["Object", "Module"].includes(typeNameOf(value));
}

export function expectRecord(name: string, value: unknown): void {
  if (!isRecord(value)) throw wrongTypeError(name, "a plain object", value);
}

/** Checks the options of a method, and those of them whose wrong type would otherwise go unnoticed. */
export function expectOptions(method: string, options: object): void {
  expectRecord(`the options of ${method}`, options);
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || value === null) continue;
    if (objectOptions.has(name)) expectRecord(name, value);
    if (booleanOptions.has(name) && typeof value !== "boolean") throw wrongTypeError(name, "true or false", value);
  }
}

/** Checks the options of a method that waits. With an option such as `timeout`, the caller would expect the wait to end. */
export function expectOnlySignal(method: string, options: object): void {
  expectOptions(method, options);
  const advice = "For a time limit, use { signal: AbortSignal.timeout(ms) }";
  for (const name in options)
    if (name !== "signal") throw new SerfError("INVALID_OPTION", `unknown option "${name}". ${advice}`);
}

export function expectFunction(name: string, value: unknown): void {
  if (typeof value !== "function")
    throw new SerfError("INVALID_OPTION", `${name} must be a function, is ${kindOf(value)}`);
}

export function expectNumber(name: string, value: number, min: number, max = Number.POSITIVE_INFINITY): void {
  if (typeof value === "number" && value >= min && value <= max) return;
  const range = max === Number.POSITIVE_INFINITY ? `of at least ${min}` : `from ${min} to ${max}`;
  throw new SerfError("INVALID_OPTION", `${name} must be a number ${range}, is ${kindOf(value)}`);
}

export function expectCount(name: string, value: number): void {
  if (!Number.isInteger(value) || value < 1)
    throw new SerfError("INVALID_OPTION", `${name} must be an integer of at least 1, is ${kindOf(value)}`);
}

/** Shows only the type of the value, because the value can be an encryption key. */
function wrongTypeError(name: string, wanted: string, value: unknown): SerfError {
  return new SerfError("INVALID_OPTION", `${name} must be ${wanted}, is ${typeNameOf(value)}`);
}

export function typeNameOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

function kindOf(value: unknown): string {
  if (typeof value === "number" || typeof value === "boolean" || value === null || value === undefined)
    return String(value);
  if (Array.isArray(value)) return "a list";
  return typeof value === "string" ? JSON.stringify(value) : `a value of type ${typeof value}`;
}
