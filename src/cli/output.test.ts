import { describe, expect, test } from "vitest";
import { indentedJson } from "../base/go/json.ts";
import { columnize, fitToScreen, formatReport, trimSpace } from "./output.ts";

describe("columns", () => {
  test("table columns are as wide as their widest field and two spaces apart, and the last is not padded", () => {
    expect(columnize(["deb1|127.0.0.1:17946|alive|x=1", "deb2-longer|127.0.0.1:1|leaving|"])).toBe(
      "deb1         127.0.0.1:17946  alive    x=1\ndeb2-longer  127.0.0.1:1      leaving  ",
    );
  });

  test("column widths count Unicode characters, not bytes or UTF-16 code units", () => {
    expect(columnize(["ä😀|1", "abc|2"])).toBe("ä😀   1\nabc  2");
  });

  test("every vertical bar starts a new column, even inside a value", () => {
    expect(columnize(["a|k=v|w", "b|k"])).toBe("a  k=v  w\nb  k");
  });

  test("a table without rows is an empty string", () => {
    expect(columnize([])).toBe("");
  });
});

describe("JSON", () => {
  test("JSON output is indented and escaped as in Go", () => {
    expect(indentedJson({ members: null })).toBe('{\n  "members": null\n}');
    expect(indentedJson({ a: {}, b: [] })).toBe('{\n  "a": {},\n  "b": []\n}');
    expect(indentedJson('<a>&"\\\u2028\u2029\n\t\r\b\f\u0001')).toBe(
      '"\\u003ca\\u003e\\u0026\\"\\\\\\u2028\\u2029\\n\\t\\r\\u0008\\u000c\\u0001"',
    );
  });

  test("JSON output keeps a literal backslash that looks like an escape", () => {
    expect(indentedJson("\\b")).toBe('"\\\\b"');
  });
});

test("trimSpace removes the same whitespace as Go", () => {
  expect(trimSpace(" \t\n\v\f\r\u0085\u00a0x y\u3000\n")).toBe("x y");
  expect(trimSpace("\ufeffx")).toBe("\ufeffx");
});

test("a report is formatted as text or JSON, and any other format is an error", () => {
  const report = { text: () => "\n text \n", json: () => [1] };
  expect(formatReport(report, "text")).toBe("text");
  expect(formatReport(report, "json")).toBe("[\n  1\n]");
  expect(() => formatReport(report, "xml")).toThrow('Invalid output format "xml"');
});

test("on a terminal, the last column breaks between words and keeps its indent", () => {
  const text = "  Remedy:   Run serf services -detailed to see why it is down.\nshort";
  expect(fitToScreen(text, {})).toBe(text);
  expect(fitToScreen(text, { screen: { columns: 40 } as never })).toBe(
    "  Remedy:   Run serf services -detailed\n            to see why it is down.\nshort",
  );
});
