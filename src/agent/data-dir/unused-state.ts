/** Finds files in the data directory that the present options leave unused. Plugins report their own. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { isSameFile } from "../../host/follow-links.ts";
import type { AgentConfig } from "../config/config.ts";
import { keyringFileOf, usualKeyringFile } from "../state-files.ts";
import { savedKeyringPath } from "./saved-keyring.ts";

/** Returns a warning for each. */
export function findUnusedState(config: AgentConfig): readonly string[] {
  const { dataDir, snapshotPath } = config;
  if (dataDir === "") return [];
  const keyringFile = keyringFileOf(config);
  const keySource = keyringFile === "" ? "encrypt_key is set" : `the keyring file is ${keyringFile}`;
  const saved = savedKeyringPath(dataDir);
  const files = [
    { what: "keyring", path: saved, used: keyringFile || saved, why: keySource },
    { what: "keyring", path: usualKeyringFile(dataDir), used: keyringFile, why: keySource },
    // The name that the packages and the manual give it.
    { what: "snapshot", path: join(dataDir, "snapshot"), used: snapshotPath, why: "snapshot_path does not name it" },
  ];
  return files
    .filter(({ path, used }) => existsSync(path) && !isSameFile(path, used))
    .map(({ what, path, why }) => `The ${what} ${path} is not used, because ${why}. If that is intended, delete it`);
}
