/** Checks a request against the declaration of its route. */

import * as v from "valibot";
import { nearestWord } from "../../base/text/nearest-word.ts";
import { orList } from "../../base/text/or-list.ts";
import { Problem, WrongParameter } from "./problem.ts";
import type { HttpRoute } from "./route.ts";

/** Validates the query parameters, and returns them parsed. Throws a Problem for one that is unknown or wrong. */
export function checkQuery({ query: declared, path }: HttpRoute, given: URLSearchParams): unknown {
  const found: Record<string, unknown> = {};
  for (const name of new Set(given.keys())) {
    const schema = declared[name];
    if (schema === undefined || !Object.hasOwn(declared, name))
      throw unknownParameter(name, Object.keys(declared), path);
    const values = given.getAll(name);
    if (!isRepeatable(schema) && values.length > 1)
      throw new Problem(400, `The query parameter "${name}" was given ${values.length} times. Give it once.`);
    found[name] = isRepeatable(schema) ? values : values[0];
  }
  return parseOrThrow(v.object(declared as v.ObjectEntries), found, "query parameter");
}

/** Validates a JSON body and returns it parsed, or returns a payload's bytes. Throws a Problem. */
export function checkBody({ body: declared }: HttpRoute, bytes: Uint8Array): unknown {
  if (declared === undefined || declared === "payload") return bytes;
  let json: unknown;
  try {
    json = JSON.parse(new TextDecoder().decode(bytes), refuseProto);
  } catch (error) {
    if (error instanceof Problem) throw error;
    throw new Problem(400, "The request body is not JSON.");
  }
  return parseOrThrow(declared, json, "field");
}

/** Refuses the JSON key "__proto__", because the RPC codec would rename it. */
function refuseProto(key: string, value: unknown): unknown {
  if (key === "__proto__") throw new Problem(400, 'The name "__proto__" cannot be used. Choose another name.');
  return value;
}

/** True if the parameter can be given several times. */
export function isRepeatable(schema: v.GenericSchema): boolean {
  const inner = "wrapped" in schema ? (schema.wrapped as v.GenericSchema) : schema;
  return inner.type === "array";
}

function parseOrThrow(schema: v.GenericSchema, given: unknown, what: "field" | "query parameter"): unknown {
  const result = v.safeParse(schema, given, { abortEarly: true });
  if (result.success) return result.output;
  const [issue] = result.issues;
  if (issue.expected === "never") {
    const known = Object.keys((schema as v.StrictObjectSchema<v.ObjectEntries, undefined>).entries);
    const name = v.getDotPath(issue) ?? "";
    throw new Problem(400, `Unknown field "${name}". ${suggestName(name, known, "The request body")}`);
  }
  const wrong =
    issue.kind === "validation"
      ? `${issue.message}, not ${issue.received}`
      : `expected ${orList(parseChoices(issue.expected))}, received ${issue.received}`;
  // A query parameter is named without the index of a repeated value. A field is named by its whole path.
  if (what === "query parameter") throw new WrongParameter(String(issue.path![0].key), wrong);
  const place = v.getDotPath(issue);
  throw new Problem(400, `${place === null ? "The request body" : `The field "${place}"`} is wrong: ${wrong}.`);
}

/** Valibot describes a choice as `("true" | "false")`. */
function parseChoices(expected: string | null): readonly string[] {
  return String(expected)
    .replace(/^\((.*)\)$/, "$1")
    .split(" | ");
}

function unknownParameter(name: string, known: readonly string[], path: string): Problem {
  return new Problem(400, `Unknown query parameter "${name}". ${suggestName(name, known, path)}`);
}

/** Returns a hint for an unknown name: the most similar known name, or else all the names that `owner` accepts. */
function suggestName(name: string, known: readonly string[], owner: string): string {
  const nearest = nearestWord(name, known);
  if (nearest !== undefined) return `Did you mean "${nearest}"?`;
  return known.length === 0 ? `${owner} has none.` : `${owner} has ${known.join(", ")}.`;
}
