/** Finds the values that `JSON.stringify` would silently change or leave out. */

import { isDate } from "node:util/types";
import { isRecord, typeNameOf } from "../../api-helpers/arguments.ts";
import type { DataIssue } from "./invalid-data.ts";

interface Search {
  /** A schema can turn the JSON of a Date or Buffer back, or else refuses it. It also notices a missing field. */
  readonly hasSchema: boolean;
  /** The objects that contain the current value. */
  readonly ancestors: object[];
}

/** The members of a class, without its constructor. JSON has none of them. */
interface Inherited {
  readonly hasMembers: boolean;
  /** The name of a getter, or of another member that is not a method. */
  readonly field: string | undefined;
}

const inheritedByPrototype = new WeakMap<object, Inherited>();

/** Returns the first value in `data` that would not arrive as it is. Undefined properties count as absent. */
export function findJsonLoss(data: unknown, hasSchema: boolean): DataIssue | undefined {
  return findInValue(data, { hasSchema, ancestors: [] });
}

function findInValue(given: unknown, search: Search): DataIssue | undefined {
  if (typeof given === "string" || typeof given === "boolean" || given === null || given === undefined) return;
  if (typeof given === "number")
    return Number.isFinite(given) ? undefined : loss(String(given), "Use null or a string");
  const { toJSON } = given as { readonly toJSON?: unknown };
  if (typeof toJSON !== "function") return findInObject(given, search);
  if (isDate(given) && Number.isNaN(given.getTime())) return loss("an invalid Date", "Use null");
  if (isDate(given) || Buffer.isBuffer(given)) {
    const name = isDate(given) ? "a Date" : "a Buffer";
    return search.hasSchema ? undefined : loss(name, "Use a string, or a schema that converts the value back");
  }
  // The class has chosen its own JSON, but that can contain a Map too.
  const chosen: unknown = toJSON.call(given, "");
  return typeof chosen === "object" && chosen !== null
    ? findInObject(chosen, search, given)
    : findInValue(chosen, search);
}

/** `source` is the object whose `toJSON` has returned the value. */
function findInObject(value: unknown, search: Search, source = value): DataIssue | undefined {
  const isList = Array.isArray(value);
  if (!isList && !isRecord(value))
    return loss(`a value of type ${typeNameOf(value)}`, "Use an array, a plain object or a string");
  if (search.ancestors.includes(source as object)) return loss("an object that contains itself", "Remove the cycle");
  search.ancestors.push(source as object);
  const issue = isList ? findInList(value, search) : findInRecord(value, search);
  search.ancestors.pop();
  return issue;
}

function findInList(list: readonly unknown[], search: Search): DataIssue | undefined {
  for (let index = 0; index < list.length; index++) {
    const entry = list[index];
    const issue = entry === undefined ? loss("undefined in an array", "Use null") : findInValue(entry, search);
    if (issue !== undefined) return { ...issue, path: [index, ...issue.path] };
  }
  return undefined;
}

function findInRecord(record: Readonly<Record<string, unknown>>, search: Search): DataIssue | undefined {
  const keys = Object.keys(record);
  const { field, hasMembers } = inheritedFrom(Object.getPrototypeOf(record));
  const advice = "Use a plain object, or give the class a method toJSON";
  if (hasMembers && keys.length === 0) return loss("an instance without public fields", advice);
  if (field !== undefined && !search.hasSchema) return { ...loss("an inherited property", advice), path: [field] };
  for (const key of keys) {
    const issue = findInValue(record[key], search);
    if (issue !== undefined) return { ...issue, path: [key, ...issue.path] };
  }
  return undefined;
}

function inheritedFrom(prototype: object | null): Inherited {
  // The last prototype of a chain is `Object.prototype`, perhaps that of another realm.
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return { hasMembers: false, field: undefined };
  const known = inheritedByPrototype.get(prototype);
  if (known !== undefined) return known;
  const members = Object.entries(Object.getOwnPropertyDescriptors(prototype)).filter(
    ([name]) => name !== "constructor",
  );
  const base = inheritedFrom(Object.getPrototypeOf(prototype));
  const field = members.find(([, { value }]) => typeof value !== "function")?.[0] ?? base.field;
  const inherited = { hasMembers: members.length > 0 || base.hasMembers, field };
  inheritedByPrototype.set(prototype, inherited);
  return inherited;
}

function loss(what: string, advice: string): DataIssue {
  return { path: [], message: `cannot be converted to JSON: ${what}. ${advice}` };
}
