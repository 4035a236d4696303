import { expect, test } from "vitest";
import { printLine } from "./monitor.ts";

function shown(line: string, { isTerminal = true, environment = {} } = {}): string {
  const written: string[] = [];
  const screen = { write: (text: string) => void written.push(text), onKey: () => () => {} };
  const print = (text: string) => void written.push(`${text}\n`);
  printLine(line, { environment, print, screen: isTerminal ? screen : undefined });
  return written.join("");
}

const error = "2026/01/02 03:04:05 [ERR] agent: no [WARN]";

test.each<[what: string, line: string, shown: string]>([
  ["an error is red", error, "2026/01/02 03:04:05 \x1b[31m[ERR]\x1b[0m agent: no [WARN]\n"],
  ["a warning is yellow", "[WARN] slow", "\x1b[33m[WARN]\x1b[0m slow\n"],
  ["other lines stay as they are", "[INFO] agent: [ERR]", "[INFO] agent: [ERR]\n"],
  ["control characters are escaped", "[ERR] a\x1b[2Jb\n\tc", "\x1b[31m[ERR]\x1b[0m a\\x1b[2Jb\n\tc\n"],
])("in serf monitor on a terminal, %s", (_, line, text) => {
  expect(shown(line)).toBe(text);
});

test("serf monitor prints no colour in a pipe or with NO_COLOR", () => {
  expect(shown(error, { isTerminal: false })).toBe(`${error}\n`);
  expect(shown(error, { environment: { NO_COLOR: "1" } })).toBe(`${error}\n`);
});
