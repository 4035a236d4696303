import type { MemberlistInside } from "../memberlist/memberlist.ts";
import type { Directory } from "../memberlist/members/directory.ts";
import type { SerfEvent } from "../serf/events/events.ts";
import type { Tags } from "../serf/members/member.ts";
import type { SerfOptions } from "../serf/options.ts";
import { Serf } from "../serf/serf.ts";
import type { SerfInside } from "../serf/stats.ts";
import type { SimulatedHost } from "./simulated-host.ts";
import type { TurnCause } from "./simulated-process.ts";

/**
 * The condition of a node:
 * - "up": it is running, but can be paused.
 * - "leaving": it was asked to leave.
 * - "left": it has left and shut down.
 * - "down": it crashed, or shut down without a leave.
 * - "gone": it stopped by itself, because another node has its name.
 */
export type NodeCondition = "up" | "leaving" | "left" | "down" | "gone";

/** Receives the events of simulated nodes. */
export interface NodeWatcher {
  turned(node: SimulatedNode, cause: TurnCause): void;
  told(node: SimulatedNode, event: SerfEvent): void;
  /** Called when a node stopped by itself, because the other nodes rejected its name. */
  lostName(node: SimulatedNode): void;
}

/** One process that runs Serf on a simulated machine, from its start to its end. A restart creates a new object. */
export class SimulatedNode {
  readonly name: string;
  /** A number that is unique in the simulation, from 0. A restarted node has a new one. */
  readonly id: number;
  readonly host: SimulatedHost;
  readonly serf: Serf;
  readonly serfInside: SerfInside;
  readonly memberlistInside: MemberlistInside;
  readonly startedMs: number;
  /** The time at which the process ended. Undefined while it is running. */
  endedMs: number | undefined;
  condition: NodeCondition = "up";
  tags: Tags;
  /** The time at which the node first exchanged its state with another member. */
  joinedMs: number | undefined;
  /** The node's Lamport time for user events at `joinedMs`. */
  joinedEventTime = 0;
  /** True if the node asks for past user events when it joins. */
  replays = true;
  /** True while the node has a seed: an address to join that the scenario gave it. */
  hasSeeds = false;
  /** The address and port of the node's seed. Undefined if it has none. */
  seed: string | undefined;
  /** True once the node has received another member's state in a push/pull. */
  hasExchanged = false;
  /** True if the node's push/pulls omit the age of each user event, as in HashiCorp Serf. */
  omitsAges = false;
  /** @internal The names of the user events that the node has received in a push/pull without their age. */
  readonly agelessEvents = new Set<string>();
  /** The snapshot file that a previous process left. Undefined if there was none. */
  readonly formerSnapshot: Uint8Array | undefined;
  /** False if the snapshot may be incomplete, because the disk had a fault. */
  hasSoundDisk: boolean;
  /** @internal Stops the node's call client and call server. Called when the node shuts down. */
  stopCalls: (() => void) | undefined;

  constructor(
    { name, id, startedMs }: { readonly name: string; readonly id: number; readonly startedMs: number },
    host: SimulatedHost,
    options: Partial<SerfOptions>,
    directory: Directory,
    watcher: NodeWatcher,
  ) {
    this.name = name;
    this.id = id;
    this.host = host;
    this.startedMs = startedMs;
    this.tags = options.tags ?? {};
    this.hasSoundDisk = !host.disk.isReadOnly && host.disk.capacityBytes === Number.POSITIVE_INFINITY;
    this.formerSnapshot =
      options.snapshotPath === undefined ? undefined : host.disk.read(options.snapshotPath)?.slice();
    this.serf = new Serf({ ...options, nodeName: name }, host, (event) => watcher.told(this, event), directory);
    this.serfInside = this.serf.inspect();
    this.memberlistInside = this.serf.memberlist.inspect();
    this.tapPushPulls();
    this.serf.onShutdown(() => {
      this.stopCalls?.();
      if (this.condition !== "up") return;
      this.end("gone");
      watcher.lostName(this);
    });
    host.process.listener = (cause) => watcher.turned(this, cause);
  }

  /** True if the node is running and not about to leave. */
  get isUp(): boolean {
    return this.condition === "up";
  }

  get endpoint(): string {
    return `${this.host.address}:${this.host.port}`;
  }

  /** Runs `action` in the process, like an RPC command. If the process is paused or busy, `action` waits. */
  command(action: () => void): void {
    this.host.process.take("timer", action);
  }

  /** Sets `condition`. For any condition but "leaving", it also sets `endedMs`. */
  end(condition: Exclude<NodeCondition, "up">): void {
    this.condition = condition;
    if (condition === "leaving") return;
    this.endedMs ??= this.host.clock.monotonicMs();
    // Stop the clock's drift: checkers add up the drift of all clocks, and a stopped node must not add to that sum.
    this.host.clock.drift(1);
  }

  private tapPushPulls(): void {
    const { events } = this.serfInside;
    const merge = events.merge.bind(events);
    const recent = events.recent.bind(events);
    events.merge = (...given) => {
      this.hasExchanged = true;
      for (const { ageMs, name } of given[0].events.flatMap(({ items }) => items))
        if (ageMs === undefined) this.agelessEvents.add(name);
      return merge(...given);
    };
    events.recent = (digest) => {
      const slots = recent(digest);
      if (!this.omitsAges) return slots;
      return slots.map(({ time, items }) => ({ time, items: items.map((item) => ({ ...item, ageMs: undefined })) }));
    };
  }
}
