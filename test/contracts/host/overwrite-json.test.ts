/** Files that cannot be replaced. test/interop/agent/mounts.test.ts has real mounts. */

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { expect, onTestFinished, test, vi } from "vitest";
import { writeTagsFile } from "../../../src/agent/state-files.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const old = '{ "role": "a rather long name" }';

/** Writes a tags file while these calls fail with these codes, once each. Returns the error and the file's text. */
async function write(role: string, failures: { renameSync: string; truncateSync?: string }) {
  const path = `${await sandbox.folder()}/tags`;
  fs.writeFileSync(path, old);
  const atFailures: unknown[] = [];
  for (const [call, code] of Object.entries(failures))
    vi.spyOn(fs, call as keyof typeof failures).mockImplementationOnce(() => {
      atFailures.push(JSON.parse(fs.readFileSync(path, "utf8")));
      throw Object.assign(new Error(code), { code });
    });
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  const error = await (async () => writeTagsFile(path, { role }))().catch(String);
  return { atFailures, error, text: fs.readFileSync(path, "utf8") };
}

test.each(["web", "w".repeat(40)])("a mounted file gets the role %s in place", async (role) => {
  expect(await write(role, { renameSync: "EBUSY" })).toMatchObject({ text: JSON.stringify({ role }, null, 2) });
});

test.each(["web", "w".repeat(40)])(
  "it is valid before the role %s is complete, and an error restores it",
  async (role) => {
    const { atFailures, error, text } = await write(role, { renameSync: "EBUSY", truncateSync: "EIO" });
    expect([atFailures[1], error, text]).toEqual([{ role }, expect.stringMatching(/EIO$/), old]);
  },
);

test("on a full disk, a file is not written in place", async () => {
  expect(await write("web", { renameSync: "ENOSPC" })).toMatchObject({
    error: expect.stringMatching(/ENOSPC/),
    text: old,
  });
});
