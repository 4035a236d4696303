import { type ClusterEvent, isMemberEvent } from "./cluster-event.ts";
import type { Member } from "./member.ts";

/** The members that the page knows. */
export class ClusterView {
  private readonly byName = new Map<string, Member>();
  private list: readonly Member[] | undefined;

  /** The same array until a member changes. */
  get members(): readonly Member[] {
    this.list ??= [...this.byName.values()];
    return this.list;
  }

  get(name: string): Member | undefined {
    return this.byName.get(name);
  }

  /** Takes over a complete member list. */
  replace(members: readonly Member[]): void {
    this.byName.clear();
    for (const member of members) this.byName.set(member.name, member);
    this.list = undefined;
  }

  apply(event: ClusterEvent): void {
    if (!isMemberEvent(event)) return;
    for (const member of event.members) {
      if (event.kind === "member-reap") this.byName.delete(member.name);
      else this.byName.set(member.name, member);
    }
    this.list = undefined;
  }
}
