import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Logger } from "../../base/host.ts";
import { describeFileFailure } from "../../host/file-failure.ts";
import type { Joining } from "../../serf/join/joining.ts";

/**
 * Keeps an empty file in the data directory once the agent has been in a cluster. The first agent of a cluster often has
 * no seeds itself. After a restart, only this file shows it that members may be looking for it.
 */
export function rememberCluster(dataDir: string, joining: Joining, logger: Logger): void {
  if (dataDir === "") return;
  const path = join(dataDir, "joined");
  if (existsSync(path)) {
    joining.expectKnocks();
    return;
  }
  const stop = joining.watch(() => {
    if (!joining.hasJoined) return;
    stop();
    try {
      mkdirSync(dataDir, { recursive: true, mode: 0o700 });
      writeFileSync(path, "", { flag: "wx", mode: 0o600 });
    } catch (error) {
      logger.log("WARN", `agent: Failed to note the join in the data directory: ${describeFileFailure(error)}`);
    }
  });
}
