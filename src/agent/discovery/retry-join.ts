import { formatDuration } from "../../base/go/duration.ts";
import type { Logger } from "../../base/host.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import type { JoinResult } from "../../memberlist/sync/joiner.ts";
import type { RetryListener, SeedPlan } from "../../serf/join/retry-loop.ts";
import type { AgentConfig } from "../config/config.ts";
import { joinErrorLine } from "../messages.ts";

type RetryOptions = Pick<AgentConfig, "retryJoin" | "retryIntervalMs" | "retryMax" | "replay">;

/**
 * Returns the settings of -retry-join, with a listener that logs HashiCorp Serf's messages. `gaveUp` is called when
 * -retry-max is reached.
 */
export function retryJoinPlan(options: RetryOptions, logger: Logger, gaveUp: () => void): SeedPlan {
  const { retryJoin: addresses, retryIntervalMs: intervalMs, retryMax: retriesMax, replay } = options;
  let hasFailed = false;
  const listener: RetryListener = {
    began: () => {
      if (hasFailed) return;
      logger.log("INFO", `agent: Joining cluster...(replay: ${replay})`);
      logJoining(logger, addresses, replay);
    },
    answered: (result) => {
      logJoined(logger, result);
      if (result.joined > 0) logger.log("INFO", `agent: Join completed. Synced with ${result.joined} initial agents`);
    },
    failed: (result, waitMs) => {
      hasFailed = true;
      logger.log("WARN", `agent: Join failed: ${joinErrorLine(result)}, retrying in ${formatDuration(waitMs)}`);
    },
    gaveUp: (result) => {
      logJoined(logger, result);
      logger.log("ERR", "agent: maximum retry join attempts made, exiting");
      gaveUp();
    },
  };
  return { addresses, intervalMs, retriesMax, replay, listener };
}

export function logJoining(logger: Logger, addresses: readonly string[], replay: boolean): void {
  logger.log("INFO", `agent: joining: [${escapeUnprintable(addresses.join(" "))}] replay: ${replay}`);
}

export function logJoined(logger: Logger, result: JoinResult): void {
  if (result.joined > 0) logger.log("INFO", `agent: joined: ${result.joined} nodes`);
  const problem = joinErrorLine(result);
  if (problem !== "") logger.log("WARN", `agent: error joining: ${problem}`);
}
