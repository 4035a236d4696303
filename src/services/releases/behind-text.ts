/** What commands, the dashboard and alerts say about an instance that is behind. */

import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { unknownVersion, versionTag } from "../../base/cluster/services.ts";
import { toExactExpression } from "../../base/cluster/whole-expression.ts";
import { shellQuote } from "../../base/text/shell-quote.ts";

type Shown = Pick<ListedInstance, "behind" | "health" | "node" | "service" | "tags">;

/** Whether the instance is behind, and its member is there to be updated. */
export function isBehind({ behind, health }: Pick<Shown, "behind" | "health">): boolean {
  return behind !== undefined && health !== "failed" && health !== "leaving";
}

/** Returns the command that updates the member of an instance that is behind. */
export function catchUpCommand({ behind, node, service }: Shown): string {
  const { handler, release } = behind!;
  const flags = [...(handler === "deploy" ? [] : [`-handler=${handler}`]), `-node=${toExactExpression(node)}`];
  return ["serf", "deploy", ...flags, service, release].map(shellQuote).join(" ");
}

/** Returns a text such as "web-3 is behind: it has version 1.1, and the release is 1.2". */
export function stateBehind(one: Shown): string {
  return `${one.node} ${phraseBehind(one)}`;
}

/** Returns `stateBehind` without its subject. */
export function phraseBehind({ behind, tags }: Shown): string {
  const own = tags[versionTag] === unknownVersion ? "an unknown version" : `version ${tags[versionTag]}`;
  return `is behind: it has ${own}, and the release is ${behind!.release}`;
}

/** Returns `stateBehind` with what happens next, and with the command. It has no full stop after the command. */
export function describeBehind(one: Shown): string {
  return `${stateBehind(one)}. ${adviseOnBehind(one)}: ${catchUpCommand(one)}`;
}

/** Returns what happens next, in words that lead to `catchUpCommand`. */
export function adviseOnBehind({ behind }: Shown): string {
  return {
    off: "To update it, run",
    pending: "It has not updated itself yet. To update it now, run",
    failed: "Its update has failed. Mend the cause, and run",
  }[behind!.catchUp];
}

/** Describes the first of the result of `listBehind`, which must not be empty, and counts all. */
export function describeAllBehind(all: readonly Shown[]): string {
  return (all.length > 1 ? `${all.length} members are behind. ` : "") + describeBehind(all[0]!);
}

/** Returns one instance of each member that is behind with a service. Those that will not update themselves come first. */
export function listBehind<Instance extends Shown>(instances: readonly Instance[]): Instance[] {
  const byMember = new Map(instances.filter(isBehind).map((one) => [`${one.service} ${one.node}`, one]));
  const rank = ({ behind }: Shown) => Number(behind!.catchUp === "pending");
  return [...byMember.values()].sort((a, b) => rank(a) - rank(b) || (a.node < b.node ? -1 : Number(a.node > b.node)));
}
