import type { SimulatedNode } from "../simulated-node.ts";
import { readClocks } from "./snapshots.ts";

/** The Lamport times of the user events that nodes have reported. */
export class EventTimes {
  /** By the name of an event, as last reported. A kept event gets a new time when it is sent. */
  private readonly times = new Map<string, number>();
  /** Each rise of the highest time. */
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

  /** A kept event leaves before any node reports it under its new time. */
  recordUsed(time: number, atMs: number): void {
    if (time > this.newest) this.rises.push({ atMs, time });
  }

  of(name: string): number {
    return this.times.get(name) ?? this.newest;
  }

  /** The highest time of all events until then. */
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

  /** The time in the snapshot with which the node started. */
  restoredAt(node: SimulatedNode): number {
    return this.restored.get(node) ?? 0;
  }

  /** The highest time that the node has restored or reported. */
  knownAt(node: SimulatedNode): number {
    return this.highest.get(node) ?? this.restoredAt(node);
  }
}
