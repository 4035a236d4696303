import { expect, test } from "vitest";
import { LogBuffer } from "./log-buffer.ts";

test("a new log listener gets the buffered lines, oldest first, and then each new line", () => {
  const buffer = new LogBuffer(4);
  for (const line of ["one", "two", "three", "four", "five"]) buffer.append("INFO", line);
  const heard: string[] = [];
  const unsubscribe = buffer.subscribe((line) => heard.push(line));
  buffer.append("INFO", "six");
  unsubscribe();
  buffer.append("INFO", "seven");
  expect(heard).toEqual(["two", "three", "four", "five", "six"]);
  expect(buffer.lines()).toEqual(["four", "five", "six", "seven"]);
});

test("a log buffer that is not full returns only the lines that were added", () => {
  const buffer = new LogBuffer(4);
  expect(buffer.lines()).toEqual([]);
  buffer.append("WARN", "one");
  expect(buffer.lines()).toEqual(["one"]);
});

test("log listeners receive the level of each line", () => {
  const buffer = new LogBuffer();
  const heard: string[] = [];
  buffer.append("ERR", "old");
  buffer.subscribe((line, level) => heard.push(`${level} ${line}`));
  buffer.append("TRACE", "new");
  expect(heard).toEqual(["ERR old", "TRACE new"]);
});

test("the log buffer truncates a line that exceeds the length limit", () => {
  const buffer = new LogBuffer(4, 3);
  buffer.append("INFO", "abcdef");
  expect(buffer.lines()).toEqual(["abc…"]);
});
