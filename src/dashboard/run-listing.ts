/** A list of runs that viewers share. It asks all members, so it is renewed only if a run may have changed. */

import type { RunList, RunTargets } from "../client/runs/types.ts";
import { pingQueryName } from "../serf/queries/internal-queries.ts";
import type { Cluster } from "./cluster.ts";

const keptMsMin = 2_000;
/** For each member of the cluster. The longer time covers runs whose agent sends no ping. */
const keptMs = { changed: 50, unchanged: 1_000 };

export class RunListing {
  private readonly cluster: Pick<Cluster, "listRuns" | "telemetry">;
  private readonly targets: RunTargets;
  private last: { readonly list: RunList; readonly pings: number | undefined; readonly atMs: number } | undefined;
  private pending: Promise<RunList> | undefined;

  constructor(cluster: Pick<Cluster, "listRuns" | "telemetry">, targets: RunTargets) {
    this.cluster = cluster;
    this.targets = targets;
  }

  /** Not for HashiCorp's agent, which closes the connection if it is asked for telemetry. */
  get(members: number): Promise<RunList> {
    this.pending ??= this.renew(members).finally(() => (this.pending = undefined));
    return this.pending;
  }

  private async renew(members: number): Promise<RunList> {
    const { cluster, last } = this;
    // The agent that a run goes through pings the cluster after each step.
    const pings = (await cluster.telemetry()).find(({ name }) => name === `serf.queries.${pingQueryName}`)?.count;
    if (last !== undefined) {
      const hasChanged = pings !== last.pings || last.list.runs.some(({ state }) => state === "running");
      const limitMs = Math.max(keptMsMin, members * keptMs[hasChanged ? "changed" : "unchanged"]);
      if (performance.now() - last.atMs < limitMs) return last.list;
    }
    this.last = { list: await cluster.listRuns(this.targets), pings, atMs: performance.now() };
    return this.last.list;
  }
}
