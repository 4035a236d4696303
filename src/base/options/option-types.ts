/** Option types for plugins, in addition to the types that the agent's own options use. */

import { messageOf } from "../errors.ts";
import { readByKeys, readJsonList } from "./keyed-options.ts";
import {
  type Checked,
  mustBe,
  type OptionDeclarations,
  type OptionType,
  type ResolvedOptions,
  resolveOptions,
} from "./options.ts";

/** Marks a value as secret, such as a password or a token. Lists, logs and errors do not show it. */
export function secret<T>(type: OptionType<T>): OptionType<T> {
  const { name, range, readText, readJson } = type;
  // Replace the type's own error message, because it may quote the value.
  const wanted = mustBe(range === undefined ? name : `${name} (${range})`);
  const withoutValue = <V>(checked: Checked<V>): Checked<V> => ("problem" in checked ? wanted : checked);
  return {
    ...type,
    isSecret: true,
    check: (value) => withoutValue(type.check(value)),
    ...(readText && { readText: (given: string) => withoutValue(readText(given)) }),
    ...(readJson && { readJson: (value: unknown) => withoutValue(readJson(value)) }),
  };
}

/** The type of a list of objects with declared fields. */
export interface RecordsType<D extends OptionDeclarations> extends OptionType<readonly ResolvedOptions<D>[]> {
  readonly fields: D;
}

/**
 * A list of objects whose fields are options themselves, for instance templates, pools or URLs. In files and on the
 * command line it is JSON with the keys of the fields: `pools=[{"name": "web", "port": 80}]`. The list has at most
 * `countMax` entries.
 */
export function records<const D extends OptionDeclarations>(fields: D, countMax = 256): RecordsType<D> {
  return {
    name: "list of objects",
    fields,
    readText: (text) => {
      const json = readJsonList(text);
      return "problem" in json ? json : readList(fields, json.value);
    },
    readJson: (value) => readList(fields, value),
    check: (value) => {
      if (!Array.isArray(value) || value.length > countMax)
        return { problem: `must be a list of at most ${countMax} objects` };
      try {
        return { value: Object.freeze(value.map((entry) => resolveOptions(fields, entry))) };
      } catch (error) {
        return { problem: `has an object whose ${messageOf(error)}` };
      }
    },
  };
}

function readList(fields: OptionDeclarations, value: unknown): Checked<unknown> {
  if (!Array.isArray(value)) return { problem: "must be a list of objects" };
  const read: unknown[] = [];
  for (const [index, entry] of value.entries()) {
    const result = readByKeys(fields, entry);
    if ("problem" in result) return { problem: `entry ${index + 1}: ${result.problem}` };
    read.push(result.value);
  }
  return { value: read };
}
