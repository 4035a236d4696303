import { RE2JS } from "re2js";
import { messageOf } from "../../base/errors.ts";
import type { SerfMember } from "../../serf/members/member.ts";

export interface MemberCriteria {
  /** Regular expressions (RE2) that must match the whole value. An empty name or status matches every member. */
  readonly name: string;
  readonly status: string;
  /** Expressions by tag. A missing tag has the value "". */
  readonly tags: Readonly<Record<string, string>>;
}

/**
 * Returns the filter, or the problem of an invalid expression. It uses RE2 instead of JavaScript's expressions, because
 * HashiCorp Serf does. RE2 also takes linear time for every expression from a client.
 */
export function compileMemberFilter(
  criteria: MemberCriteria,
): { matches(member: SerfMember): boolean } | { problem: string } {
  try {
    const tags = Object.entries(criteria.tags).map(([tag, expression]) => ({ tag, pattern: anchored(expression) }));
    const status = anchored(criteria.status);
    const name = anchored(criteria.name);
    return {
      matches: (member) =>
        tags.every(({ tag, pattern }) => pattern.test(Object.hasOwn(member.tags, tag) ? member.tags[tag]! : "")) &&
        (criteria.status === "" || status.test(member.status)) &&
        (criteria.name === "" || name.test(member.name)),
    };
  } catch (error) {
    return { problem: `Failed to compile regex: ${messageOf(error)}` };
  }
}

/** Adds the anchors as HashiCorp Serf does, so "a|b" means "begins with a, or ends with b". */
function anchored(expression: string): RE2JS {
  return RE2JS.compile(`^${expression}$`);
}
