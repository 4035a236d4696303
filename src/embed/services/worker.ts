/** A program as a worker of `node:cluster` or pm2, which replace their workers by themselves. */

import { createHash } from "node:crypto";
import { stat } from "node:fs/promises";

export interface Worker {
  /** A reload starts the successor of this process first, and stops this one when that has called `provide`. */
  readonly isInCluster: boolean;
  /** A process with the same value is a plain restart of this one. Undefined if there is no such evidence. */
  readonly origin: string | undefined;
}

/** Resolves to undefined for a process that has no channel to its parent. Never rejects. */
export async function describeWorker(): Promise<Worker | undefined> {
  if (process.send === undefined) return undefined;
  const { isWorker: isInCluster } = (await import("node:cluster")).default;
  const { argv, env, ppid } = process;
  // One pm2 runs all versions. It keeps `created_at` after a crash, and renews it when a command restarts the app.
  const isOfPm2 = env["pm_id"] !== undefined;
  const start = isOfPm2 ? env["created_at"] && [env["pm_id"], env["created_at"]] : isInCluster && env;
  const script = start && (await stat(env["pm_exec_path"] ?? argv[1] ?? "").catch(() => undefined));
  if (!script) return { isInCluster, origin: undefined };
  const facts = JSON.stringify([ppid, start, argv, script.ino, script.ctimeMs]);
  return { isInCluster, origin: createHash("sha256").update(facts).digest("base64url") };
}
