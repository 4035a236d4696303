import { isSameEndpoint } from "../../base/address.ts";
import type { Checker, CheckerFactory, MemberChange, Report } from "./checker.ts";

/**
 * Checks that the incarnation of a member never decreases, because it shows which message is newer. An observer may
 * list a lower incarnation only if the member has a new address. A node's own incarnation never decreases.
 */
class Incarnations implements Checker {
  readonly name = "incarnations";
  private readonly report: Report;

  constructor(report: Report) {
    this.report = report;
  }

  memberChanged({ observer, before, after }: MemberChange): void {
    if (before === undefined || after === undefined || after.incarnation >= before.incarnation) return;
    const isOwn = after.name === observer.name;
    // A new node at another address can take over a free name. Its incarnation then starts over.
    if (!isOwn && !isSameEndpoint(before.descriptor, after.descriptor)) return;
    const whose = isOwn ? "its own incarnation" : `the incarnation of ${after.name}`;
    this.report(`${whose} fell from ${before.incarnation} to ${after.incarnation}`, observer);
  }
}

export const incarnations: CheckerFactory = {
  name: "incarnations",
  create: (_, report) => new Incarnations(report),
};
