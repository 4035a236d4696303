/** Lets the health of the cluster decide each batch, and notices deployed members that go down again. */

import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { healthTag, isServiceName, maintenanceOf } from "../../base/cluster/services.ts";
import { formatDuration } from "../../base/go/duration.ts";
import type { CheckView } from "../../rpc/checks.ts";
import type { ServiceProvider } from "../../services/instances.ts";
import { forEachTarget } from "./for-each-target.ts";
import { chooseBatch } from "./next-batch.ts";
import {
  countedIn,
  observe,
  type Plan,
  type Tracked,
  type WhyUnserved,
  whyNotHealthy,
  withLostRole,
} from "./tracked.ts";

const pollMs = 100;
const pausePollMs = 500;
/** Gossip needs a moment after each batch. A shorter wait is no news. */
const quietMs = 2_000;

export interface GateDeps extends Plan {
  readonly limitMs: number;
  nowMs(): number;
  /** Ends early if the run is interrupted. */
  sleep(ms: number): Promise<void>;
  /** Resolves to undefined if the local agent does not answer. */
  members(): Promise<readonly ServiceProvider[] | undefined>;
  /** Asks the member itself, because its tags here can be older than its results. Empty if it does not answer. */
  checks(node: string): Promise<readonly CheckView[]>;
  /** Asks the balancers about these instances. Absent if the run does not drain. */
  readonly findUnserved?: ((serving: readonly ListedInstance[]) => Promise<WhyUnserved>) | undefined;
  /** The targets that are ok so far. */
  deployed(): readonly string[];
  fall(node: string, reason: string): void;
  noteWait(reason: string): void;
  warn(text: string): void;
}

export class HealthGate {
  private readonly deps: GateDeps;
  private readonly tracked = new Map<string, Tracked>();
  /** By deployed member: the tags that it had when its checks were last asked for. */
  private readonly askedTags = new Map<string, string>();
  private readonly awaitedResults = new Set<string>();
  private hasAskedForRoles = false;
  /** What the balancers said when the last batch was chosen. */
  private whyUnserved: WhyUnserved | undefined;

  constructor(deps: GateDeps) {
    this.deps = deps;
  }

  /** The instances that count in this run, as of the last look. */
  get instances(): readonly ListedInstance[] {
    return [...this.tracked.values()].flatMap(({ member }) => countedIn(member, this.deps));
  }

  /** Resolves to the batch, or to the reason why the run stops. */
  async choose(
    pending: readonly string[],
    size: number,
    isStopped: () => boolean,
  ): Promise<readonly string[] | string> {
    let batch: readonly string[] = [];
    const problem = await this.waitUntil(isStopped, async () => {
      await this.askBalancers();
      const next = chooseBatch([...this.tracked.values()], this.deps, pending, size);
      if ("waitsFor" in next) return next.waitsFor;
      if (!next.emptied.every(isServiceName) && (await this.findLostRoles()))
        return "a check has removed the role of another member";
      const unsure = await this.findUnchecked(next.reliedOn);
      if (unsure !== undefined) return `the check of ${unsure} has no result yet`;
      batch = next.batch;
      for (const [name, one] of this.tracked)
        this.tracked.set(name, { ...one, whenChosen: batch.includes(name) ? one : undefined });
      if ((this.deps.drains || this.deps.isDeploy) && next.emptied.length > 0)
        this.deps.warn(`this batch leaves no available instance of ${next.emptied.join(", ")}`);
      return undefined;
    });
    return problem ?? batch;
  }

  async pause(ms: number, isStopped: () => boolean): Promise<void> {
    const { nowMs, sleep } = this.deps;
    for (const endMs = nowMs() + ms; nowMs() < endMs && !isStopped(); ) {
      await sleep(Math.min(pausePollMs, endMs - nowMs()));
      await this.look(false);
    }
  }

  /** Resolves to the reason why the last batch would not be chosen any more, if there is one. */
  async review(size: number): Promise<string | undefined> {
    const doubt = await this.look(false);
    if (doubt !== undefined) return doubt;
    const all = [...this.tracked.values()];
    const batch = all.flatMap(({ whenChosen }) => whenChosen?.member.name ?? []);
    const undrained = all.map((one) => one.whenChosen ?? one);
    const next = chooseBatch(undrained, this.deps, batch, size);
    if ("waitsFor" in next) return next.waitsFor;
    return next.batch.length < batch.length ? "too few instances are available" : undefined;
  }

  /** The look at the end. Resolves to a problem if the health cannot be known. */
  async conclude(isStopped: () => boolean): Promise<string | undefined> {
    return this.deps.deployed().length === 0 ? undefined : this.waitUntil(isStopped, async () => undefined);
  }

  /** An instance that a balancer cannot reach, or does not have yet, cannot stand in for a drained one. */
  private async askBalancers(): Promise<void> {
    const { deps, tracked } = this;
    if (deps.findUnserved === undefined) return;
    this.whyUnserved = await deps.findUnserved(this.instances.filter(({ serving }) => serving));
    const deployed = new Set(deps.deployed());
    for (const [name, one] of tracked) tracked.set(name, this.observe(one.member, deployed.has(name)));
  }

  private observe(member: ServiceProvider, isOk: boolean): Tracked {
    const { deps, tracked, whyUnserved } = this;
    return observe(tracked.get(member.name), member, { ...deps, whyUnserved }, isOk);
  }

  /** Tags do not show that a pool has further members if their checks have removed the role. Asks once in a run. */
  private async findLostRoles(): Promise<boolean> {
    if (this.hasAskedForRoles) return false;
    this.hasAskedForRoles = true;
    const lacking = [...this.tracked].flatMap(([name, { member }]) =>
      member.status === "alive" && !member.tags["role"] ? name : [],
    );
    let hasFound = false;
    await forEachTarget(lacking, async (node) => {
      const role = (await this.deps.checks(node)).find((check) => check.role !== undefined)?.role;
      if (role !== undefined) this.tracked.set(node, withLostRole(this.tracked.get(node)!, role));
      hasFound ||= role !== undefined;
    });
    return hasFound;
  }

  /** A member without the tag `check` may have restarted just before the run. Its first result needs a moment to get here. */
  private async findUnchecked(names: readonly string[]): Promise<string | undefined> {
    for (const name of names) {
      if (Object.hasOwn(this.tracked.get(name)!.member.tags, healthTag)) continue;
      const checks = await this.deps.checks(name);
      if (checks.some(({ service, state }) => service === "" && state === "starting")) this.awaitedResults.add(name);
      else if (this.awaitedResults.delete(name)) await this.deps.sleep(pausePollMs);
      else continue;
      return name;
    }
    return undefined;
  }

  /** Waits until each deployed member is healthy or has failed, and `whyWait` has no reason. */
  private async waitUntil(isStopped: () => boolean, whyWait: () => Promise<string | undefined>) {
    const { limitMs, noteWait, nowMs, sleep } = this.deps;
    const beganMs = nowMs();
    for (let noted = ""; ; await sleep(pollMs)) {
      const isLate = nowMs() - beganMs >= limitMs;
      const reason = (await this.look(isLate)) ?? (await whyWait());
      if (reason === undefined || isStopped()) return undefined;
      if (isLate) return `stopped after waiting ${formatDuration(limitMs)}: ${reason}`;
      if (reason === noted || nowMs() - beganMs < quietMs) continue;
      noteWait(reason);
      noted = reason;
    }
  }

  /** Updates the records, and fails deployed members that are down. Resolves to a reason to wait, if there is one. */
  private async look(isLate: boolean): Promise<string | undefined> {
    const members = await this.deps.members();
    if (members === undefined) return "the local agent does not answer";
    const deployed = new Set(this.deps.deployed());
    const listed = new Map(members.map((member) => [member.name, member]));
    for (const name of new Set([...listed.keys(), ...this.tracked.keys(), ...deployed])) {
      const member = listed.get(name) ?? { name, address: "", status: "forgotten", tags: {} };
      this.tracked.set(name, this.observe(member, deployed.has(name)));
    }
    const doubts = await Promise.all([...deployed].map((node) => this.judge(this.tracked.get(node)!, isLate)));
    return doubts.find((doubt) => doubt !== undefined);
  }

  private async judge(one: Tracked, isLate: boolean): Promise<string | undefined> {
    const { name, status } = one.member;
    const why = whyNotHealthy(one, this.deps);
    // The plugin `check` can show a failure in any tag.
    const tags = JSON.stringify(one.member.tags);
    const isKnown = this.askedTags.get(name) === tags || maintenanceOf(one.member) !== undefined;
    if (why === undefined && isKnown) return undefined;
    this.askedTags.set(name, tags);
    const { isDeploy, service } = this.deps;
    const checks = status === "alive" ? await this.deps.checks(name) : [];
    const failed = checks.find((check) => check.state === "down" && (!isDeploy || check.service === service));
    const failure = failed ? `${failed.name} is down: ${failed.result}` : isLate ? why : undefined;
    if (failure === undefined) return why && `${name} has been deployed, but: ${why}`;
    this.deps.fall(name, `down again after its script: ${failure}`);
    return undefined;
  }
}
