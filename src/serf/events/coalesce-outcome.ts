import { isSameEndpoint } from "../../base/address.ts";
import type { SerfMember } from "../members/member.ts";
import { sameTags } from "../members/tags.ts";
import type { MemberEventKind } from "./events.ts";

interface MemberChange {
  readonly kind: MemberEventKind;
  readonly member: SerfMember;
}

/** A member as it is now. */
export interface MemberNow {
  readonly member: SerfMember;
  /** It failed or left, and is no longer in the member list. */
  readonly isReaped: boolean;
  /** It has returned from an announced restart with other tags of its operator. It need not have failed meanwhile. */
  readonly isReconfigured?: boolean;
}

/**
 * Returns the events that lead a listener from `reported`, the last reported state of a member, to its present state.
 * `reported` is undefined for a member that was never reported, or whose reaping was.
 */
export function outcomeOf(reported: SerfMember | undefined, now: MemberNow): readonly MemberChange[] {
  const { member, isReaped, isReconfigured } = now;
  const join = { kind: "member-join", member } as const;
  if (reported === undefined || !isHere(reported)) {
    if (isReaped) return [{ kind: "member-reap", member }];
    if (isHere(member)) return [join];
    return member.status === reported?.status ? [] : [departureOf(member)];
  }
  // The listener removes a member by the address and tags that it knows.
  if (isReaped) return [departureOf({ ...reported, status: member.status }), { kind: "member-reap", member }];
  if (!isHere(member)) return [departureOf({ ...reported, status: member.status })];
  if (!isSameEndpoint(reported, member)) return [departureOf({ ...reported, status: "failed" }), join];
  if (sameTags(reported.tags, member.tags)) return [];
  return [...(isReconfigured ? [join] : []), { kind: "member-update", member }];
}

function departureOf(member: SerfMember): MemberChange {
  return { kind: member.status === "failed" ? "member-failed" : "member-leave", member };
}

/** Whether a member belongs to the cluster: neither left nor failed. */
export function isHere({ status }: SerfMember): boolean {
  return status !== "left" && status !== "failed";
}
