import * as fc from "fast-check";
import { expect, test } from "vitest";
import { findJsonProblem, findRepeatedKey, type KeyPath, parseJson } from "./json-problem.ts";

test.each([
  ["", { line: 1, column: 1, found: "unexpected end" }],
  ['{"a": 1', { line: 1, column: 8, found: "unexpected end" }],
  ['{\n  "a": 1,\n}', { line: 3, column: 1, found: 'unexpected "}"' }],
  ['{\n  "a": 1\n  "b": 2\n}', { line: 3, column: 3, found: 'unexpected "\\""' }],
  ["{a: 1}", { line: 1, column: 2, found: 'unexpected "a"' }],
  ['{"a" 1}', { line: 1, column: 6, found: 'unexpected "1"' }],
  ['["x\ny"]', { line: 1, column: 4, found: 'unexpected "\\n"' }],
  ["[1, 2] 3", { line: 1, column: 8, found: 'unexpected "3"' }],
  ["[tru]", { line: 1, column: 2, found: 'unexpected "t"' }],
  ["[1}", { line: 1, column: 3, found: 'unexpected "}"' }],
])("the JSON checker locates the first syntax error in %j", (text, problem) => {
  expect(findJsonProblem(text)).toEqual(problem);
});

test.each([
  ['{"a": 1} // x', 'line 1, column 10: unexpected "/". JSON has no comments'],
  ['{\n# x\n"a": 1}', 'line 2, column 1: unexpected "#". JSON has no comments'],
  ["{'a': 1}", `line 1, column 2: unexpected "'". Put strings in straight double quotes: "`],
  ["{“a”: 1}", 'line 1, column 2: unexpected "“". Put strings in straight double quotes: "'],
  ['{"a":\u00a01}', "line 1, column 6: unexpected U+00A0"],
  ['{"a": 1}\ufeff{}', "line 1, column 9: unexpected U+FEFF"],
  ["[🐟]", 'line 1, column 2: unexpected "🐟"'],
])("the JSON error message explains the mistake in %j", (text, problem) => {
  expect(parseJson(text)).toEqual({ problem: `not JSON at ${problem}` });
});

test("parseJson returns the value of valid JSON", () => {
  expect(parseJson('\r\n{"a": [1]}\t')).toEqual({ value: { a: [1] } });
});

test("the JSON checker finds the first duplicate key in the outer objects", () => {
  const asTyped = (path: KeyPath) => JSON.stringify(path);
  const inAnyCase = (path: KeyPath) => asTyped(path).toLowerCase();
  const text = '{"a": {"x": 1, "X": 2},\n "b": [{"a": 1, "a": 2}], "x": 3, "\\u0061": 4}';
  expect(findRepeatedKey(text, asTyped)).toEqual({ path: ["a"], line: 2, column: 35 });
  expect(findRepeatedKey(text, inAnyCase)).toEqual({ path: ["a", "X"], line: 1, column: 16 });
  for (const unique of ['{"a": {"a": 1}, "b": {"a": 1}}', '[{"a": 1, "a": 2}]', "{}", "7"])
    expect(findRepeatedKey(unique, asTyped)).toBeUndefined();
});

test("the JSON checker finds the exact line of a control character anywhere in a document", async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), fc.nat(), (value, at) => {
      const json = JSON.stringify(value, null, 2);
      const before = json.slice(0, at % (json.length + 1));
      expect(findJsonProblem(`${before}\u0001${json.slice(before.length)}`)?.line).toBe(before.split("\n").length);
    }),
    { numRuns: 500 },
  );
});

test("the JSON checker reports deep nesting instead of overflowing the call stack", () => {
  expect(findJsonProblem("[".repeat(100_000))).toMatchObject({ column: 101, found: "more than 100 open brackets" });
});

test("valid JSON can have 100 levels, and no more", () => {
  const nest = (levels: number) => `${"[".repeat(levels - 1)}{}${"]".repeat(levels - 1)}`;
  expect(findJsonProblem(nest(100))).toBeUndefined();
  for (const levels of [101, 100_000])
    expect(findJsonProblem(nest(levels))).toMatchObject({ column: 101, found: "more than 100 open brackets" });
});
