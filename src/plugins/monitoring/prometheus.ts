/** Renders targets in the format of Prometheus's file-based service discovery. */

import { labelName, memberLabels } from "../../services/prometheus-labels.ts";
import type { PluginMember } from "../plugin.ts";
import { groupByTag, type PortRule, targetsOf } from "./targets.ts";

/** The options of the file. */
export interface PrometheusRules extends PortRule {
  readonly groupTag: string;
  /** Tags that become labels of every metric. */
  readonly labelTags: readonly string[];
}

/** An entry of the file. */
interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

/** Renders the file, and returns the members without a valid port. */
export function prometheusFile(
  members: readonly PluginMember[],
  rules: PrometheusRules,
): { readonly content: string; readonly refused: readonly string[] } {
  const groups: TargetGroup[] = [];
  const refused: string[] = [];
  for (const member of groupByTag(members, rules.groupTag).flatMap(([, group]) => group)) {
    const targets = targetsOf(member, rules);
    if (targets === undefined) refused.push(`${JSON.stringify(member.name)}: tag ${rules.portTag} holds no port`);
    else groups.push({ targets, labels: labelsOf(member, rules.labelTags) });
  }
  return { content: `${JSON.stringify(groups, null, 2)}\n`, refused };
}

/** The listed tags become permanent labels. None of them replaces `node`. */
function labelsOf(member: PluginMember, labelTags: readonly string[]): Record<string, string> {
  const { tags } = member;
  const listed = labelTags.filter((tag) => Object.hasOwn(tags, tag)).map((tag) => [labelName(tag), tags[tag]!]);
  return { ...Object.fromEntries(listed), ...memberLabels(member) };
}
