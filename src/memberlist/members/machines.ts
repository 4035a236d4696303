import type { Delegates } from "../delegates.ts";
import type { Member } from "./member.ts";
import type { MemberTable } from "./member-table.ts";

/**
 * Knows which members fail together: an agent and the programs at its address. Here, each member that is not a program
 * counts as an agent.
 */
export class Machines {
  private readonly table: MemberTable;
  private readonly delegates: Delegates;

  constructor(table: MemberTable, delegates: Delegates) {
    this.table = table;
    this.delegates = delegates;
  }

  isProgram({ meta }: Pick<Member, "meta">): boolean {
    return this.delegates.isProgram?.(meta) === true;
  }

  at(address: string): Record<"agents" | "programs", Member[]> {
    const { table } = this;
    const agents: Member[] = [];
    const programs: Member[] = [];
    for (let row = 0; row < table.length; row++) {
      const one = table.descriptorOf(row);
      if (one.address === address) (this.isProgram(one) ? programs : agents).push(table.view(row));
    }
    return { agents, programs };
  }

  /** Counts the members up to `countMax`, without programs that have ended or would fail with that agent. */
  countWitnesses(agent: Member, countMax: number): number {
    const { table } = this;
    let count = 0;
    for (let row = 0; row < table.length && count < countMax; row++) {
      const one = table.descriptorOf(row);
      if ((table.isLiving(row) && one.address !== agent.address) || !this.isProgram(one)) count += 1;
    }
    return count;
  }
}
