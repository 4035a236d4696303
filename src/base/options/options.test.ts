import { describe, expect, test } from "vitest";
import { nearestWord } from "../text/nearest-word.ts";
import {
  addJson,
  addText,
  boolean,
  choice,
  durationMs,
  findOption,
  integer,
  mergeSources,
  type OptionDeclarations,
  type OptionSource,
  pairs,
  resolveOptions,
  text,
  texts,
} from "./options.ts";

const declarations = {
  join: { type: texts(), default: [], doc: "", flag: "join", key: "start_join" },
  tags: { type: pairs(), default: {}, doc: "", flag: "tag", key: "tags" },
  compression: {
    type: boolean(),
    default: true,
    doc: "",
    flag: "disable-compression",
    flagNegates: "Do not compress.",
    key: "enable_compression",
  },
  replay: { type: boolean(), default: false, doc: "", flag: "replay", key: "replay_on_join" },
  retryMax: { type: integer(0, 100), default: 3, doc: "", flag: "retry-max", key: "retry_max_attempts" },
  intervalMs: { type: durationMs(0, 60_000), default: 30_000, doc: "", flag: "interval", key: "interval" },
  profile: { type: choice("lan", "wan"), default: "lan", doc: "", flag: "profile", key: "profile" },
  node: { type: text(), default: "", doc: "", flag: "node", key: "node_name" },
} as const satisfies OptionDeclarations;

function fromTexts(...given: readonly (readonly [name: string, text: string])[]): OptionSource {
  const source: OptionSource = {};
  for (const [name, value] of given) expect(addText(declarations, source, name, value)).toBeUndefined();
  return source;
}

describe("options from flags", () => {
  test("repeated flags append to a list option and merge into a key=value option", () => {
    const source = fromTexts(["join", "a"], ["join", "b"], ["tags", "x=1"], ["tags", "y=a=b"], ["tags", "x="]);
    expect(source).toEqual({ join: ["a", "b"], tags: { x: "", y: "a=b" } });
  });

  test("a negating flag sets its option to the opposite value", () => {
    expect(fromTexts(["compression", "true"])).toEqual({ compression: false });
    expect(fromTexts(["compression", "F"])).toEqual({ compression: true });
  });

  test("flag values are parsed as numbers, durations, choices and booleans", () => {
    const source = fromTexts(["retryMax", "7"], ["intervalMs", "1.5s"], ["profile", "wan"], ["replay", "1"]);
    expect(source).toEqual({ retryMax: 7, intervalMs: 1500, profile: "wan", replay: true });
  });

  test("an empty flag value counts as unset", () => {
    expect(fromTexts(["profile", ""], ["retryMax", ""], ["join", ""])).toEqual({});
  });

  test.each([
    ["retryMax", "x", 'must be an integer from 0 to 100, is "x"'],
    ["retryMax", "101", "must be an integer from 0 to 100, is 101"],
    ["intervalMs", "5", 'time: missing unit in duration "5"'],
    ["intervalMs", "2m", "must be a duration from 0s to 1m0s, is 2m0s"],
    ["profile", "moon", 'must be lan or wan, is "moon"'],
    ["replay", "yes", 'must be true or false, is "yes"'],
    ["tags", "=x", 'must be key=value, is "=x"'],
    ["tags", "x", 'must be key=value, is "x"'],
  ])("the option %s rejects the value %j with an explanation", (name, given, problem) => {
    const source: OptionSource = {};
    expect(addText(declarations, source, name, given)?.problem).toBe(problem);
    expect(source).toEqual({});
  });
});

describe("options from JSON", () => {
  test("JSON options take durations as strings, treat null as unset, and reject values of the wrong type", () => {
    const source: OptionSource = {};
    expect(addJson(declarations, source, "intervalMs", "2s")).toBeUndefined();
    expect(addJson(declarations, source, "node", null)).toBeUndefined();
    expect(addJson(declarations, source, "intervalMs", 2)?.problem).toBe('must be a duration like "30s", in quotes');
    expect(addJson(declarations, source, "tags", ["x"])?.problem).toBe(
      'must be an object whose values are strings, is ["x"]',
    );
    expect(addJson(declarations, source, "join", "x")?.problem).toBe('must be a list of strings, is "x"');
    expect(source).toEqual({ intervalMs: 2000 });
  });

  test("configuration keys are case-insensitive, and flag names are case-sensitive", () => {
    expect(findOption(declarations, "key", "Start_JOIN")).toBe("join");
    expect(findOption(declarations, "flag", "JOIN")).toBeUndefined();
    expect(findOption(declarations, "flag", "retry-max")).toBe("retryMax");
  });
});

test("a later option source overrides even with false or 0, appends to lists and merges tags", () => {
  const merged = mergeSources(declarations, [
    { replay: true, retryMax: 5, join: ["a"], tags: { x: "1", y: "1" } },
    { replay: false, retryMax: 0, join: ["b"], tags: { y: "2" } },
  ]);
  expect(merged).toEqual({ replay: false, retryMax: 0, join: ["a", "b"], tags: { x: "1", y: "2" } });
});

test("resolved options have their defaults and are frozen, and invalid or unknown options are rejected", () => {
  const options = resolveOptions(declarations, { retryMax: 9 });
  expect(options).toMatchObject({ retryMax: 9, intervalMs: 30_000, compression: true });
  expect(Object.isFrozen(options)).toBe(true);
  expect(() => resolveOptions(declarations, { retryMax: 101 })).toThrow('option "retryMax" must be an integer');
  expect(() => resolveOptions(declarations, { nope: 1 } as object)).toThrow('unknown option "nope"');
});

test("a mistyped option name gets the nearest known name as a suggestion, and an unrelated word gets none", () => {
  const known = ["start_join", "retry_join", "tags", "node_name"];
  expect(nearestWord("retry_jion", known)).toBe("retry_join");
  expect(nearestWord("Tag", known)).toBe("tags");
  expect(nearestWord("nodename", known)).toBe("node_name");
  expect(nearestWord("colour", known)).toBeUndefined();
  expect(nearestWord("", known)).toBeUndefined();
});
