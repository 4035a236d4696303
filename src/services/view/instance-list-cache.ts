/** Fetches and caches other members' lists of instances. Only a new hash in a member's tags makes a fetch due. */

import type { KnownInstances } from "../../base/cluster/service-instance.ts";
import { listTag } from "../../base/cluster/services.ts";
import type { Host, Timer } from "../../base/host.ts";
import { Backoff } from "../../base/limits/backoff.ts";
import type { Checked } from "../../base/options/options.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import type { SerfMember } from "../../serf/members/member.ts";
import type { FetchedList } from "../list-channel.ts";
import type { MemberReleases } from "../releases/release.ts";

const fetchesMax = 32;
const retryMsMin = 200;
const retryMsMax = 10_000;

interface CachedList {
  member: SerfMember;
  /** The last list that has arrived. A failed fetch does not remove this list. */
  list?: FetchedList;
  /** Why the last fetch has failed. */
  problem: string;
  readonly backoff: Backoff;
  retryTimer?: Timer | undefined;
}

interface Deps extends Pick<Host, "timers" | "logger"> {
  fetch(owner: SerfMember, done: (list: Checked<FetchedList>) => void): void;
  isWanted(): boolean;
  /** Called when a fetch of the member's list has ended. */
  onChange(name: string): void;
}

export class InstanceListCache {
  private readonly deps: Deps;
  private readonly entries = new Map<string, CachedList>();
  private readonly due = new Set<CachedList>();
  private readonly fetching = new Set<CachedList>();

  constructor(deps: Deps) {
    this.deps = deps;
  }

  /** Returns undefined for a member without a list. */
  instancesOf(name: string): KnownInstances | undefined {
    const entry = this.entries.get(name);
    return entry && { instances: entry.list?.instances, outdated: isCurrent(entry) ? undefined : entry.problem };
  }

  releasesOf(name: string): MemberReleases | undefined {
    return this.entries.get(name)?.list?.releases;
  }

  /** The members whose lists are due or on their way. */
  get awaited(): SerfMember[] {
    return [...this.due, ...this.fetching].map(({ member }) => member);
  }

  isAwaited(name: string): boolean {
    const entry = this.entries.get(name);
    return entry !== undefined && (this.due.has(entry) || this.fetching.has(entry));
  }

  /** Call it at each change of a member. It schedules a fetch if the member's list is outdated. */
  updateMember(name: string, member: SerfMember | undefined): void {
    let entry = this.entries.get(name);
    if (member === undefined || member.status === "left" || !Object.hasOwn(member.tags, listTag)) {
      this.entries.delete(name);
    } else {
      entry ??= { member, problem: "", backoff: new Backoff(retryMsMin, retryMsMax) };
      if (entry.member.status !== member.status) entry.problem = "";
      entry.member = member;
      this.entries.set(name, entry);
    }
    entry?.backoff.reset();
    if (entry !== undefined) this.scheduleFetch(entry);
  }

  /** Starts due fetches. Members whose last fetch failed get only half of the slots, so they cannot delay others. */
  fetchDue(): void {
    for (const entry of this.due) {
      if (this.fetching.size >= fetchesMax || !this.deps.isWanted()) return;
      if (entry.problem !== "" && this.fetching.size >= fetchesMax / 2) continue;
      this.startFetch(entry);
    }
  }

  /** Starts at most `count` due fetches, even if nothing follows the lists. Those that have waited longest come first. */
  fetchSome(count: number): void {
    for (const entry of this.due) {
      if (this.fetching.size >= count) return;
      this.startFetch(entry);
    }
  }

  stop(): void {
    for (const name of this.entries.keys()) this.updateMember(name, undefined);
  }

  private startFetch(entry: CachedList): void {
    const { member } = entry;
    this.due.delete(entry);
    this.fetching.add(entry);
    this.deps.fetch(member, (result) => this.receiveList(entry, member, result));
  }

  private isStale(entry: CachedList): boolean {
    return this.entries.get(entry.member.name) === entry && entry.member.status === "alive" && !isCurrent(entry);
  }

  private scheduleFetch(entry: CachedList): void {
    entry.retryTimer?.cancel();
    if (this.isStale(entry) && !this.fetching.has(entry)) this.due.add(entry);
    else this.due.delete(entry);
    this.fetchDue();
  }

  /**
   * Handles the result of a fetch. The list can be newer than the hash in the member's tag. If the tag keeps the old
   * hash, the list is fetched again, because the member may have returned to its earlier list.
   */
  private receiveList(entry: CachedList, asked: SerfMember, result: Checked<FetchedList>): void {
    const { timers, logger, onChange } = this.deps;
    const { name } = asked;
    this.fetching.delete(entry);
    if ("value" in result) entry.list = result.value;
    const problem = "problem" in result ? result.problem : "";
    if (problem !== "" && entry.problem === "" && this.isStale(entry))
      logger.log("WARN", escapeUnprintable(`serf: Cannot fetch the instances of ${name}: ${problem}`));
    entry.problem = problem;
    if (entry.member !== asked) this.scheduleFetch(entry);
    else if (this.isStale(entry))
      entry.retryTimer = timers.after(entry.backoff.nextMs(), () => this.scheduleFetch(entry));
    this.fetchDue();
    onChange(name);
  }
}

function isCurrent({ list, member }: CachedList): boolean {
  return list?.hash === member.tags[listTag];
}
