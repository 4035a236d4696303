/** Waits until the local agent may act for its cluster. `standingOf` has the rule. */

import { type AgentStanding, standingOf } from "../base/cluster/join-state.ts";
import { sleepUnlessAborted } from "../host/sleep.ts";
import type { AgentStats } from "../rpc/views.ts";

const pollMs = 250;
/** An attempt to join ends within this time, unless several addresses do not answer at all. */
const firstAttemptMs = 15_000;

export interface StandingWait {
  /** Called once with the reason, if the agent is alone and must wait for its first minute to pass. */
  readonly onWait?: ((reason: string) => void) | undefined;
  /** Ends the wait. The result then has a `problem`. */
  readonly signal?: AbortSignal | undefined;
  /** How long to wait for an agent that has other seeds. By default, only its first attempt to join is awaited. */
  readonly joinWaitMs?: number;
}

/** Resolves when the agent has joined or may act alone, or with a `problem` if waiting does not help. */
export async function waitUntilAgentMayAct(
  agent: { stats(): Promise<AgentStats> },
  { joinWaitMs = 0, onWait, signal = new AbortController().signal }: StandingWait = {},
): Promise<AgentStanding> {
  const beganMs = performance.now();
  let hasReported = false;
  for (;;) {
    const standing = standingOf(await agent.stats());
    const { awaits, problem } = standing;
    const limitMs = awaits === "first minute" ? Infinity : Math.max(joinWaitMs, awaits ? firstAttemptMs : 0);
    if (problem === undefined || performance.now() - beganMs >= limitMs) return standing;
    if (awaits === "first minute" && !hasReported) {
      hasReported = true;
      onWait?.(`the agent ${problem}`);
    }
    if (!(await sleepUnlessAborted(pollMs, signal))) return standing;
  }
}
