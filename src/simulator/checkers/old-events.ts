import type { SerfEvent } from "../../serf/events/events.ts";
import type { SimulatedNode } from "../simulated-node.ts";
import type { CheckedWorld, Checker, CheckerFactory, Report } from "./checker.ts";
import { Drift } from "./drift.ts";

/**
 * Checks that a node without replay reports no user event that had spread before it started.
 *
 * Nodes know the age of an event only by their own clocks, and without its time on the way. So the check allows for the
 * time limit of a stream and for the error of drifting clocks, and leaves out nodes that were paused.
 */
class OldEvents implements Checker {
  readonly name = "old-events";
  private readonly world: CheckedWorld;
  private readonly report: Report;
  private readonly drift: Drift;
  /** By the name of an event: when a node last reported it, and the drift of all clocks until then. */
  private readonly reported = new Map<string, { readonly atMs: number; readonly driftMs: number }>();

  constructor(world: CheckedWorld, report: Report) {
    this.world = world;
    this.report = report;
    this.drift = new Drift(world);
  }

  told(node: SimulatedNode, event: SerfEvent): void {
    if (event.kind !== "user" || node.replays) return;
    const now = { atMs: this.world.nowMs, driftMs: this.drift.totalMs };
    const last = this.reported.get(event.name) ?? now;
    this.reported.set(event.name, now);
    const earlierMs = node.startedMs - last.atMs;
    const errorMs = node.serf.memberlist.options.streamTimeoutMs + now.driftMs - last.driftMs;
    if (earlierMs <= errorMs || node.host.resumedMs > node.startedMs) return;
    this.report(`received the event ${event.name} from ${Math.round(earlierMs / 1000)} s before its start`, node);
  }
}

export const oldEvents: CheckerFactory = {
  name: "old-events",
  create: (world, report) => new OldEvents(world, report),
};
