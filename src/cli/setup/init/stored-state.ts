/** Reads what an agent would start with, from its own files. Root must run this as the agent's user. */

import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { hostname } from "node:os";
import * as v from "valibot";
import { wasInCluster } from "../../../agent/data-dir/former-cluster.ts";
import { instancesFilePath } from "../../../agent/data-dir/instances-file.ts";
import type { AgentOptions } from "../../../agent/options/agent-options.ts";
import { restoreKeys } from "../../../agent/state-files.ts";
import { readSnapshot } from "../../../serf/snapshots/snapshot-format.ts";

export const storedState = v.object({
  /** The digests of the agent's keys, with the primary key first. */
  keys: v.array(v.string()),
  wasInCluster: v.boolean(),
  /** The other machines that the snapshot lists as alive, each as IP:PORT. */
  peers: v.array(v.string()),
  hasServices: v.boolean(),
});
export type StoredState = v.InferOutput<typeof storedState>;

export function readStoredState(options: AgentOptions): StoredState {
  const { dataDir, nodeName, snapshotPath } = options;
  const bytes = existsSync(snapshotPath) ? readFileSync(snapshotPath) : new Uint8Array();
  // An agent that has left still returns to its cluster through its seeds, so the members before a leave count.
  const { alive, failed } = readSnapshot(bytes, true).state;
  // A snapshot also lists the agent itself, and after a rename its previous name too.
  const isOther = (address: string) => address !== alive.get(nodeName || hostname());
  const peers = [...alive.values()].filter(isOther);
  return {
    keys: readKeys(options),
    wasInCluster: wasInCluster(dataDir) || peers.length > 0 || failed.values().some(isOther),
    peers,
    hasServices: dataDir !== "" && existsSync(instancesFilePath(dataDir)),
  };
}

/** Keys are compared by their digests, so that no output of a child process has a key. */
export function digestKey(key: string | Uint8Array): string {
  return createHash("sha256")
    .update(typeof key === "string" ? Buffer.from(key, "base64") : key)
    .digest("hex");
}

function readKeys(options: AgentOptions): string[] {
  try {
    return restoreKeys({ ...options, eventScripts: [] }, () => undefined).keys.map(digestKey);
  } catch {
    // A damaged keyring must not count as "no key". `serf validate` reports the damage later.
    return ["unreadable"];
  }
}
