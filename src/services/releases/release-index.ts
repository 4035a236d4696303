/**
 * A catalog's index of releases. Most members of a service announce the same. So the index counts the members of each
 * kind, and looks at a whole service again only when a kind appears or disappears.
 */

import { isDeepStrictEqual } from "node:util";
import type { AnnouncedInstance, Behind } from "../../base/cluster/service-instance.ts";
import { versionTag } from "../../base/cluster/services.ts";
import { instanceKey, listAnnouncedInstances, type ServiceProvider, servicesOf } from "../instances.ts";
import { type CurrentRelease, findBehind, findCurrentRelease, type ReleaseHolder } from "./current-release.ts";
import type { MemberReleases } from "./release.ts";

interface Entry extends ReleaseHolder {
  readonly instances: readonly AnnouncedInstance[];
  /** Equal for entries that `findCurrentRelease` does not tell apart. */
  readonly kind: string;
}

interface IndexedService {
  readonly members: Set<string>;
  readonly kinds: Map<string, { readonly holder: ReleaseHolder; count: number }>;
  current?: CurrentRelease | undefined;
}

/** A member with its announced instances and releases, and the same member as pools see it. */
export interface IndexedMember {
  readonly listed: ServiceProvider;
  readonly inPools: ServiceProvider;
  readonly releases: MemberReleases;
}

const noEntries: ReadonlyMap<string, Entry> = new Map();

export class ReleaseIndex {
  private readonly services = new Map<string, IndexedService>();
  /** By member and service. */
  private readonly entries = new Map<string, ReadonlyMap<string, Entry>>();
  /** By member, service and the instance's key. Only members that are behind are in this map. */
  private readonly behind = new Map<string, Map<string, ReadonlyMap<string, Behind>>>();

  currentOf(service: string): CurrentRelease | undefined {
    return this.services.get(service)?.current;
  }

  /** Returns the members that are behind with this service. */
  membersBehind(service: string): string[] {
    return [...this.behind].flatMap(([name, services]) => (services.has(service) ? name : []));
  }

  /** Returns the member with `behind` on the instances that are. Returns the same object if there are none. */
  mark<Member extends ServiceProvider>(member: Member): Member {
    const services = this.behind.get(member.name);
    if (services === undefined || member.instances === undefined) return member;
    const instances = member.instances.map((one) => {
      const behind = services.get(one.service)?.get(instanceKey(one));
      return behind ? { ...one, behind } : one;
    });
    return { ...member, instances };
  }

  /**
   * For the pools' view of a member whose list has never arrived. Its tags show its instances, but not their versions,
   * so it may have missed a release.
   */
  holdUnlisted<Member extends ServiceProvider>(member: Member): Member {
    const instances = listAnnouncedInstances(member).map((one) => {
      const { release, serving = [] } = this.currentOf(one.service) ?? {};
      if (release === undefined || serving.length === 0) return one;
      return { ...one, behind: { release: release.version, handler: release.handler, isHeld: true, catchUp: "off" } };
    });
    return instances.some(({ behind }) => behind) ? { ...member, instances } : member;
  }

  /** Call it at each change of a member. Returns the other members for which `mark` now has another result. */
  update(name: string, member: IndexedMember | undefined): Set<string> {
    const before = this.entries.get(name) ?? noEntries;
    const next = member && member.releases.size > 0 ? entriesOf(member) : noEntries;
    if (next.size > 0) this.entries.set(name, next);
    else this.entries.delete(name);
    const changed = new Set<string>();
    for (const service of new Set([...before.keys(), ...next.keys()])) {
      const hasMoved = this.replaceEntry(name, service, before.get(service), next.get(service));
      const others = hasMoved ? (this.services.get(service)?.members ?? []) : [];
      for (const other of others) if (this.judge(other, service)) changed.add(other);
      this.judge(name, service);
    }
    changed.delete(name);
    return changed;
  }

  /** Returns whether the service's current release may have changed. */
  private replaceEntry(name: string, service: string, before: Entry | undefined, next: Entry | undefined): boolean {
    if (before?.kind === next?.kind) return false;
    const indexed: IndexedService = this.services.get(service) ?? { members: new Set(), kinds: new Map() };
    const { kinds, members } = indexed;
    if (next) members.add(name);
    else members.delete(name);
    if (members.size > 0) this.services.set(service, indexed);
    else this.services.delete(service);

    const hasGone = before !== undefined && --kinds.get(before.kind)!.count === 0 && kinds.delete(before.kind);
    const isNew = next !== undefined && !kinds.has(next.kind);
    if (isNew) kinds.set(next.kind, { holder: next, count: 0 });
    if (next) kinds.get(next.kind)!.count += 1;
    if (hasGone || isNew) indexed.current = findCurrentRelease([...kinds.values()].map(({ holder }) => holder));
    return hasGone || isNew;
  }

  /** Decides which of a member's instances of a service are behind. Returns whether that has changed. */
  private judge(name: string, service: string): boolean {
    const entry = this.entries.get(name)?.get(service);
    const current = this.currentOf(service);
    const found = new Map<string, Behind>();
    for (const one of entry?.instances ?? []) {
      const behind = current && findBehind(one, name, entry!.own, current);
      if (behind) found.set(instanceKey(one), behind);
    }
    const services = this.behind.get(name) ?? new Map<string, ReadonlyMap<string, Behind>>();
    if (found.size === 0 ? !services.has(service) : isDeepStrictEqual(found, services.get(service))) return false;
    if (found.size > 0) services.set(service, found);
    else services.delete(service);
    if (services.size > 0) this.behind.set(name, services);
    else this.behind.delete(name);
    return true;
  }
}

function entriesOf({ inPools, listed, releases }: IndexedMember): ReadonlyMap<string, Entry> {
  const served = Map.groupBy(
    servicesOf(inPools).filter(({ serving }) => serving),
    ({ service }) => service,
  );
  const entries = new Map<string, Entry>();
  for (const [service, instances] of Map.groupBy(listAnnouncedInstances(listed), (one) => one.service)) {
    const own = releases.get(service);
    if (own === undefined) continue;
    const serving = [...new Set(served.get(service)?.flatMap(({ tags }) => tags[versionTag] ?? []))];
    entries.set(service, { own, serving, instances, kind: `${own.last?.id} ${own.stays} ${serving.join(" ")}` });
  }
  return entries;
}
