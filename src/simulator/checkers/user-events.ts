import { isSameEndpoint } from "../../base/address.ts";
import type { SerfEvent } from "../../serf/events/events.ts";
import { namesOthers } from "../settling.ts";
import type { SimulatedNode } from "../simulated-node.ts";
import type { CheckedWorld, Checker, CheckerFactory, Report, SentEvent } from "./checker.ts";

/**
 * Events this close to the end of the buffer are not checked. Nodes can discard them before a push/pull delivers them.
 */
const marginTimes = 112;
/** Each push/pull carries the events of this number of Lamport times, also if the other side did not ask for them. */
const pushedTimes = 512;

interface AcceptedEvent extends SentEvent {
  /** The sender accepted it while it still tried to join. It had to wait or refuse. */
  readonly isHasty: boolean;
  /** The nodes that must get it although its sender has shut down. */
  witnesses: readonly SimulatedNode[];
}

/**
 * Checks that a node reports a user event at most once, and only if it was sent. At the end, every node that has been
 * in the cluster since an event was accepted must have reported it, if its sender is running. Gossip can lose an event,
 * and a push/pull then delivers it. If the sender shut down at once on a sound network, the members it knew must have it.
 *
 * Delivery is not checked in these cases:
 * - The event is older than the buffer.
 * - The sender crashed before it sent the event to another node.
 * - The node restored its clocks from a snapshot. It ignores events with a lower time as old.
 * - The sender's Lamport clock was far behind that of the node at its join, after a partition or a restart without seeds.
 * - The node does not replay events, and a clock has drifted. It can then take a new event for old.
 */
class UserEvents implements Checker {
  readonly name = "user-events";
  private readonly world: CheckedWorld;
  private readonly report: Report;
  private readonly sent = new Map<string, SentEvent>();
  private readonly accepted: AcceptedEvent[] = [];
  /** The Lamport time of each event, as reported by its sender. */
  private readonly times = new Map<string, number>();
  private readonly reportedBy = new Map<SimulatedNode, Set<string>>();

  constructor(world: CheckedWorld, report: Report) {
    this.world = world;
    this.report = report;
  }

  eventSent(event: SentEvent): void {
    this.sent.set(event.name, event);
  }

  eventAccepted(event: SentEvent): void {
    const { formerSnapshot, hasSeeds, name, serf, startedMs } = event.sender;
    const rejoins = startedMs === this.world.nowMs && namesOthers(formerSnapshot, name);
    const isHasty = (hasSeeds || rejoins) && !serf.joining.hasJoined;
    this.accepted.push({ ...event, atMs: this.world.nowMs, isHasty, witnesses: [] });
  }

  nodeEnded(sender: SimulatedNode): void {
    const { isNetworkFair, nowMs, running } = this.world;
    const { memberlist, state } = sender.serf;
    if (state !== "shutdown" || !isNetworkFair || memberlist.options.dissemination !== "eager") return;
    const reached = running.filter(
      ({ host }) =>
        memberlist.members().some((member) => isSameEndpoint(member, host)) &&
        !this.world.rejectedFrom(host.address).has(sender.host.address),
    );
    for (const event of this.accepted)
      if (event.sender === sender && event.atMs === nowMs)
        event.witnesses = reached.filter(({ joinedEventTime }) => joinedEventTime <= (this.times.get(event.name) ?? 0));
  }

  told(node: SimulatedNode, event: SerfEvent): void {
    if (event.kind !== "user") return;
    const reported = this.reportedBy.get(node) ?? new Set();
    this.reportedBy.set(node, reported);
    if (reported.has(event.name)) this.report(`received the event ${event.name} twice`, node);
    reported.add(event.name);
    if (this.sent.get(event.name)?.sender === node) this.times.set(event.name, event.lamportTime);
    if (!this.sent.has(event.name)) this.report(`received the event ${event.name}, which was never sent`, node);
  }

  unsettled(): string | undefined {
    const { running } = this.world;
    const rememberedTimes = running[0]?.serf.options.eventBufferLength ?? 0;
    const newest = Math.max(0, ...running.map(({ serfInside }) => serfInside.events.clock.time));
    const hasDrifted = this.world.lives.some(({ host }) => host.clock.hasDrifted);
    for (const event of this.accepted) {
      const time = this.times.get(event.name) ?? newest;
      if (time < newest - rememberedTimes + marginTimes) continue;
      const isSpread = event.isHasty || time >= newest - pushedTimes + marginTimes;
      const mustHave = ({ formerSnapshot, isUp, joinedEventTime, joinedMs = Infinity, replays }: SimulatedNode) =>
        isUp &&
        joinedMs < event.atMs &&
        !formerSnapshot?.length &&
        (isSpread || time >= joinedEventTime) &&
        (replays || !hasDrifted);
      const receivers = event.sender.isUp ? running : event.witnesses;
      const node = receivers.find((one) => !this.reportedBy.get(one)?.has(event.name) && mustHave(one));
      if (node !== undefined) return `${node.name} did not receive the event ${event.name} of ${event.sender.name}`;
    }
    return undefined;
  }
}

export const userEvents: CheckerFactory = {
  name: "user-events",
  create: (world, report) => new UserEvents(world, report),
};
