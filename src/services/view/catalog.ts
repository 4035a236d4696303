/** A node's one view of the instances in its cluster. Members' lists are fetched only while code needs them. */

import { formatEndpoint } from "../../base/address.ts";
import type { AnnouncedInstance, KnownInstances } from "../../base/cluster/service-instance.ts";
import { isProgram, isRestarting } from "../../base/cluster/services.ts";
import type { Host } from "../../base/host.ts";
import type { SerfMember } from "../../serf/members/member.ts";
import type { Serf } from "../../serf/serf.ts";
import { isDrain, readRestartLimitMs } from "../drain-marks.ts";
import type { InstanceList } from "../instance-list.ts";
import { describeInstance, instanceKey, isAvailable, listAnnouncedInstances, servicesOf } from "../instances.ts";
import { fetchList } from "../list-channel.ts";
import type { MemberReleases } from "../releases/release.ts";
import { ReleaseIndex } from "../releases/release-index.ts";
import { AgentRestarts } from "./agent-restarts.ts";
import { ForeignAddresses, type OwnNetworks } from "./foreign-addresses.ts";
import { InstanceListCache } from "./instance-list-cache.ts";
import { UnreachableMachines } from "./unreachable-machines.ts";

/** The longest that `whenComplete` waits for lists. Its caller then continues with the lists that have arrived. */
const completeMsMax = 3_000;

export type CatalogMember = SerfMember & KnownInstances;

export class Catalog {
  /**
   * Returns whether a pool of this node still has this endpoint, although the endpoint's member is marked as failed.
   */
  isKept: (endpoint: string) => boolean = () => false;
  readonly addresses: ForeignAddresses;
  readonly releases = new ReleaseIndex();
  private ownList: () => InstanceList | undefined = () => undefined;
  private readonly serf: Serf;
  private readonly host: Pick<Host, "timers" | "logger">;
  private readonly lists: InstanceListCache;
  private readonly restarts: AgentRestarts<CatalogMember>;
  private readonly machines: UnreachableMachines;
  /**
   * The members as pools see them, by name. While no caller follows the lists, the map has only the members that differ
   * from their entry in the member list.
   */
  private readonly poolViews = new Map<string, CatalogMember>();
  private readonly listeners = new Set<(name: string) => void>();
  private followerCount = 0;

  constructor(serf: Serf, host: Pick<Host, "timers" | "logger" | "transport">, networks?: OwnNetworks) {
    const { timers, logger } = host;
    const onChange = (name: string) => this.updateMember(name);
    const after = (delayMs: number, fire: () => void) => {
      const timer = timers.after(delayMs, fire);
      return () => timer.cancel();
    };
    this.serf = serf;
    this.host = host;
    this.addresses = new ForeignAddresses({
      timers,
      logger,
      onChange,
      networks,
      ownAddress: () => serf.localMember.address,
    });
    this.restarts = new AgentRestarts({ after }, (name) => this.updateMember(name, true));
    this.machines = new UnreachableMachines(host, (program, isLost) => {
      this.updateMemberAndAgent(program);
      if (isLost) serf.memberlist.channels.memberFailed(program);
    });
    this.lists = new InstanceListCache({
      timers,
      logger,
      onChange,
      fetch: (owner, done) => fetchList(serf, timers, owner, done),
      isWanted: () => this.followerCount > 0,
    });
    serf.membership.onChange((name) => this.receiveChange(name));
    for (const { name } of serf.members()) this.receiveChange(name);
  }

  /** `ownList` returns this node's own list, if it has one. */
  setOwnList(ownList: () => InstanceList | undefined): void {
    this.ownList = ownList;
    this.updateMember(this.serf.options.nodeName);
  }

  /** Keeps all members' lists of instances current until the returned function is called. Call that function once. */
  keepListsCurrent(): () => void {
    if (this.followerCount++ === 0)
      for (const member of this.serf.members())
        if (!this.poolViews.has(member.name)) this.poolViews.set(member.name, member);
    this.lists.fetchDue();
    return () => {
      this.followerCount -= 1;
    };
  }

  /** Fetches a few of the lists that are due. Unlike following all lists, that costs the same in a cluster of any size. */
  sampleLists(count: number): void {
    this.lists.fetchSome(count);
  }

  /** Returns what a member announces about the releases of its services. */
  releasesOf(name: string): MemberReleases | undefined {
    return name === this.serf.options.nodeName ? this.ownList()?.releases : this.lists.releasesOf(name);
  }

  /** Whether no list is due or on its way. */
  get isComplete(): boolean {
    return this.lists.awaited.length === 0;
  }

  /**
   * Calls `done` when the lists that are now due have arrived or failed. If none is due, calls `done` synchronously.
   */
  whenComplete(done: () => void, isWanted: (member: SerfMember) => boolean = () => true): void {
    const awaited = new Set(this.lists.awaited.flatMap((member) => (isWanted(member) ? member.name : [])));
    if (awaited.size === 0) {
      done();
      return;
    }
    const release = this.keepListsCurrent();
    const end = (): void => {
      timer.cancel();
      stopListening();
      release();
      done();
    };
    const timer = this.host.timers.after(completeMsMax, end);
    const stopListening = this.onChange((name) => {
      if (!this.lists.isAwaited(name) && awaited.delete(name) && awaited.size === 0) end();
    });
  }

  /** Reports each change of a member or its instances at once. */
  onChange(listener: (name: string) => void): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }

  /** Returns a member as pools see it. While the member's agent restarts, that is its state from before the restart. */
  inPools(member: SerfMember): CatalogMember {
    const view: CatalogMember = this.poolViews.get(member.name) ?? member;
    return view.outdated && !view.instances ? this.releases.holdUnlisted(view) : this.releases.mark(view);
  }

  /**
   * Returns a member for listings, with its true state. `kept` marks unavailable instances that pools still use. With
   * `releaseOf`, it also has the member's release of that service.
   */
  describe(member: SerfMember, releaseOf?: string): CatalogMember {
    const release = releaseOf && this.releasesOf(member.name)?.get(releaseOf);
    const listed = this.releases.mark(this.markIfAwaited(this.withList(release ? { ...member, release } : member)));
    if (!this.restarts.has(member.name) && member.status !== "failed") return listed;
    const inPools = new Set(servicesOf(this.inPools(member)).filter(isAvailable).map(instanceKey));
    const mark = (one: AnnouncedInstance): AnnouncedInstance => {
      const instance = describeInstance(listed, one);
      if (instance.available) return one;
      if (inPools.has(instanceKey(one))) return { ...one, kept: "restarting" };
      return this.isKept(formatEndpoint(instance)) ? { ...one, kept: "silent" } : one;
    };
    const instances = listAnnouncedInstances(listed).map(mark);
    return instances.some(({ kept }) => kept) ? { ...listed, instances } : listed;
  }

  /** Stops all timers, and ends the waits of `whenComplete`. */
  stop(): void {
    const { awaited } = this.lists;
    this.lists.stop();
    this.restarts.stop();
    this.machines.stop();
    this.addresses.stop();
    for (const { name } of awaited) this.notify(name);
  }

  private receiveChange(name: string): void {
    const member = this.serf.membership.member(name);
    if (name !== this.serf.options.nodeName) this.lists.updateMember(name, member);
    this.machines.updateMember(name, member);
    this.updateMemberAndAgent(name);
  }

  private updateMemberAndAgent(name: string): void {
    this.updateMember(name);
    const member = this.serf.membership.member(name);
    if (member !== undefined && isProgram(member) && !this.isProgramAlive(name)) this.dropEndedProgram(name);
  }

  /**
   * Whether an agent has crashed while its programs keep running. Usually the agent is then marked as failed. If it
   * restarts before that happens, the only sign of the crash is that a program's instance changes from available to
   * "starting".
   */
  private hasAgentCrashed({ instances = [], status }: CatalogMember, before: CatalogMember): boolean {
    if (before.status !== "alive" || !this.hasLivingProgram(before)) return false;
    const served = new Set(servicesOf(before).flatMap((one) => (one.available ? instanceKey(one) : [])));
    const isAwaited = (one: AnnouncedInstance) =>
      one.program && one.verdict === "starting" && served.has(instanceKey(one));
    return status === "failed" || (status === "alive" && instances.some(isAwaited));
  }

  /** Removes an ended program's instances from the pools if its agent is restarting and cannot announce that itself. */
  private dropEndedProgram(program: string): void {
    for (const before of this.restarts.savedMembers) {
      if (!before.instances?.some((one) => one.program === program)) continue;
      const instances = before.instances.filter((one) => one.program !== program);
      if (isRestarting(before) || this.hasLivingProgram(before))
        this.restarts.replaceSavedMember({ ...before, instances });
      else this.restarts.end(before.name);
      this.updateMember(before.name);
    }
  }

  private hasLivingProgram({ instances = [] }: CatalogMember): boolean {
    return instances.some(({ program }) => program && this.isProgramAlive(program));
  }

  private isProgramAlive(program: string): boolean {
    const member = this.serf.membership.member(program);
    return member !== undefined && this.machines.viewForPools(member).status === "alive";
  }

  private updateMember(name: string, hasRestartEnded = false): void {
    if (this.serf.state === "shutdown") return;
    const member = this.serf.membership.member(name);
    const usable = member && this.addresses.withoutMisleading(this.withList(this.machines.viewForPools(member)));
    const before = this.poolViews.get(name);
    const mayBegin = usable && before && !hasRestartEnded && !this.restarts.has(name);
    if (mayBegin && this.hasAgentCrashed(usable, before)) this.restarts.begin(before);
    const shown = usable && this.buildPoolView(usable, before);
    if (member === undefined) {
      this.restarts.end(name);
      this.addresses.forget(name);
    }
    if (shown === undefined || (shown === member && this.followerCount === 0)) this.poolViews.delete(name);
    else this.poolViews.set(name, shown);
    const releases = this.releasesOf(name);
    const indexed = member && releases && { listed: this.withList(member), inPools: shown!, releases };
    for (const changed of [name, ...this.releases.update(name, indexed)]) this.notify(changed);
  }

  /**
   * Returns the member as pools see it. While a new list of the member is being fetched, the member keeps its previous
   * instances, because the instances in its tags have no weights. If the member has just come back from a failure, it
   * stays failed until the list arrives, because the cached list dates from before the failure.
   */
  private buildPoolView(member: CatalogMember, before: CatalogMember | undefined): CatalogMember {
    const isAwaited = member.outdated === "" && this.lists.isAwaited(member.name) && this.followerCount > 0;
    if (!isAwaited) return this.restarts.trackMember(member);
    if (before?.status === "failed") return before;
    const instances = member.instances ?? (before ? listAnnouncedInstances(before) : []);
    return this.restarts.trackMember({ ...member, instances });
  }

  /**
   * Sets `isAwaited` if a member has failed while it was drained, and its run's time limit for a restart has not
   * passed.
   */
  private markIfAwaited(member: CatalogMember): CatalogMember {
    if (member.status !== "failed" || !servicesOf(member).some(({ reason }) => isDrain(reason))) return member;
    const goneForMs = this.serf.membership.goneForMs(member.name) ?? Infinity;
    return goneForMs < readRestartLimitMs(member.tags) ? { ...member, isAwaited: true } : member;
  }

  private withList(member: CatalogMember): CatalogMember {
    const own = member.name === this.serf.options.nodeName && this.ownList();
    const known = own ? { instances: own.instances } : this.lists.instancesOf(member.name);
    return known === undefined ? member : { ...member, ...known };
  }

  private notify(name: string): void {
    for (const listener of this.listeners) listener(name);
  }
}
