import { healthTag } from "../../../base/cluster/services.ts";
import { records } from "../../../base/options/option-types.ts";
import { type ResolvedOptions, text } from "../../../base/options/options.ts";
import { checkFields, findCheckProblem } from "../../../checks/options.ts";
import { findIgnoredInList } from "../../text/ignored-options.ts";
import type { OptionFlaw } from "../../text/option-flaws.ts";
import { readServiceTag } from "./service-tag.ts";

export const taggedCheckFields = {
  ...checkFields,
  tag: {
    type: text(256),
    default: healthTag,
    doc: "Tag of this node that shows the result. A name such as `web` gives `web=up` or `web=down`. A pair such as `role=web` is set while the service is up, and removed while it is down. If several checks share a tag, the service is up only if all of them pass.",
  },
} as const;

export const checkPluginOptions = {
  checks: { type: records(taggedCheckFields, 64), default: [], doc: "The health checks." },
} as const;

export type TaggedCheckOptions = ResolvedOptions<typeof taggedCheckFields>;
export type CheckPluginOptions = ResolvedOptions<typeof checkPluginOptions>;

export function checkCheckOptions({ checks }: CheckPluginOptions): string | undefined {
  if (checks.length === 0) return `checks: give at least one, such as [{"http": "http://127.0.0.1:8080/health"}]`;
  for (const [index, check] of checks.entries()) {
    const tag = readServiceTag(check.tag);
    const problem = findCheckProblem(check) ?? ("problem" in tag ? `tag ${tag.problem}` : undefined);
    if (problem !== undefined) return `checks, entry ${index + 1}: ${problem}`;
  }
  return findTagConflict(checks);
}

export function findIgnoredOfCheck({ checks }: CheckPluginOptions): OptionFlaw[] {
  return findIgnoredInList("checks", taggedCheckFields, checks, ({ http }) => [
    { applies: !/^https:/i.test(http), names: ["ca", "verify"], when: "without https" },
  ]);
}

/** Checks that set the same tag must use the same values. Otherwise they would overwrite each other. */
function findTagConflict(checks: readonly TaggedCheckOptions[]): string | undefined {
  const texts = new Map<string, string>();
  for (const { tag } of checks) {
    const [key = ""] = tag.split("=");
    const other = texts.get(key) ?? tag;
    if (other !== tag) return `checks: tag ${JSON.stringify(other)} and ${JSON.stringify(tag)} set the same tag`;
    texts.set(key, tag);
  }
  return undefined;
}
