/** Holds the arguments of a run, and builds the request to the targets from those arguments. */

import { namedTargetsMax } from "../../rpc/bodies/run-facts.ts";
import type { DrainPlan } from "../../rpc/drain-plan.ts";
import { type RunRequest, runHealthTimeoutMsDefault, runRequest } from "../../rpc/runs.ts";
import { noteBeforeDeploy, type PlannedDeploy } from "../../services/releases/next-release.ts";
import type { FoundTargets } from "./select-targets.ts";
import type { RunOptions } from "./types.ts";

export interface RunSpec {
  readonly name: string;
  readonly payload: Uint8Array;
  readonly options: RunOptions & { readonly user: string };
  readonly targets: FoundTargets;
  /** Whether the caller means only some members, and not all that have the service or handler. */
  readonly isFiltered: boolean;
  readonly drain: DrainPlan;
  readonly deploy?: RunRequest["Deploy"];
  readonly cutover?: RunRequest["Cutover"];
  /** Set for a deploy. */
  readonly planned?: PlannedDeploy | undefined;
}

export function buildRunRequest({ cutover, deploy, isFiltered, name, options, planned, targets }: RunSpec): RunRequest {
  const { drainMs = 0, healthTimeoutMs = runHealthTimeoutMsDefault, timeoutMs = 0, waitHealthy, waitRestart } = options;
  // The ID is not a secret, so Math.random is enough. Loading node:crypto would slow the start of every command.
  const id = Math.floor(Math.random() * 2 ** 48)
    .toString(16)
    .padStart(12, "0");
  return runRequest("run", id, {
    ...(deploy && { Deploy: deploy }),
    ...(cutover && { Cutover: cutover }),
    DrainMs: Math.ceil(drainMs),
    HealthTimeoutMs: waitHealthy ? Math.ceil(healthTimeoutMs) : 0,
    Name: name,
    ...(planned && { Release: JSON.stringify(noteBeforeDeploy(planned)) }),
    RestartTimeoutMs: waitRestart ? Math.ceil(silenceLimitMsOf(options)) : 0,
    Scope: { Filtered: isFiltered, ...(targets.nodes.length <= namedTargetsMax && { Nodes: [...targets.nodes] }) },
    Signs: options.sign !== undefined,
    Targets: targets.nodes.length,
    TimeoutMs: Math.ceil(timeoutMs),
    User: options.user,
    // Without this field, a target of 1.1.0 reports that its URLs were not checked.
    ...(deploy && waitHealthy && { Visits: true }),
  });
}

/** Returns the longest time that a target may be silent after its script has started. */
export function silenceLimitMsOf({ restartTimeoutMs, waitRestart }: RunOptions): number {
  return restartTimeoutMs ?? (waitRestart ? 600_000 : 60_000);
}
