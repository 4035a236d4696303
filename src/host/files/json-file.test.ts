import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readJsonFile } from "./json-file.ts";

test("a JSON file is read as UTF-8 or UTF-16, and an error reports its line and column", () => {
  const folder = mkdtempSync(join(tmpdir(), "serf-ts-json-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "a.json");
  const read = (content: Uint8Array) => {
    writeFileSync(path, content);
    return readJsonFile(path);
  };
  const text = '\ufeff{"a": "ü"}';
  expect(read(Buffer.from(text))).toEqual({ value: { a: "ü" } });
  expect(read(Buffer.from(text, "utf16le").swap16())).toEqual({ value: { a: "ü" } });
  expect(read(Buffer.from(text.slice(1), "latin1"))).toEqual({
    problem: expect.stringMatching(/^the text is not UTF-8/),
  });
  expect(read(Buffer.from(`${text}}`))).toEqual({ problem: 'not JSON at line 1, column 11: unexpected "}"' });
  expect(() => readJsonFile(folder)).toThrow("EISDIR");
});
