/** Lets the health of the cluster decide each batch, and notices deployed members that go down again. */

import { formatDuration } from "../../base/duration.ts";
import {
  drainReason,
  hasFailedCheck,
  healthTag,
  isServiceName,
  maintenanceOf,
  maintenanceTag,
} from "../../base/services.ts";
import type { ServiceProvider } from "../../services/instances.ts";
import { forEachTarget } from "./for-each-target.ts";
import { FormerPools } from "./former-pools.ts";
import { chooseBatch, type Situation, whyNotHealthy } from "./next-batch.ts";

const pollMs = 100;
const pausePollMs = 500;
/** Gossip needs a moment after each batch. A shorter wait is no news. */
const quietMs = 2_000;

export interface GateDeps extends Pick<Situation, "drains" | "minAvailable" | "service" | "targets"> {
  readonly limitMs: number;
  nowMs(): number;
  /** Ends early if the run is interrupted. */
  sleep(ms: number): Promise<void>;
  /** Resolves to undefined if the local agent does not answer. */
  members(): Promise<readonly ServiceProvider[] | undefined>;
  /** Asks the member itself, because its tags here can be older than its result. */
  failedCheck(node: string): Promise<string | undefined>;
  /** Asks the member for a role that its failed check has removed. */
  lostRole(node: string): Promise<string | undefined>;
  /** Asks the member whether a check of the whole node has no result yet. */
  awaitsResult(node: string): Promise<boolean>;
  /** The targets that are ok so far. */
  deployed(): readonly string[];
  fall(node: string, reason: string): void;
  noteWait(reason: string): void;
  warn(text: string): void;
}

export class HealthGate {
  private readonly deps: GateDeps;
  private readonly former = new FormerPools();
  /** The members of the last batch, as they were before their drain. */
  private chosen: readonly ServiceProvider[] = [];
  /** By deployed member: the tags that it had when its checks were last asked for. */
  private readonly askedTags = new Map<string, string>();
  private readonly failedChecks = new Set<string>();
  private readonly awaitedResults = new Set<string>();
  private hasAskedForRoles = false;

  constructor(deps: GateDeps) {
    this.deps = deps;
  }

  /** Resolves to the batch, or to the reason why the run stops. */
  async choose(
    pending: readonly string[],
    size: number,
    isStopped: () => boolean,
  ): Promise<readonly string[] | string> {
    let batch: readonly string[] = [];
    const problem = await this.waitUntil(isStopped, async (shown) => {
      const members = shown.map((one) => this.withReason(one));
      const next = chooseBatch({ ...this.deps, former: this.former.all, members, pending, size });
      if ("waitsFor" in next) return next.waitsFor;
      if (!next.emptied.every(isServiceName) && (await this.findLostRoles(shown)))
        return "a check has removed the role of another member";
      const unsure = await this.findUnchecked(members.filter(({ name }) => next.reliedOn.includes(name)));
      if (unsure !== undefined) return `the check of ${unsure} has no result yet`;
      batch = next.batch;
      this.chosen = shown.filter(({ name }) => next.batch.includes(name));
      this.noteChosen(this.chosen);
      if (this.deps.drains && next.emptied.length > 0)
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
    const { members: now, doubt } = await this.look(false);
    if (now === undefined || doubt !== undefined) return doubt ?? "the local agent does not answer";
    const before = new Map(this.chosen.map((member) => [member.name, member]));
    this.noteChosen(now.filter(({ name }) => before.has(name)));
    const members = now.map((member) => before.get(member.name) ?? member);
    const next = chooseBatch({ ...this.deps, former: this.former.all, members, pending: [...before.keys()], size });
    return "waitsFor" in next
      ? next.waitsFor
      : next.batch.length < before.size
        ? "too few instances are available"
        : undefined;
  }

  /** The look at the end. Resolves to a problem if the health cannot be known. */
  async conclude(isStopped: () => boolean): Promise<string | undefined> {
    return this.deps.deployed().length === 0 ? undefined : this.waitUntil(isStopped, async () => undefined);
  }

  /** With a drain, not even its own script takes a member out of the count. */
  private noteChosen(chosen: readonly ServiceProvider[]): void {
    if (!this.deps.drains) this.former.noteChosen(chosen);
  }

  /** Tags do not show that a pool has further members if their checks have removed the role. Asks once in a run. */
  private async findLostRoles(members: readonly ServiceProvider[]): Promise<boolean> {
    if (this.hasAskedForRoles) return false;
    this.hasAskedForRoles = true;
    const lacking = new Map(
      members.flatMap((one) => (one.status === "alive" && !one.tags["role"] ? [[one.name, one]] : [])),
    );
    let hasFound = false;
    await forEachTarget([...lacking.keys()], async (node) => {
      const role = await this.deps.lostRole(node);
      if (role !== undefined) this.former.noteLostRole(lacking.get(node)!, role);
      hasFound ||= role !== undefined;
    });
    return hasFound;
  }

  /** A member without the tag `check` may have restarted just before the run. Its first result needs a moment to get here. */
  private async findUnchecked(members: readonly ServiceProvider[]): Promise<string | undefined> {
    for (const { name, tags } of members) {
      if (Object.hasOwn(tags, healthTag)) continue;
      if (await this.deps.awaitsResult(name)) this.awaitedResults.add(name);
      else if (this.awaitedResults.delete(name)) await this.deps.sleep(pausePollMs);
      else continue;
      return name;
    }
    return undefined;
  }

  /** A drain that this run has taken back can still show, and without its reason. */
  private withReason(member: ServiceProvider): ServiceProvider {
    const before = maintenanceOf(member) === "" ? this.chosen.find(({ name }) => name === member.name) : undefined;
    const isOwn = before !== undefined && maintenanceOf(before) === undefined;
    return isOwn ? { ...member, tags: { ...member.tags, [maintenanceTag]: drainReason } } : member;
  }

  /** A restarted agent has no tag `check` until its first result. That does not make a sick member healthy. */
  private withLastCheck(member: ServiceProvider): ServiceProvider {
    const { name, tags } = member;
    if (hasFailedCheck(member)) this.failedChecks.add(name);
    else if (tags[healthTag] === "up" || this.chosen.some((one) => one.name === name)) this.failedChecks.delete(name);
    return this.failedChecks.has(name) ? { ...member, tags: { ...tags, [healthTag]: "down" } } : member;
  }

  /** Waits until each deployed member is healthy or has failed, and `whyWait` has no reason. */
  private async waitUntil(
    isStopped: () => boolean,
    whyWait: (members: readonly ServiceProvider[]) => Promise<string | undefined>,
  ) {
    const { limitMs, noteWait, nowMs, sleep } = this.deps;
    const beganMs = nowMs();
    for (let noted = ""; ; await sleep(pollMs)) {
      const isLate = nowMs() - beganMs >= limitMs;
      const { members, doubt } = await this.look(isLate);
      const reason = members === undefined ? "the local agent does not answer" : (doubt ?? (await whyWait(members)));
      if (reason === undefined || isStopped()) return undefined;
      if (isLate) return `stopped after waiting ${formatDuration(limitMs)}: ${reason}`;
      if (reason === noted || nowMs() - beganMs < quietMs) continue;
      noteWait(reason);
      noted = reason;
    }
  }

  private async look(isLate: boolean) {
    const { deployed, failedCheck, fall, service } = this.deps;
    const members = (await this.deps.members())?.map((member) => this.withLastCheck(member));
    if (members !== undefined) this.former.note(members, deployed());
    const byName = new Map(members?.map((member) => [member.name, member]));
    const doubts = await Promise.all(
      (members === undefined ? [] : deployed()).map(async (node) => {
        const member = byName.get(node);
        const why = whyNotHealthy(member, service);
        // The plugin `check` can show a failure in any tag.
        const tags = JSON.stringify(member?.tags);
        const isKnown =
          this.askedTags.get(node) === tags || (member !== undefined && maintenanceOf(member) !== undefined);
        if (why === undefined && isKnown) return undefined;
        this.askedTags.set(node, tags);
        const failure =
          (member?.status === "alive" ? await failedCheck(node) : undefined) ?? (isLate ? why : undefined);
        if (failure === undefined) return why && `${node} has been deployed, but: ${why}`;
        fall(node, `down again after its script: ${failure}`);
        return undefined;
      }),
    );
    return { members, doubt: doubts.find((doubt) => doubt !== undefined) };
  }
}
