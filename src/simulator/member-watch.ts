import type { MemberChange, Seen } from "./checkers/checker.ts";
import type { SimulatedNode } from "./simulated-node.ts";

interface Kept extends Seen {
  /** The number of the check that last found the entry. */
  look: number;
}

/** Detects changes in a node's member table between two checks. */
export class MemberWatch {
  private readonly node: SimulatedNode;
  private readonly changed: (change: MemberChange) => void;
  /** Each member as the last check saw it, by its id in the member table. */
  private readonly kept = new Map<number, Kept>();
  private changeCount = -1;
  private look = 0;

  constructor(node: SimulatedNode, changed: (change: MemberChange) => void) {
    this.node = node;
    this.changed = changed;
  }

  /** Reports all changes. Returns quickly if there are none. */
  check(): void {
    const { table } = this.node.memberlistInside;
    if (table.changeCount === this.changeCount) return;
    this.changeCount = table.changeCount;
    this.look++;
    for (let row = 0; row < table.length; row++) this.checkRow(row);
    if (this.kept.size > table.length) this.dropMissing();
  }

  private checkRow(row: number): void {
    const { table } = this.node.memberlistInside;
    const id = table.idOf(row);
    const before = this.kept.get(id);
    const state = table.stateOf(row);
    const incarnation = table.incarnationOf(row);
    const descriptor = table.descriptorOf(row);
    if (before?.state === state && before.incarnation === incarnation && before.descriptor === descriptor) {
      before.look = this.look;
      return;
    }
    const after = { name: descriptor.name, state, incarnation, descriptor, look: this.look };
    this.kept.set(id, after);
    // `before` can be another member, because the table reuses an id after all nodes have removed its name.
    this.changed({ observer: this.node, before: before?.name === after.name ? before : undefined, after });
  }

  private dropMissing(): void {
    for (const [id, seen] of this.kept) {
      if (seen.look === this.look) continue;
      this.kept.delete(id);
      this.changed({ observer: this.node, before: seen, after: undefined });
    }
  }
}
