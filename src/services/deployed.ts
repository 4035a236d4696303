/** What deploys have done to a node's services, and how its instances show that. Pure. */

import type { AnnouncedInstance } from "../base/service-instance.ts";
import { deployReason, unknownVersion, versionTag } from "../base/services.ts";

export interface Deployed {
  readonly service: string;
  /** The last version that is known to have run here, or "". */
  readonly version: string;
  /** A script has begun since, and has not succeeded. */
  readonly isInDoubt: boolean;
  /** The versions that instances declared themselves at that time. One that declares another has been changed since. */
  readonly overrides: readonly string[];
  /** A plain run of this handler can change the version too. */
  readonly handler: string;
  /** Of a former instance, or 0. */
  readonly port: number;
  /** If the configuration then lacks the service, the operator has retired it. A missing container proves nothing. */
  readonly isConfigured: boolean;
}

export const missingId = "missing";

/** A service without instances keeps one that is down, so that pools count its member, and the next deploy finds it. */
export function withDeploys(
  instances: readonly AnnouncedInstance[],
  deployed: readonly Deployed[],
  drained: ReadonlySet<string | undefined>,
): readonly AnnouncedInstance[] {
  const byService = new Map(deployed.map((one) => [one.service, one]));
  const missing = deployed
    .filter(({ service }) => !instances.some((one) => one.service === service))
    .map(({ service, port }): AnnouncedInstance => ({ service, id: missingId, port, verdict: "down" }));
  return [...instances, ...missing].map((given) => {
    const one = drained.has(given.service) ? { ...given, maintenance: given.maintenance ?? deployReason } : given;
    const [last, own] = [byService.get(one.service), one.tags?.[versionTag]];
    if (last === undefined || (!last.isInDoubt && own !== undefined && !last.overrides.includes(own))) return one;
    return { ...one, tags: { ...one.tags, [versionTag]: last.isInDoubt ? unknownVersion : last.version } };
  });
}

/** An instance in an operator's maintenance is expected to fail. But a deploy is no success if it has tested none. */
export function judgedOf(instances: readonly AnnouncedInstance[]): readonly AnnouncedInstance[] {
  const active = instances.filter(({ maintenance = deployReason }) => maintenance === deployReason);
  return active.length > 0 ? active : instances;
}

/** Without repeats. It has "" for instances without a version. */
export function versionsIn(instances: readonly Pick<AnnouncedInstance, "tags">[]): string[] {
  return [...new Set(instances.map(({ tags }) => tags?.[versionTag] ?? ""))];
}
