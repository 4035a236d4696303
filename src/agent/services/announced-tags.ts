/** The tags that other members see: those that were set, with services and maintenance on top. */

import { SerfError } from "../../base/errors.ts";
import type { ServiceVerdict } from "../../base/service-instance.ts";
import { healthTag, maintenanceOf, maintenanceTag, serviceTag } from "../../base/services.ts";
import type { Tags } from "../../serf/members/member.ts";
import { checkTags, encodedTagsBytesMax, encodeTags } from "../../serf/members/tags.ts";
import type { ServiceDeclaration } from "./declaration.ts";

/** Balancers before 0.3.0 do not know maintenance. They skip `check=down`, and 0.1.0 skips only `weight=0`. */
const outOfPools: Tags = { [healthTag]: "down", weight: "0" };

/** Without `verdictOf`, all checks are "starting", which is also the longest verdict. */
export function announcedTags(
  tags: Tags,
  services: readonly ServiceDeclaration[],
  verdictOf: (service: string) => ServiceVerdict = () => "starting",
): Tags {
  const entries = services.map(({ name, port, check }) =>
    serviceTag(name, port, check ? verdictOf(name) : "unchecked"),
  );
  return { ...tags, ...Object.fromEntries(entries), ...(maintenanceOf({ tags }) !== undefined && outOfPools) };
}

/**
 * Throws TAGS_TOO_LARGE unless the tags fit with every verdict and in maintenance. So a node with services can always
 * announce that they are down.
 */
export function checkRoom(tags: Tags, services: readonly ServiceDeclaration[], protocolVersion: number): void {
  if (services.length === 0 && maintenanceOf({ tags }) === undefined) {
    checkTags(tags, protocolVersion);
    return;
  }
  if (protocolVersion < 3) throw new SerfError("INVALID_OPTION", "Services and maintenance need -protocol 3 or higher");
  const bytesOf = (set: Tags): number => encodeTags(announcedTags(set, services), protocolVersion).length;
  const bytes = Math.max(bytesOf(tags), bytesOf({ [maintenanceTag]: "", ...tags }));
  if (bytes <= encodedTagsBytesMax) return;
  throw new SerfError(
    "TAGS_TOO_LARGE",
    `Tags, services and maintenance need ${bytes} bytes, but the limit is ${encodedTagsBytesMax}. Remove or shorten some`,
  );
}
