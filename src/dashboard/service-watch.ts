import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterWatch } from "./cluster-watch.ts";
import type { OutageLog } from "./history/outage-log.ts";
import { groupServices, type Service } from "./page/services.ts";
import { judgeStanding, type Standing } from "./page/standing.ts";
import type { PoolWatch } from "./pool-watch.ts";

export const lookEveryMs = 1_000;
/** The server spends at most this share of its time on computing the states of the services. */
const judgingShareMax = 0.005;
/** The services' states are computed at least this often, even if that exceeds `judgingShareMax`. */
const verdictAgeMsMax = 10_000;

/**
 * A new outage counts only if two fresh reads from the agent confirm it. The first is immediate. The second follows a
 * pause in which instance lists can arrive.
 */
const confirmationsMax = 2;
const confirmAfterMs = 300;

/** Computes the state of each service as the page does, and passes the states to the outage log. */
export class ServiceWatch {
  private readonly watch: ClusterWatch;
  private readonly balancers: PoolWatch;
  private readonly log: OutageLog;
  private readonly closed: AbortSignal;
  private standings: ReadonlyMap<string, Standing> = new Map();
  private dueMs = 0;
  private isLooking = false;

  constructor(watch: ClusterWatch, balancers: PoolWatch, log: OutageLog, closed: AbortSignal) {
    this.watch = watch;
    this.balancers = balancers;
    this.log = log;
    this.closed = closed;
  }

  /** Recomputes the services' states if that is due, and passes the latest states to the outage log. Never rejects. */
  async look(): Promise<void> {
    if (this.isLooking) return;
    this.isLooking = true;
    if (this.watch.doubt === undefined && performance.now() >= this.dueMs) await this.judge();
    this.isLooking = false;
    if (this.closed.aborted) return;
    if (this.watch.doubt === undefined) return this.log.look(this.standings, Date.now());
    this.log.pause();
    this.dueMs = 0;
  }

  private async judge(): Promise<void> {
    const { balancers, watch } = this;
    const startMs = performance.now();
    let services = this.readServices();
    const costMs = performance.now() - startMs;
    // Confirms a new outage first. In a deploy, the drain of the next member can arrive before the update that the
    // previous member is back, which only looks like an outage.
    const isNewlyOut = ({ name, serving }: Service) => serving === 0 && this.standings.get(name)?.place !== "instances";
    for (let round = 0; round < confirmationsMax && services.some(isNewlyOut); round++) {
      await sleep(round * confirmAfterMs);
      await watch.refresh();
      services = this.readServices();
    }
    const { troubles } = balancers;
    this.standings = new Map(services.map((one) => [one.name, judgeStanding(one, troubles, Date.now())]));
    this.dueMs = performance.now() + Math.min(verdictAgeMsMax, costMs / judgingShareMax);
    balancers.followUp(new Set(services.flatMap(({ name, serving }) => (serving > 0 ? name : []))));
  }

  private readServices(): readonly Service[] {
    const { lists, members } = this.watch;
    return groupServices([...members].map((one) => lists.complete(one)));
  }
}
