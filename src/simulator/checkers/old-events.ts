import type { SerfEvent } from "../../serf/events/events.ts";
import type { SimulatedNode } from "../simulated-node.ts";
import type { CheckedWorld, Checker, CheckerFactory, Report } from "./checker.ts";

/**
 * Checks that a node without replay reports no user event that had spread before it started.
 *
 * Nodes know the age of an event only by their own clocks, and without its time on the way. So the check allows for the
 * time limit of a stream, and leaves out nodes that were paused, and clusters with a drifting clock.
 */
class OldEvents implements Checker {
  readonly name = "old-events";
  private readonly world: CheckedWorld;
  private readonly report: Report;
  /** By the name of an event: when a node last reported it. */
  private readonly reportedMs = new Map<string, number>();

  constructor(world: CheckedWorld, report: Report) {
    this.world = world;
    this.report = report;
  }

  told(node: SimulatedNode, event: SerfEvent): void {
    if (event.kind !== "user" || node.replays) return;
    const { lives, nowMs } = this.world;
    const earlierMs = node.startedMs - (this.reportedMs.get(event.name) ?? nowMs);
    this.reportedMs.set(event.name, nowMs);
    if (earlierMs <= node.serf.memberlist.options.streamTimeoutMs || node.host.resumedMs > node.startedMs) return;
    if (lives.some(({ host }) => host.clock.hasDrifted)) return;
    this.report(`received the event ${event.name} from ${Math.round(earlierMs / 1000)} s before its start`, node);
  }
}

export const oldEvents: CheckerFactory = {
  name: "old-events",
  create: (world, report) => new OldEvents(world, report),
};
