/**
 * How a member's status changes, as pure functions. Memberlist reports whether a member is up, and intents show whether
 * it meant to leave. Together they distinguish a leave from a failure.
 *
 * A push/pull carries the Lamport time of a leave intent, but not the intent. A live member that learns the time of a
 * `force-leave` in this way later ignores the intent as old. The member then never refutes the intent, and stays listed
 * as `leaving`. So in serf-ts, a member also refutes an intent whose time equals the member's status time. A node that
 * lists a member as `leaving` for 30 seconds gossips the intent once more. If the member has neither left nor answered
 * 15 seconds later, the node lists it as alive again.
 */

import type { MemberStatus } from "./member.ts";

export interface KnownStatus {
  readonly status: MemberStatus;
  /** Lamport time of the newest intent about the member. */
  readonly statusTime: number;
}

/**
 * What to do with a leave intent. "refute": the intent is about this node, which stays. "witness": record its time.
 * "leaving", "left": record its time and change to that status. The intent is gossiped in the last three cases.
 */
export type LeaveIntentVerdict = "ignore" | "refute" | "leaving" | "left" | "witness";

export function decideLeave(known: KnownStatus, lamportTime: number, aboutUsWhileAlive: boolean): LeaveIntentVerdict {
  // Refute at an equal time too. Members that received the leave intent first ignore this node's own intent of the same
  // time, so only a later intent can overrule the leave.
  if (aboutUsWhileAlive) return lamportTime >= known.statusTime ? "refute" : "ignore";
  if (lamportTime <= known.statusTime) return "ignore";
  switch (known.status) {
    case "alive":
      return "leaving";
    case "failed":
      return "left";
    default:
      // Record the time anyway. Otherwise each copy of the intent would count as new, and be gossiped forever.
      return "witness";
  }
}

/** What to do with a join intent. "alive": the intent is newer than a leave under way, and cancels that leave. */
export type JoinIntentVerdict = "ignore" | "alive" | "witness";

export function decideJoin(known: KnownStatus, lamportTime: number): JoinIntentVerdict {
  if (lamportTime <= known.statusTime) return "ignore";
  return known.status === "leaving" ? "alive" : "witness";
}

/**
 * The new status of a member that memberlist reports as down, or undefined if it had already failed or left. `bySelf`:
 * the member announced its departure itself. It then counts as left, even if its leave intent is late or lost.
 * HashiCorp Serf reports a failure in that case.
 */
export function decideDeparture(status: MemberStatus, bySelf: boolean): "left" | "failed" | undefined {
  switch (status) {
    case "leaving":
      return "left";
    case "alive":
      return bySelf ? "left" : "failed";
    default:
      return undefined;
  }
}
