import { type ClusterEvent, isMemberEvent } from "../shared/cluster-event.ts";
import { type InstanceList, type ListChanges, withList } from "../shared/instance-list.ts";
import type { Member } from "../shared/member.ts";

/** The members that the page knows. */
export class ClusterView {
  private readonly byName = new Map<string, Member>();
  private instanceLists = new Map<string, InstanceList>();
  private list: readonly Member[] | undefined;

  /** Returns the same array object until a member changes. */
  get members(): readonly Member[] {
    this.list ??= [...this.byName.keys()].map((name) => this.get(name)!);
    return this.list;
  }

  get(name: string): Member | undefined {
    const member = this.byName.get(name);
    return member && withList(member, this.instanceLists.get(name));
  }

  applyLists({ changed, unchanged }: ListChanges): void {
    const lists = [...unchanged.flatMap((name) => this.instanceLists.get(name) ?? []), ...changed];
    this.instanceLists = new Map(lists.map((list) => [list.name, list]));
    this.list = undefined;
  }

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
