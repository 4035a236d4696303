/** Formats JSON like Go's `json.MarshalIndent(value, "", "  ")`. */
export function indentedJson(value: unknown): string {
  // Applies Go's escapes. `\\.` consumes each existing escape whole, so that an escaped backslash before "b" is not
  // mistaken for the escape `\b`.
  return JSON.stringify(value, null, 2).replace(/[<>&\u2028\u2029]|\\./g, (found) => goEscapes[found] ?? found);
}

const goEscapes: Readonly<Record<string, string>> = {
  "<": "\\u003c",
  ">": "\\u003e",
  "&": "\\u0026",
  "\u2028": "\\u2028",
  "\u2029": "\\u2029",
  "\\b": "\\u0008",
  "\\f": "\\u000c",
};
