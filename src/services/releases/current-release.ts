/** Decides which release of a service is the current one, and which instances are behind it. Pure. */

import type { MemberRelease, Release } from "../../base/cluster/release.ts";
import type { AnnouncedInstance, Behind } from "../../base/cluster/service-instance.ts";
import { unknownVersion, versionTag } from "../../base/cluster/services.ts";
import { listReplaced } from "./release.ts";

/** One member's part in a service. */
export interface ReleaseHolder {
  readonly own: MemberRelease;
  /** The versions of the member's instances that belong in pools, unless they are held. */
  readonly serving: readonly string[];
}

export interface CurrentRelease {
  readonly release: Release;
  readonly replacedIds: ReadonlySet<string>;
  readonly replacedVersions: ReadonlySet<string>;
  /**
   * The versions that serve on the members that have the release. That is the release's own version, and while the next
   * deploy is unfinished also the version of that deploy.
   */
  readonly serving: readonly string[];
  /** All serving members of the release have since been given other versions, as by deploys with a filter. */
  readonly isAbandoned: boolean;
}

/** Returns the releases that no other one replaces. There are several after deploys on both sides of a partition. */
export function findNewestReleases(members: readonly MemberRelease[]): Release[] {
  const all = [...new Map(members.flatMap(({ last }) => (last ? [[last.id, last] as const] : []))).values()];
  const replaced = new Set(all.length > 1 ? all.flatMap(listReplaced).map(({ id }) => id) : []);
  return all.filter(({ id }) => !replaced.has(id)).sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** Returns undefined if the service has no release, or if its newest releases have different versions. */
export function findCurrentRelease(holders: readonly ReleaseHolder[]): CurrentRelease | undefined {
  const newest = findNewestReleases(holders.map(({ own }) => own));
  const [release] = newest;
  if (release === undefined || newest.some(({ version }) => version !== release.version)) return undefined;
  const replaced = newest.flatMap(listReplaced);
  const hasRelease = ({ last }: MemberRelease) => newest.some(({ id }) => id === last?.id);
  const serving = holders.flatMap(({ own, serving }) =>
    hasRelease(own) && !own.stays ? serving : serving.filter((version) => version === release.version),
  );
  return {
    release,
    replacedIds: new Set(replaced.map(({ id }) => id)),
    replacedVersions: new Set(replaced.map(({ version }) => version)),
    serving: [...new Set(serving)].sort(),
    isAbandoned: serving.length === 0 && holders.some((one) => hasRelease(one.own) && one.serving.length > 0),
  };
}

/** Returns undefined unless the instance has missed the current release. `own` is what `member` announces. */
export function findBehind(
  one: AnnouncedInstance,
  member: string,
  own: MemberRelease,
  current: CurrentRelease,
): Behind | undefined {
  const { release, serving } = current;
  const shown = one.tags?.[versionTag];
  if (own.stays || current.isAbandoned || shown === undefined || shown === release.version) return undefined;
  if (own.oldIds !== undefined && !own.oldIds.includes(one.id)) return undefined;
  const { deployed = shown, last } = own;
  // A plain run of the deploy's handler leaves no known version.
  const isChangedByHand = deployed === "" || (shown !== deployed && shown !== unknownVersion);
  const isReplaced = last ? current.replacedIds.has(last.id) : current.replacedVersions.has(deployed);
  if (isChangedByHand || !isReplaced) return undefined;
  const mayCatchUp = own.catchUp?.includes(release.handler) === true;
  // A new machine that cannot update itself gets requests. Otherwise a pool with an old image could never grow.
  const mayBeHeld = own.deployed !== undefined || release.missed.includes(member) || mayCatchUp;
  return {
    release: release.version,
    handler: release.handler,
    isHeld: mayBeHeld && serving.length > 0 && !serving.includes(shown),
    catchUp: own.failed === release.id ? "failed" : mayCatchUp ? "pending" : "off",
  };
}
