import type { ClusterWatch } from "./cluster-watch.ts";
import type { OutageLog } from "./history/outage-log.ts";
import { groupServices } from "./page/services.ts";
import { judgeStanding, type Standing } from "./page/standing.ts";
import type { PoolWatch } from "./pool-watch.ts";

export const lookEveryMs = 1_000;
/** The server spends at most this share of its time on judging services. */
const judgingShareMax = 0.005;
/** A verdict is at most this old, whatever it costs. */
const verdictAgeMsMax = 10_000;

/** Judges the services as the page does, and gives the verdicts to the log of outages. */
export class ServiceWatch {
  private readonly watch: ClusterWatch;
  private readonly balancers: PoolWatch;
  private readonly log: OutageLog;
  private standings: ReadonlyMap<string, Standing> = new Map();
  private dueMs = 0;

  constructor(watch: ClusterWatch, balancers: PoolWatch, log: OutageLog) {
    this.watch = watch;
    this.balancers = balancers;
    this.log = log;
  }

  look(): void {
    if (this.watch.doubt !== undefined) {
      this.log.pause();
      this.dueMs = 0;
      return;
    }
    if (performance.now() >= this.dueMs) this.judge();
    this.log.look(this.standings, Date.now());
  }

  private judge(): void {
    const { balancers, watch } = this;
    const startMs = performance.now();
    const services = groupServices([...watch.members].map((one) => watch.lists.complete(one)));
    const { troubles } = balancers;
    this.standings = new Map(services.map((one) => [one.name, judgeStanding(one, troubles, Date.now())]));
    const endMs = performance.now();
    this.dueMs = endMs + Math.min(verdictAgeMsMax, (endMs - startMs) / judgingShareMax);
    balancers.followUp(new Set(services.flatMap(({ name, serving }) => (serving > 0 ? name : []))));
  }
}
