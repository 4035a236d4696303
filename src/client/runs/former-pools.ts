/** Remembers which pools members were in during a run, so that a pool that loses one does not pass for a single server. */

import { drainReason, maintenanceOf } from "../../base/services.ts";
import { announcedBy, type ServiceProvider } from "../../services/instances.ts";

export class FormerPools {
  private members: Map<string, ServiceProvider> | undefined;
  /** The targets that went into their script with the pools that they had at the start. */
  private readonly mayMove = new Set<string>();

  get all(): readonly ServiceProvider[] {
    return [...(this.members?.values() ?? [])];
  }

  noteChosen(chosen: readonly ServiceProvider[]): void {
    for (const member of chosen) {
      const first = this.members?.get(member.name);
      if (first === undefined || poolsOf(first) === poolsOf(member)) this.mayMove.add(member.name);
      else this.mayMove.delete(member.name);
    }
  }

  /** A failed check had removed this role before the run began. */
  noteLostRole(member: ServiceProvider, role: string): void {
    const first = this.members?.get(member.name) ?? member;
    this.members?.set(member.name, { ...first, tags: { ...first.tags, role } });
  }

  /** A script may give its member another service or role. The first look after it counts as the new start. */
  note(members: readonly ServiceProvider[], deployed: readonly string[]): void {
    this.members ??= new Map(members.map((member) => [member.name, member]));
    const isDeployed = new Set(deployed);
    for (const member of members) {
      const isCurrent = member.status === "alive" && maintenanceOf(member) !== drainReason;
      if (isCurrent && isDeployed.has(member.name) && this.mayMove.delete(member.name))
        this.members.set(member.name, member);
    }
  }
}

function poolsOf(member: ServiceProvider): string {
  const { tags } = member;
  const services = [...new Set(announcedBy(member).map(({ service }) => service))].sort();
  return JSON.stringify([services, tags["role"] ?? ""]);
}
