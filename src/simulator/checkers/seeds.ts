import type { SimulatedNode } from "../simulated-node.ts";
import type { CheckedWorld, Checker, CheckerFactory, Report } from "./checker.ts";
import { countDelivery, type Deliveries } from "./deliveries.ts";

/** The time for a restarted seed to rejoin: the promised 3 seconds, plus the round trips of a join on a slow link. */
const backWithinMs = 4_000;

/** Checks that a restarted seed is soon back in its cluster, if there is no other fault meanwhile. */
class Seeds implements Checker {
  readonly name = "seeds";
  private readonly world: CheckedWorld;
  private readonly report: Report;
  /** Each restarted seed that has not rejoined yet, with the members that have it as their seed. */
  private readonly awaited = new Map<SimulatedNode, readonly SimulatedNode[]>();
  private readonly counts: Deliveries = { required: 0, excused: {} };

  constructor(world: CheckedWorld, report: Report) {
    this.world = world;
    this.report = report;
  }

  nodeStarted(node: SimulatedNode): void {
    const members = this.world.running.filter(({ hasExchanged, seed }) => hasExchanged && seed === node.endpoint);
    if (members.length > 0) this.awaited.set(node, members);
  }

  turned(): void {
    for (const [seed, members] of this.awaited) {
      const isDisturbed =
        !this.world.isSound || !seed.isUp || members.some((one) => !one.isUp || one.seed !== seed.endpoint);
      const isLate = this.world.nowMs - seed.startedMs > backWithinMs;
      if (!seed.hasExchanged && !isDisturbed && !isLate) continue;
      this.awaited.delete(seed);
      countDelivery(this.counts, isDisturbed ? "restarted during other faults" : undefined, seed.hasExchanged);
      if (!seed.hasExchanged && !isDisturbed)
        this.report(
          `is the seed of ${members[0]!.name}, and still alone ${backWithinMs / 1000} s after its start`,
          seed,
        );
    }
  }

  deliveries(): Deliveries {
    return structuredClone(this.counts);
  }
}

export const seeds: CheckerFactory = { name: "seeds", create: (world, report) => new Seeds(world, report) };
