/**
 * What a release adds to the plan of a rollback. The members' records alone would make a catch-up look like the last
 * deploy, and would send a new machine back to the version of its image. Pure.
 */

import type { Release } from "../../base/cluster/release.ts";
import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { versionTag } from "../../base/cluster/services.ts";
import { instancesOf, type ServiceProvider } from "../../services/instances.ts";
import { findRelease } from "../../services/releases/next-release.ts";
import { listReplaced } from "../../services/releases/release.ts";
import type { DeployStep } from "./rollback.ts";
import { changesOf, type PastRun } from "./version-history.ts";

/**
 * Returns the current release if all live members that are not behind have its version, and agree on the version before
 * it. A rollback trusts nothing less, because otherwise one member could choose the version that the operator signs.
 */
export function findAgreedRelease(
  members: readonly ServiceProvider[],
  service: string,
  deploys: readonly PastRun[],
): Release | undefined {
  const release = findRelease(members);
  if (release === undefined) return undefined;
  const upgrades = deploys
    .flatMap((run) => changesOf(run))
    .filter((one) => one.version === release.version && one.previous);
  const previousOn = ({ name, release: own }: ServiceProvider) => {
    if (own?.last?.id === release.id) return own.last.previous;
    // A member that takes unsigned deploys would follow any release. For the others, their own records count.
    return own && !own.stays ? release.previous : upgrades.find(({ node }) => node === name)?.previous;
  };
  const agrees = (member: ServiceProvider): boolean =>
    instancesOf(member, service)
      .filter(({ behind, health }) => !behind && health !== "failed")
      .every(({ tags }) => tags[versionTag] === release.version && previousOn(member) === release.previous);
  return members.every(agrees) ? release : undefined;
}

/** Drops the deploys since the release, if they have only brought further members to its version. */
export function withoutCatchUps(deploys: readonly PastRun[], release: Release | undefined): readonly PastRun[] {
  const at = deploys.findIndex(({ deploy, id }) => id === release?.id || deploy!.version !== release?.version);
  return deploys[at]?.id === release?.id ? deploys.slice(Math.max(0, at)) : deploys;
}

/**
 * Whether a release may have been a way back, although no member remembers its run. Its version then had been there
 * before, and another rollback would return to the withdrawn version.
 */
export function mayBeForgottenRollback(release: Release, deploys: readonly PastRun[]): boolean {
  const isRepeated = release.isRollback || listReplaced(release).some(({ version }) => version === release.version);
  return isRepeated && !deploys.some(({ id }) => id === release.id);
}

/**
 * Returns the deploys that take `nodes` to the version before the release, or undefined if that is not known. Members
 * that have never run that version get it last, and as in a catch-up.
 */
export function stepsBeforeRelease(
  release: Release,
  nodes: readonly string[],
  deploys: readonly PastRun[],
): DeployStep[] | undefined {
  const { previous: version } = release;
  if (version === "") return undefined;
  const changes = deploys.flatMap((run) => changesOf(run));
  const experienced = new Set(
    changes.flatMap((one) => (one.previous === version || (one.isOk && one.version === version) ? one.node : [])),
  );
  const step = { service: deploys[0]!.deploy!.service, handler: release.handler, from: release.version, version };
  return [
    { ...step, nodes: nodes.filter((node) => experienced.has(node)) },
    { ...step, nodes: nodes.filter((node) => !experienced.has(node)), isCatchUp: true as const },
  ].filter((one) => one.nodes.length > 0);
}

/** Marks the steps of a rollback that leaves the whole service with one version. The last of them makes a release. */
export function markIfWhole(steps: readonly DeployStep[], instances: readonly ListedInstance[]): readonly DeployStep[] {
  const version = steps[0]?.version;
  const planned = new Set(steps.flatMap(({ nodes }) => nodes));
  const others = instances.filter(({ behind, health, node }) => !planned.has(node) && !behind && health !== "failed");
  const isOneVersion =
    steps.every((step) => step.version === version) && others.every(({ tags }) => tags[versionTag] === version);
  return isOneVersion ? steps.map((step) => ({ ...step, isWhole: true })) : steps;
}
