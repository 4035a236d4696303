/** A power failure undoes a new name whose directory was not synced. These tests watch the real calls. */

import fs, { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { makePrivateDirectory, removeFile, replaceFile, writeFileWhole } from "../../../src/host/files/replace-file.ts";

/** The synced paths, each with the names in it at that time if it is a directory. */
const synced: string[] = [];

beforeEach(() => {
  const [{ fsyncSync }, { open }] = [fs, fs.promises];
  vi.spyOn(fs, "fsyncSync").mockImplementation((descriptor) => {
    const path = fs.readlinkSync(`/proc/self/fd/${descriptor}`);
    synced.push(fs.statSync(path).isDirectory() ? `${path}/[${fs.readdirSync(path)}]` : path);
    fsyncSync(descriptor);
  });
  vi.spyOn(fs.promises, "open").mockImplementation(async (...given) => {
    const handle = await open(...given);
    return Object.assign(handle, { sync: async () => fs.fsyncSync(handle.fd) });
  });
  syncBuiltinESMExports();
  return () => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  };
});

let folder = "";
beforeEach(() => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), "serf-ts-")));
});
afterEach(() => rmSync(folder, { recursive: true }));

const takeSynced = () => synced.splice(0).map((path) => path.replace(folder, "."));

describe.skipIf(process.platform !== "linux")("directory syncs", () => {
  test("the directory is synced after a file is replaced or removed", async () => {
    const path = join(folder, "keys");
    expect(writeFileWhole(path, "a", 0o600)).toBeUndefined();
    expect(takeSynced()).toEqual(["./keys.tmp", "./[keys]"]);
    await replaceFile(path, { content: Buffer.from("b"), mode: 0o600, temporaryFor: (target) => `${target}.new` });
    expect(takeSynced()).toEqual(["./keys.new", "./[keys]"]);
    removeFile(path);
    expect(takeSynced()).toEqual(["./[]"]);
  });

  test("the parent of each new directory is synced", () => {
    makePrivateDirectory(join(folder, "a/b"));
    expect(takeSynced()).toEqual(["./a/[b]", "./[a]"]);
  });
});
