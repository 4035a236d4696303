import { heldEventsMs } from "../../base/cluster/join-state.ts";
import type { SerfEvent } from "../../serf/events/events.ts";
import type { SimulatedNode } from "../simulated-node.ts";
import type { CheckedWorld, Checker, CheckerFactory, Report } from "./checker.ts";
import { countDelivery, type Deliveries } from "./deliveries.ts";
import { Drift } from "./drift.ts";

/** A node holds back gossiped events until its first push/pull, and then reports them within this time. */
const earlyGossipMs = 100;

/**
 * Checks that a node without replay reports no user event that had spread before it started. A short restart
 * with a snapshot does not count as a start, because the node then gets the events that it has missed.
 *
 * Nodes measure the age of an event with their own clocks, and the age omits the time in transit. So the check
 * tolerates events from up to one stream timeout before the start.
 */
class OldEvents implements Checker {
  readonly name = "old-events";
  private readonly world: CheckedWorld;
  private readonly report: Report;
  private readonly drift: Drift;
  /** Counts the old events that a node reported for an allowed reason. `required` stays 0. */
  private readonly counts: Deliveries = { required: 0, excused: {} };
  private readonly reporters = new Map<string, Set<SimulatedNode>>();
  private readonly exchangedMs = new Map<SimulatedNode, number>();
  /** For a node after a short restart: the start of its first process. */
  private readonly firstStartMs = new Map<SimulatedNode, number>();
  /** By the name of an event: when a node last reported it, and the drift of all clocks until then. */
  private readonly reported = new Map<string, { readonly atMs: number; readonly driftMs: number }>();

  constructor(world: CheckedWorld, report: Report) {
    this.world = world;
    this.report = report;
    this.drift = new Drift(world);
  }

  nodeStarted(node: SimulatedNode, former: SimulatedNode | undefined): void {
    if (former?.endedMs === undefined || node.formerSnapshot === undefined) return;
    if (node.startedMs - former.endedMs < heldEventsMs)
      this.firstStartMs.set(node, this.firstStartMs.get(former) ?? former.startedMs);
  }

  turned(node: SimulatedNode): void {
    if (node.hasExchanged && !this.exchangedMs.has(node)) this.exchangedMs.set(node, this.world.nowMs);
  }

  told(node: SimulatedNode, event: SerfEvent): void {
    if (event.kind !== "user" || node.replays) return;
    const reporters = this.reporters.get(event.name) ?? new Set();
    this.reporters.set(event.name, reporters.add(node));
    // Before its first push/pull, a node reports only its own events. Such a report does not mean that they spread.
    if (!node.hasExchanged) return;
    const now = { atMs: this.world.nowMs, driftMs: this.drift.totalMs };
    const last = this.reported.get(event.name) ?? now;
    this.reported.set(event.name, now);
    const earlierMs = (this.firstStartMs.get(node) ?? node.startedMs) - last.atMs;
    if (earlierMs <= node.serf.memberlist.options.streamTimeoutMs) return;
    const excuse = this.findExcuse(node, event.name, last.atMs, earlierMs - (now.driftMs - last.driftMs));
    if (excuse !== undefined) countDelivery(this.counts, excuse, false);
    else this.report(`received the event ${event.name} from ${Math.round(earlierMs / 1000)} s before its start`, node);
  }

  deliveries(): Deliveries {
    return structuredClone(this.counts);
  }

  /**
   * Returns the reason why the node may report this old event, or undefined if there is none. `certainMs` is how long
   * before the node's start the event had spread, minus the drift of all clocks after the spread.
   */
  private findExcuse(node: SimulatedNode, name: string, spreadMs: number, certainMs: number): string | undefined {
    const { lives, nowMs } = this.world;
    const reporters = this.reporters.get(name)!;
    if (certainMs <= node.serf.memberlist.options.streamTimeoutMs) return "within the clocks' error of the start";
    // An event looks too young if its push/pull waited for a paused process, because its age omits that wait. Such a
    // push/pull ends soon after the pause.
    const lateMs = node.serf.memberlist.options.streamTimeoutMs + node.serf.options.eventOrderWaitMs;
    if (node.host.clock.monotonicMs() - node.host.resumedMs <= lateMs) return "just after a pause of the node";
    // Gossip carries no age. So the node cannot tell that an event is old if the peer of its first push/pull lacked it.
    const isLacking = (other: SimulatedNode) => other.isUp && other.startedMs < spreadMs && !reporters.has(other);
    const sinceExchangeMs = nowMs - (this.exchangedMs.get(node) ?? nowMs);
    const mayBeGossip = node.host.process.cause !== "stream" || sinceExchangeMs < earlyGossipMs;
    if (mayBeGossip && lives.some(isLacking)) return "gossip that had not reached all members";
    // Without an age, the event looks like one that was sent behind a partition after the node's start.
    if (node.agelessEvents.has(name) && lives.some(isLacking))
      return "without an age, and it had not reached all members";
    // If another node also started after the event, the first push/pull may have been with that node. That node's
    // Lamport clock did not show which events are old.
    const hasCompany = lives.some((other) => other !== node && other.startedMs > spreadMs);
    return hasCompany && lives.some(({ omitsAges }) => omitsAges)
      ? "without an age, and another node started too"
      : undefined;
  }
}

export const oldEvents: CheckerFactory = {
  name: "old-events",
  create: (world, report) => new OldEvents(world, report),
};
