import { closeSync, mkdtempSync, openSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { readTextFile, readWhole } from "./read-file.ts";

let path = "";
let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "serf-ts-read-"));
  path = join(folder, "file");
});
afterEach(() => rmSync(folder, { recursive: true }));

function readUpTo(bytesMax: number, from = path): Uint8Array | undefined {
  const descriptor = openSync(from, "r");
  try {
    return readWhole(descriptor, bytesMax);
  } finally {
    closeSync(descriptor);
  }
}

describe("a file", () => {
  test("is read whole up to the limit, and not at all beyond it", () => {
    const content = Uint8Array.from({ length: 200_000 }, (_, at) => at % 251);
    writeFileSync(path, content);
    expect(Buffer.from(readUpTo(200_000)!).equals(content)).toBe(true);
    expect(readUpTo(199_999)).toBeUndefined();
  });

  test.skipIf(process.platform === "win32")("without an end is refused", () => {
    expect(readUpTo(1_000_000, "/dev/zero")).toBeUndefined();
    expect(readTextFile("/dev/zero")).toEqual({ problem: "the file has more than 16 MiB" });
    expect(readTextFile("/dev/null")).toEqual({ text: "" });
  });

  test("is refused if it has more bytes than Node could read at once", () => {
    writeFileSync(path, "{}");
    truncateSync(path, 3 * 1024 ** 3);
    expect(readTextFile(path)).toEqual({ problem: "the file has more than 16 MiB" });
  });

  test("gives its text in any encoding that can be told, and the system's error where there is none", () => {
    writeFileSync(path, Buffer.from("\ufeffMünchen", "utf16le"));
    expect(readTextFile(path)).toEqual({ text: "München" });
    expect(() => readTextFile(join(folder, "none"))).toThrow("ENOENT");
    expect(() => readTextFile(folder)).toThrow("EISDIR");
  });
});
