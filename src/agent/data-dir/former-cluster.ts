import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Logger } from "../../base/host.ts";
import type { Joining } from "../../serf/join/joining.ts";
import { writeStateFile } from "./state-file.ts";

const fileName = "joined";

export function wasInCluster(dataDir: string): boolean {
  return dataDir !== "" && existsSync(join(dataDir, fileName));
}

/**
 * Keeps a file in the data directory once the agent has been in a cluster. The first agent of a cluster often has
 * no seeds itself. After a restart, only this file shows it that members may be looking for it.
 */
export function rememberCluster(dataDir: string, joining: Joining, logger: Logger): void {
  if (dataDir === "") return;
  if (wasInCluster(dataDir)) {
    joining.expectKnocks();
    return;
  }
  const stop = joining.watch(() => {
    if (!joining.hasJoined) return;
    stop();
    const problem = writeStateFile(join(dataDir, fileName), { version: 1 });
    if (problem !== undefined) logger.log("WARN", `agent: Failed to note the join in the data directory: ${problem}`);
  });
}
