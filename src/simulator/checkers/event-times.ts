import type { SimulatedNode } from "../simulated-node.ts";
import { readClocks } from "./snapshots.ts";

/** The Lamport times of the user events that nodes have reported. */
export class EventTimes {
  /** The last reported Lamport time of each event, by name. An event kept until a join gets a new time when sent. */
  private readonly times = new Map<string, number>();
  /** Each increase of the highest Lamport time, with the moment at which it happened. Oldest first. */
  private readonly rises: { readonly atMs: number; readonly time: number }[] = [];
  private readonly restored = new Map<SimulatedNode, number>();
  private readonly highest = new Map<SimulatedNode, number>();

  get newest(): number {
    return this.rises.at(-1)?.time ?? 0;
  }

  nodeStarted(node: SimulatedNode): void {
    this.restored.set(node, readClocks(node.formerSnapshot)?.eventClock ?? 0);
  }

  record(node: SimulatedNode, name: string, time: number, atMs: number): void {
    this.times.set(name, time);
    this.highest.set(node, Math.max(this.knownAt(node), time));
    this.recordUsed(time, atMs);
  }

  /** Records that a Lamport time is in use. An event kept until a join uses its new time before any node reports it. */
  recordUsed(time: number, atMs: number): void {
    if (time > this.newest) this.rises.push({ atMs, time });
  }

  of(name: string): number {
    return this.times.get(name) ?? this.newest;
  }

  /** Returns the highest Lamport time of any event up to the simulated time `ms`. */
  newestUntil(ms: number): number {
    let low = 0;
    let high = this.rises.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.rises[middle]!.atMs <= ms) low = middle + 1;
      else high = middle;
    }
    return this.rises[low - 1]?.time ?? 0;
  }

  /** Returns the event clock in the snapshot with which the node started, or 0 without a snapshot. */
  restoredAt(node: SimulatedNode): number {
    return this.restored.get(node) ?? 0;
  }

  /** Returns the highest Lamport time that the node has read from its snapshot or reported in an event. */
  knownAt(node: SimulatedNode): number {
    return this.highest.get(node) ?? this.restoredAt(node);
  }
}
