import { utf8Decode } from "../../base/bytes.ts";
import type { SerfEvent, UserEvent } from "../../serf/events/events.ts";
import type { SimulatedNode } from "../simulated-node.ts";
import type { Checker, CheckerFactory, Report } from "./checker.ts";

/**
 * Checks that a node continues from its snapshot after a restart, a kill or a power cut:
 * - The node's Lamport clocks are ahead of the clocks in the snapshot.
 * - The snapshot's event clock covers all events that the former process has reported.
 * - The node repeats no event that an earlier process with this snapshot has reported.
 *
 * The reports of a process whose disk had a fault do not count.
 */
class Snapshots implements Checker {
  readonly name = "snapshots";
  private readonly report: Report;
  private readonly reportedBy = new WeakMap<SimulatedNode, UserEvent[]>();
  /** By process: the names of the events that its earlier processes have reported. */
  private readonly reportedBefore = new WeakMap<SimulatedNode, ReadonlySet<string>>();

  constructor(report: Report) {
    this.report = report;
  }

  nodeStarted(node: SimulatedNode, former: SimulatedNode | undefined): void {
    const written = readClocks(node.formerSnapshot);
    if (written === undefined) return;
    const { membership, events, queries } = node.serfInside;
    for (const [what, clock, time] of [
      ["membership", membership.clock.time, written.clock],
      ["events", events.clock.time, written.eventClock],
      ["queries", queries.clock.time, written.queryClock],
    ] as const)
      if (clock <= time)
        this.report(`began with the clock of ${what} at ${clock}, and its snapshot says ${time}`, node);
    if (former === undefined) return;
    const reported = former.hasSoundDisk ? (this.reportedBy.get(former) ?? []) : [];
    const lost = reported.find(({ lamportTime }) => lamportTime > written.eventClock);
    if (lost !== undefined) this.report(`its snapshot lost an event of time ${lost.lamportTime}`, former);
    const names = reported.map(({ name }) => name);
    this.reportedBefore.set(node, new Set([...(this.reportedBefore.get(former) ?? []), ...names]));
  }

  told(node: SimulatedNode, event: SerfEvent): void {
    if (event.kind !== "user") return;
    if (this.reportedBefore.get(node)?.has(event.name))
      this.report(`received the event ${event.name} again after a restart`, node);
    const reported = this.reportedBy.get(node) ?? [];
    this.reportedBy.set(node, reported);
    reported.push(event);
  }
}

/**
 * Returns the latest time of each Lamport clock in the complete lines of a snapshot. It does not use the real parser,
 * because that parser is under test.
 */
export function readClocks(content: Uint8Array | undefined) {
  if (content === undefined) return undefined;
  const clocks = { clock: 0, eventClock: 0, queryClock: 0 };
  const lines = utf8Decode(content).split("\n").slice(0, -1);
  if (lines.at(-1) === "leave") return undefined;
  // Read only the lines after the last "leave", because a node that starts after a leave appends to the same file.
  for (const line of lines.slice(lines.lastIndexOf("leave") + 1)) {
    const [, key, time] = /^(clock|event-clock|query-clock): (\d+)$/.exec(line) ?? [];
    if (key === "clock") clocks.clock = Number(time);
    else if (key === "event-clock") clocks.eventClock = Number(time);
    else if (key === "query-clock") clocks.queryClock = Number(time);
  }
  return clocks;
}

export const snapshots: CheckerFactory = { name: "snapshots", create: (_, report) => new Snapshots(report) };
