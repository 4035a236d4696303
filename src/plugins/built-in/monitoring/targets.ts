/** Turns members into monitoring targets. Validates addresses and ports, as they come from other members. */

import { isIP } from "node:net";
import { formatEndpoint } from "../../../base/address.ts";
import type { AnnouncedInstance } from "../../../base/cluster/service-instance.ts";
import type { PluginMember } from "../../plugin.ts";

/** The ports for metrics. */
export interface PortRule {
  readonly port: number;
  /** The name of a tag whose comma-separated ports replace `port` for a member. Empty for none. */
  readonly portTag: string;
}

const portsMax = 16;

/** Returns targets such as "10.0.0.1:9100" and "[fd00::1]:9100", or undefined if the port or address is invalid. */
export function targetsOf(member: PluginMember, { port, portTag }: PortRule): readonly string[] | undefined {
  const { address, tags } = member;
  if (isIP(address) === 0) return undefined;
  const ports = portTag !== "" && Object.hasOwn(tags, portTag) ? readPorts(tags[portTag]!) : [port];
  return ports?.map((each) => formatEndpoint({ address, port: each }));
}

/** Returns the member with an instance's tags added. The instance's tags take precedence. */
export function withTagsOf({ tags }: Pick<AnnouncedInstance, "tags">, member: PluginMember): PluginMember {
  return { ...member, tags: { ...member.tags, ...tags } };
}

function readPorts(text: string): readonly number[] | undefined {
  const ports = text.split(",").map((part) => (/^\s*\d{1,5}\s*$/.test(part) ? Number(part) : 0));
  return ports.length <= portsMax && ports.every((port) => port >= 1 && port <= 65_535) ? ports : undefined;
}

/** Groups members by the value of a tag, in alphabetical order. Members without the tag are in the group "". */
export function groupByTag(
  members: readonly PluginMember[],
  tag: string,
): readonly (readonly [string, PluginMember[]])[] {
  const groups = Map.groupBy(members, ({ tags }) => (Object.hasOwn(tags, tag) ? tags[tag]! : ""));
  return [...groups].sort(([a], [b]) => (a < b ? -1 : 1));
}
