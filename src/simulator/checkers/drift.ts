import type { SimulatedNode } from "../simulated-node.ts";
import type { CheckedWorld } from "./checker.ts";

/** Knows how wrong the age of an event can be, which each node on its way measures with its own clock. */
export class Drift {
  private readonly world: CheckedWorld;
  private readonly atStart = new Map<SimulatedNode, number>();

  constructor(world: CheckedWorld) {
    this.world = world;
  }

  /** The time that all clocks together have gained or lost so far. */
  get totalMs(): number {
    return this.world.lives.reduce((sum, { host }) => sum + host.clock.driftedMs, 0);
  }

  nodeStarted(node: SimulatedNode): void {
    this.atStart.set(node, this.totalMs);
  }

  /** The part of `totalMs` since the start of a node. */
  sinceStartMs(node: SimulatedNode): number {
    return this.totalMs - (this.atStart.get(node) ?? 0);
  }
}
