/**
 * The file in which an agent saves its RPC address. `serf healthcheck` reads it, because that command knows neither the
 * agent's flags nor its configuration files.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Logger } from "../base/host.ts";
import { writeFileWhole } from "../host/files/replace-file.ts";

const fileName = "rpc-address";

/** Logs a failure to write instead of throwing, because the agent works without the file. */
export function writeRpcAddress(dataDir: string, address: string, logger: Logger): void {
  const problem = dataDir === "" ? undefined : writeFileWhole(join(dataDir, fileName), `${address}\n`, 0o644);
  if (problem !== undefined) logger.log("WARN", `agent: Failed to write to data_dir: ${problem}`);
}

/** Returns an empty string if no agent has saved its address in `dataDir`. */
export function readRpcAddress(dataDir: string): string {
  try {
    return dataDir === "" ? "" : readFileSync(join(dataDir, fileName), "utf8").trim();
  } catch {
    return "";
  }
}
