import type { MemberFailure } from "../../base/cluster/member-failure.ts";
import { setNewest } from "../../base/limits/oldest.ts";
import type { Deps } from "../deps.ts";
import type { Member } from "../members/member.ts";
import type { Accuser } from "../probe/suspicion.ts";
import { checkHost } from "./host-check.ts";

/** The log keeps the refusals and the failures of at most this many members. It drops the oldest entries. */
const membersMax = 256;
/** A refused connection that is older than this does not count as the cause of a member's failure. */
const refusalAgeMsMax = 60_000;
const causes = { refused: "refused", unclear: "no-answer", answered: "unknown" } as const;

interface Refusal {
  readonly incarnation: number;
  readonly atMs: number;
  readonly confirmers: Map<string, number>;
}

interface Death {
  readonly member: Member;
  readonly report: Omit<MemberFailure, "cause" | "causeMs">;
  found: Pick<MemberFailure, "cause" | "causeMs"> | undefined;
}

/** Remembers the evidence of each member's last failure, for operators. Failure detection does not use this log. */
export class FailureLog {
  private readonly deps: Deps;
  private readonly refusals = new Map<string, Refusal>();
  private readonly deaths = new Map<string, Death>();

  constructor(deps: Deps) {
    this.deps = deps;
  }

  /** Records that the member's host refused a connection, and that the node `confirmer` cannot reach the member. */
  recordRefused(member: Member, confirmer = this.deps.options.nodeName): void {
    const atMs = this.deps.clock.wallMs();
    const refusal = this.refusalOf(member) ?? { incarnation: member.incarnation, atMs, confirmers: new Map() };
    if (!refusal.confirmers.has(confirmer)) refusal.confirmers.set(confirmer, atMs);
    setNewest(this.refusals, member.name, refusal, membersMax);
  }

  /** Records a member's failure. The times in `suspectedBy` are monotonic, and are stored as wall-clock times. */
  recordDead(member: Member, declaredBy: string, suspectedBy: readonly Accuser[] = []): void {
    const { clock } = this.deps;
    const atMs = clock.wallMs();
    const refusal = this.refusalOf(member);
    const offsetMs = atMs - clock.monotonicMs();
    const accusers = suspectedBy.map(({ name, sinceMs }) => ({ name, sinceMs: Math.round(sinceMs + offsetMs) }));
    for (const [name, sinceMs] of refusal?.confirmers ?? [])
      if (!accusers.some((accuser) => accuser.name === name)) accusers.push({ name, sinceMs });
    const found = refusal && { cause: causes.refused, causeMs: refusal.atMs };
    setNewest(this.deaths, member.name, { member, report: { atMs, declaredBy, accusers }, found }, membersMax);
  }

  /**
   * Calls `done` with the member's last failure, if known. Gossip does not carry a failure's cause. So the first call
   * connects to the member to find the cause, unless a refusal was recorded. Connecting takes up to one ping timeout.
   */
  explain(name: string, done: (failure: MemberFailure | undefined) => void): void {
    const death = this.deaths.get(name);
    if (death === undefined) done(undefined);
    else if (death.found !== undefined) done({ ...death.report, ...death.found });
    else
      checkHost(this.deps, death.member, (result) => {
        death.found = { cause: causes[result], causeMs: this.deps.clock.wallMs() };
        done({ ...death.report, ...death.found });
      });
  }

  private refusalOf({ incarnation, name }: Member): Refusal | undefined {
    const refusal = this.refusals.get(name);
    const isCurrent = refusal?.incarnation === incarnation && this.deps.clock.wallMs() - refusal.atMs < refusalAgeMsMax;
    return isCurrent ? refusal : undefined;
  }
}
