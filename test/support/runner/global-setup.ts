/** Runs once before the tests with real processes. Builds outdated files, and reports if namespaces are unavailable. */

import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { whyNoNetworks } from "../network/netns.ts";

export async function setup(): Promise<void> {
  const prepare = fileURLToPath(new URL("../../../scripts/prepare.mjs", import.meta.url));
  execFileSync(process.execPath, [prepare, "--command"], { stdio: "inherit" });
  const obstacle = await whyNoNetworks();
  if (obstacle !== undefined) process.stderr.write(`SKIPPED: ${obstacle}; tests with hosts of their own do not run\n`);
}
