/** Stand-ins for the classes through which the caller of a run reaches the cluster. A test overrides what it needs. */

import type { BatchChoice } from "../../../src/client/runs/health-gate.ts";
import type { RemoteTarget } from "../../../src/client/runs/remote-target.ts";
import { emptyResult } from "../../../src/client/runs/report.ts";
import type { RunSession } from "../../../src/client/runs/run-session.ts";
import type { RunOptions } from "../../../src/client/runs/types.ts";
import type { WatchedCluster } from "../../../src/client/runs/watched-cluster.ts";

/** A run that is never stopped, and whose pauses take no time. `self` is the name of the local agent. */
export function fakeSession(options: RunOptions, overrides: Partial<RunSession> = {}, self?: string): RunSession {
  const spec = { options, targets: { self } };
  const defaults: Partial<RunSession> = { sleepUnlessStopped: async () => true, adoptHealthTimeout: () => undefined };
  return { spec, lateFailures: 0, ...defaults, ...overrides } as RunSession;
}

/** A target that has the handler. */
export function fakeTarget(node: string, overrides: Partial<RemoteTarget>): RemoteTarget {
  const defaults: Partial<RemoteTarget> = {
    dryRun: async () => emptyResult(node, "skipped", ""),
    reserve: async () => undefined,
    setResult: () => undefined,
  };
  return { node, ...defaults, ...overrides } as RemoteTarget;
}

/** A cluster in virtual time, in which nothing is deployed and no member has checks. */
export function fakeCluster(overrides: Partial<WatchedCluster>): WatchedCluster {
  let nowMs = 0;
  const defaults: Partial<WatchedCluster> = {
    nowMs: () => nowMs,
    sleep: async (ms) => {
      nowMs += ms;
    },
    fetchChecks: async () => [],
    inheritedPoolsOf: () => [],
    deployedNodes: () => [],
    reportWait: () => undefined,
    warnOfAvailability: () => undefined,
  };
  return { ...defaults, ...overrides } as WatchedCluster;
}

/** Returns the members of the batch, or the reason why there is none, so that one table can expect either. */
export function nodesOrReason(choice: BatchChoice): readonly string[] | string {
  return choice.kind === "batch" ? choice.nodes : choice.reason;
}
