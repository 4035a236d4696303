import type { SimulatedNode } from "../simulated-node.ts";
import type { CheckedWorld } from "./checker.ts";

/**
 * Adds up the drift of all clocks. The sum limits the error in the age of an event, because each node that passes the
 * event on measures a part of that age with its own clock.
 */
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

  /** The part of `totalMs` that was added after the node started. */
  sinceStartMs(node: SimulatedNode): number {
    return this.totalMs - (this.atStart.get(node) ?? 0);
  }
}
