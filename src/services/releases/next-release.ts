/** What the caller of a deploy tells its targets about releases. Pure. */

import type { Release } from "../../base/cluster/release.ts";
import { isVersion, versionTag } from "../../base/cluster/services.ts";
import { instancesOf, type ServiceProvider } from "../instances.ts";
import { findCurrentRelease, findNewestReleases } from "./current-release.ts";
import { formatReplaced, listReplaced, type ReleaseNote } from "./release.ts";

export interface PlannedDeploy {
  readonly service: string;
  readonly version: string;
  /** The deploy is meant for the whole service. */
  readonly isWhole: boolean;
  readonly targets: readonly string[];
  /** All members before the deploy, each with its `release` of the service. */
  readonly members: readonly ServiceProvider[];
}

/**
 * Returns the note that a target saves as soon as its script has succeeded. It gets the current release, so it is not
 * behind, whatever becomes of the deploy. A deploy with a filter pins its targets, unless it gives them the version that
 * the service has anyway.
 */
export function noteBeforeDeploy(deploy: PlannedDeploy): ReleaseNote {
  const { isWhole, members, version } = deploy;
  const release = findRelease(members);
  const others = listOtherInstances(deploy);
  // A member that knows no others may be cut off from them. That matters only if the service has a release already.
  const isCommon = others.length > 0 ? others.every(hasVersion(version)) : release === undefined;
  const isUsual = release?.version === version || isCommon;
  return { release, isPinned: !isWhole && !isUsual };
}

/**
 * Returns the release of a deploy that has succeeded on each target that it could reach, or undefined if that deploy is
 * no release. `former` has the versions that the targets had. A rollback can take several deploys, and only the one
 * that leaves no other version behind is its release.
 */
export function createRelease(
  deploy: PlannedDeploy,
  run: Omit<Release, "replaces" | "version">,
  former: ReadonlyMap<string, string>,
): Release | undefined {
  const { isWhole, members, service, version } = deploy;
  const others = listOtherInstances(deploy).filter(({ behind, health }) => !behind && health !== "failed");
  if (!isWhole || !others.every(hasVersion(version))) return undefined;
  const newest = findNewestReleases(members.flatMap(({ release }) => release ?? []));
  const past = [...newest, ...newest.flatMap(listReplaced)];
  const isNew = (one: string) => isVersion(one) && one !== version;
  // `previousVersionOf` reads the head of the list. That is the last release, unless no member had its version any more.
  const followers = members.filter((member) => !instancesOf(member, service).some(({ behind }) => behind));
  const had = followers.map(({ name }) => former.get(name) ?? "").filter(isNew);
  const first = had.some((one) => one === newest[0]?.version) ? [] : had;
  const unlisted = [...former.values()].filter((one) => isNew(one) && !past.some((old) => old.version === one));
  const withoutId = (versions: readonly string[]) => versions.map((one) => ({ id: "", version: one }));
  return { ...run, version, replaces: formatReplaced([...withoutId(first), ...past, ...withoutId(unlisted)]) };
}

/** Returns the version to which a rollback of the release returns. Undefined if the members had different versions. */
export function previousVersionOf(release: Release): string | undefined {
  const [first, second] = listReplaced(release).filter(({ version }) => version !== release.version);
  return first?.id === "" && second?.id === "" ? undefined : first?.version;
}

/** Returns the service's current release. */
export function findRelease(members: readonly ServiceProvider[]): Release | undefined {
  return findCurrentRelease(members.flatMap(({ release: own }) => (own ? { own, serving: [] } : [])))?.release;
}

function listOtherInstances({ members, service, targets }: PlannedDeploy) {
  const names = new Set(targets);
  return members.flatMap((member) => (names.has(member.name) ? [] : instancesOf(member, service)));
}

function hasVersion(version: string) {
  return ({ tags }: { readonly tags: Readonly<Record<string, string>> }) => tags[versionTag] === version;
}
