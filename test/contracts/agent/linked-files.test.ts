/** Files that an operator put behind symbolic links, to keep them on another disk: they are replaced where they are, and the links stay. */

import { execFileSync } from "node:child_process";
import {
  closeSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { utf8Encode } from "../../../src/base/bytes.ts";
import { FileStorage } from "../../../src/host/files/file-storage.ts";
import { followLinks, isDevice } from "../../../src/host/files/follow-links.ts";
import { writeFileWhole } from "../../../src/host/files/replace-file.ts";

let folder = "";
let link = "";
let target = "";

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "serf-ts-links-"));
  mkdirSync(join(folder, "etc"));
  mkdirSync(join(folder, "disk"));
  link = join(folder, "etc", "file");
  target = join(folder, "disk", "file");
  // Relative, and by way of another link.
  symlinkSync("../etc/second", link);
  symlinkSync(target, join(folder, "etc", "second"));
});

afterEach(() => rmSync(folder, { recursive: true }));

function expectReplaced(content: string): void {
  expect(lstatSync(link).isSymbolicLink()).toBe(true);
  expect(lstatSync(target).isSymbolicLink()).toBe(false);
  expect(readFileSync(target, "utf8")).toBe(content);
  expect(readdirSync(join(folder, "etc"))).toEqual(["file", "second"]);
  expect(readdirSync(join(folder, "disk"))).toEqual(["file"]);
}

test("a symbolic link with .. resolves from its real directory, even behind another link", () => {
  mkdirSync(join(folder, "disk/sites"));
  symlinkSync("../file", join(folder, "disk/sites/enabled"));
  symlinkSync("../disk/sites", join(folder, "etc/sites"));
  expect(writeFileWhole(join(folder, "etc/sites/enabled"), "new", 0o600)).toBeUndefined();
  expect(readFileSync(target, "utf8")).toBe("new");
  expect(lstatSync(link).isSymbolicLink()).toBe(true);
});

describe.each([true, false])("a file behind a symbolic link (exists: %s)", (exists) => {
  beforeEach(() => {
    if (exists) writeFileSync(target, "old");
  });

  test("writeFileWhole writes to the target of a symbolic link and keeps the link", () => {
    expect(writeFileWhole(link, "new", 0o600)).toBeUndefined();
    expectReplaced("new");
  });

  test("replacing a stored file writes to the target of a symbolic link and keeps the link", async () => {
    const storage = new FileStorage();
    const opened = storage.open(link);
    if ("error" in opened) throw new Error(opened.error);
    const done = new Promise((resolve) => opened.file.replace(utf8Encode("new"), resolve));
    expect(await done).toBeUndefined();
    expectReplaced("new");
  });
});

test("followLinks returns the path unchanged for a symbolic link to itself", () => {
  const loop = join(folder, "loop");
  symlinkSync(loop, loop);
  expect(followLinks(loop)).toBe(loop);
  expect(followLinks(target)).toBe(target);
});

test("writeFileWhole writes into a named pipe instead of replacing it", () => {
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  // For both directions, so that neither side waits for the other.
  const reader = openSync(pipe, "r+");
  expect(writeFileWhole(pipe, "new", 0o600)).toBeUndefined();
  const bytes = Buffer.alloc(10);
  expect(bytes.toString("utf8", 0, readSync(reader, bytes))).toBe("new");
  closeSync(reader);
  expect(lstatSync(pipe).isFIFO()).toBe(true);
  expect(["/dev/null", pipe, folder, target].map(isDevice)).toEqual([true, true, false, false]);
});
