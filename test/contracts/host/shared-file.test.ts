import { readdirSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { writeKeyringFile } from "../../../src/agent/state-files.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

/** Writes the keyring file "keys" beside empty files of this age. Resolves to the names in the folder afterwards. */
async function writeBeside(names: readonly string[], ageSeconds: number): Promise<string[]> {
  const folder = await sandbox.folder();
  const changed = Date.now() / 1_000 - ageSeconds;
  for (const name of names) {
    writeFileSync(join(folder, name), "");
    utimesSync(join(folder, name), changed, changed);
  }
  expect(writeKeyringFile(join(folder, "keys"), [new Uint8Array(16)])).toBeUndefined();
  return readdirSync(folder).sort();
}

const temporaries = ["keys.0123456789ab.tmp", "keys.tmp"];

test("a write of the keyring file leaves the temporary files that other agents are writing", async () => {
  expect(await writeBeside(temporaries, 1)).toEqual(["keys", ...temporaries]);
});

test("a write of the keyring file removes the temporary files that crashes have left, and no other file", async () => {
  const others = ["keys.mine.tmp", "keys.tmp.old", "keys2.tmp", "tags.tmp"];
  expect(await writeBeside([...temporaries, ...others], 120)).toEqual(["keys", ...others]);
});
