import { isSameEndpoint } from "../../base/address.ts";
import type { NodeState } from "../../wire/messages.ts";
import type { Checker, CheckerFactory, MemberChange, Report, Seen } from "./checker.ts";

/** With the same incarnation, a state can only change to a more severe one. */
const severity: Readonly<Record<NodeState, number>> = { alive: 0, suspect: 1, dead: 2, left: 2 };

/**
 * Checks how member states change. A suspect or failed member becomes alive only with a higher incarnation, or if a new
 * node at another address takes over the name. A member does not change between failed and left.
 */
class Transitions implements Checker {
  readonly name = "transitions";
  private readonly report: Report;

  constructor(report: Report) {
    this.report = report;
  }

  memberChanged({ observer, before, after }: MemberChange): void {
    if (before === undefined || after === undefined || before.state === after.state) return;
    if (after.incarnation > before.incarnation || isTakenOver(before, after)) return;
    const isWorse = severity[after.state] > severity[before.state];
    if (isWorse) return;
    this.report(
      `${after.name} turned from ${before.state} to ${after.state} at incarnation ${after.incarnation}`,
      observer,
    );
  }
}

/**
 * True if a node at another address has taken over the name. The earlier state does not matter, because a member can
 * leave and be replaced between two checks.
 */
function isTakenOver(before: Seen, after: Seen): boolean {
  return !isSameEndpoint(before.descriptor, after.descriptor);
}

export const transitions: CheckerFactory = { name: "transitions", create: (_, report) => new Transitions(report) };
