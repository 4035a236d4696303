/** A node's own instances: it runs their checks, and announces them in its tags and its list. */

import type { Host, Timer } from "../base/host.ts";
import type { AnnouncedInstance } from "../base/service-instance.ts";
import { escapeUnprintable } from "../base/unprintable.ts";
import { explainResult, type HealthCheck } from "../checks/health-check.ts";
import type { Tags } from "../serf/members/member.ts";
import { sameTags } from "../serf/members/tags.ts";
import type { Serf } from "../serf/serf.ts";
import { type Announcement, announce } from "./announced-tags.ts";
import type { Catalog } from "./catalog.ts";
import { type Declaration, toAnnounced } from "./declaration.ts";
import { InstanceWatch, type WatchDeps } from "./instance-watch.ts";
import { instanceKey } from "./instances.ts";
import { serveList } from "./list-channel.ts";

/** Each announcement of a list costs every reader a fetch. Verdicts that follow one within this time go together. */
const gatherMs = 50;

export interface OwnInstancesDeps extends Pick<Host, "timers" | "logger">, Pick<WatchDeps, "probe"> {
  /** The node's other tags. */
  tags(): Tags;
  /** Adds what deploys have done. */
  amend?(instances: readonly AnnouncedInstance[]): readonly AnnouncedInstance[];
}

export class OwnInstances {
  private readonly deps: OwnInstancesDeps;
  private declared: readonly Declaration[];
  private watches = new Map<string, InstanceWatch>();
  /** Set between `start` and `stop`. */
  private serf: Serf | undefined;
  /** What the node's tags stand for. */
  private current: Announcement | undefined;
  private gathering: Timer | undefined;

  constructor(declared: readonly Declaration[], deps: OwnInstancesDeps) {
    this.declared = declared;
    this.deps = deps;
  }

  /** Undefined if the tags say everything. */
  get list(): readonly AnnouncedInstance[] | undefined {
    return this.current?.list;
  }

  get checks(): readonly (readonly [instance: Declaration, check: HealthCheck])[] {
    return this.declared.flatMap((one) => {
      const check = this.watches.get(instanceKey(one))?.check;
      return check === undefined ? [] : [[one, check] as const];
    });
  }

  /** Returns the instances of a service as they are announced next. */
  of(service: string): readonly AnnouncedInstance[] {
    return this.instances.filter((one) => one.service === service);
  }

  /** Returns the tags that the node must start with. */
  firstTags(address: string): Tags {
    this.current = announce(this.deps.tags(), this.instances, address);
    return this.current.tags;
  }

  /** Call it before the node starts. */
  start(serf: Serf, catalog: Catalog): void {
    this.serf = serf;
    catalog.ownList = () => this.list;
    serveList(serf, () => this.current!.bytes);
    this.set(this.declared);
  }

  stop(): void {
    this.serf = undefined;
    this.gathering?.cancel();
    this.set(this.declared);
  }

  /** Replaces the instances. The caller has checked the room for them, and calls `publish`. */
  set(declared: readonly Declaration[]): void {
    const former = this.watches;
    const deps: WatchDeps = {
      probe: this.deps.probe,
      after: (delayMs, fire) => {
        const timer = this.deps.timers.after(delayMs, fire);
        return () => timer.cancel();
      },
      changed: (one, check) => this.receiveVerdict(one, check),
    };
    this.declared = declared;
    this.watches = new Map();
    for (const one of this.serf === undefined ? [] : declared) {
      const key = instanceKey(one);
      this.watches.set(key, former.get(key)?.changeTo(one) ?? new InstanceWatch(one, deps));
    }
    for (const [key, watch] of former) if (!this.watches.has(key)) watch.stop();
  }

  /** Drops the verdicts of drained instances after a script. Without `service`, this and the next concern all. */
  forgetVerdicts(service?: string): void {
    for (const [key, watch] of this.watchesOf(service)) this.watches.set(key, watch.renew());
  }

  /** See `InstanceWatch.recheck`. */
  recheck(service?: string): void {
    for (const [, watch] of this.watchesOf(service)) watch.recheck();
  }

  /** See `InstanceWatch.hurry`. */
  hurry(key: string): void {
    this.watches.get(key)?.hurry();
  }

  /** Sends the tags. Without `done`, only if they have changed. Throws as `setTags` does. */
  publish(serf: Serf, done?: Parameters<Serf["setTags"]>[1]): void {
    const before = this.current!;
    this.current = announce(this.deps.tags(), this.instances, serf.localMember.address);
    if (done === undefined && sameTags(before.tags, this.current.tags)) return;
    // After a timeout, the node has the tags and continues to send them.
    serf.setTags(this.current.tags, done ?? (() => undefined));
    if (this.current.list === undefined) return;
    this.gathering ??= this.deps.timers.after(gatherMs, () => {
      this.gathering = undefined;
      this.publishChanges();
    });
  }

  private get instances(): readonly AnnouncedInstance[] {
    const own = this.declared.map((one) => ({
      ...(this.watches.get(instanceKey(one))?.announced ?? toAnnounced(one)),
      maintenance: one.maintenance,
    }));
    return this.deps.amend?.(own) ?? own;
  }

  private watchesOf(service: string | undefined): [key: string, watch: InstanceWatch][] {
    return [...this.watches].filter(([, watch]) => service === undefined || watch.announced.service === service);
  }

  private receiveVerdict(one: Declaration, check: HealthCheck | undefined): void {
    if (check !== undefined) {
      const what = check.state === "warning" ? "has a warning" : `is ${check.state}`;
      const line = escapeUnprintable(`agent: Service ${instanceKey(one)} ${what}: ${explainResult(check)}`);
      this.deps.logger.log(check.state === "up" ? "INFO" : "WARN", line);
    }
    this.publishChanges();
  }

  private publishChanges(): void {
    if (this.serf?.state === "alive" && this.gathering === undefined) this.publish(this.serf);
  }
}
