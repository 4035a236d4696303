import type { SerfEvent } from "../../serf/events/events.ts";
import { namesOthers } from "../settling.ts";
import type { SimulatedNode } from "../simulated-node.ts";
import { Acquaintances, listsAsAlive } from "./acquaintances.ts";
import type { CheckedWorld, Checker, CheckerFactory, MemberChange, Report, SentEvent } from "./checker.ts";
import { countDelivery, type Deliveries } from "./deliveries.ts";
import { Drift } from "./drift.ts";
import { type Delivery, excuseOf } from "./event-excuses.ts";

/**
 * Checks that a node reports a user event at most once, and only if it was sent. At the end, every node that was running
 * when an event was accepted must have reported it, unless `excuseOf` has a reason.
 */
class UserEvents implements Checker {
  readonly name = "user-events";
  private readonly world: CheckedWorld;
  private readonly report: Report;
  private readonly acquaintances: Acquaintances;
  private readonly drift: Drift;
  /** By the name of each event that was sent. */
  private readonly reporters = new Map<string, Set<SimulatedNode>>();
  /** The Lamport time of each event, as last reported. A kept event gets a new one when it is sent. */
  private readonly times = new Map<string, number>();
  private newestTime = 0;
  private readonly timesAtFirstExchange = new Map<SimulatedNode, number>();
  private readonly all: Delivery[] = [];
  /** Those that had not arrived at the last look. */
  private missing: Delivery[] = [];
  /** Those whose sender shut down in an orderly way, right after it had sent them directly. */
  private readonly flushed = new Set<Delivery>();

  constructor(world: CheckedWorld, report: Report) {
    this.world = world;
    this.report = report;
    this.acquaintances = new Acquaintances(world);
    this.drift = new Drift(world);
  }

  nodeStarted(node: SimulatedNode): void {
    this.acquaintances.nodeStarted(node);
    this.drift.nodeStarted(node);
  }

  memberChanged(change: MemberChange): void {
    this.acquaintances.memberChanged(change);
  }

  /** A kept event is for the members of the cluster that its sender has joined. */
  turned(node: SimulatedNode): void {
    if (!node.hasExchanged || this.timesAtFirstExchange.has(node)) return;
    this.timesAtFirstExchange.set(node, this.newestTime);
    for (const delivery of this.missing)
      if (delivery.event.sender === node && delivery.event.isKept)
        delivery.isToMember ||= this.acquaintances.areConnected(node, delivery.receiver);
  }

  eventSent({ name }: SentEvent): void {
    this.reporters.set(name, new Set());
  }

  eventAccepted({ name, sender }: SentEvent): void {
    const { isNetworkFair, nowMs, running } = this.world;
    const isKept = !sender.hasExchanged && (sender.hasSeeds || namesOthers(sender.formerSnapshot, sender.name));
    const event = { name, sender, atMs: nowMs, isKept };
    const sendsToAll = !isKept && isNetworkFair && sender.serf.memberlist.options.dissemination === "eager";
    for (const receiver of running) {
      if (receiver === sender) continue;
      const isRejected = this.world.rejectedFrom(receiver.host.address).has(sender.host.address);
      const isDirect = sendsToAll && !isRejected && listsAsAlive(sender, receiver);
      const delivery = { event, receiver, isDirect, isToMember: this.acquaintances.areConnected(sender, receiver) };
      this.all.push(delivery);
      this.missing.push(delivery);
    }
  }

  nodeEnded(node: SimulatedNode): void {
    if (node.serf.state !== "shutdown") return;
    for (const delivery of this.missing) {
      const { event, isDirect } = delivery;
      if (isDirect && event.sender === node && event.atMs === this.world.nowMs) this.flushed.add(delivery);
    }
  }

  told(node: SimulatedNode, event: SerfEvent): void {
    if (event.kind !== "user") return;
    const { lamportTime, name } = event;
    const reporters = this.reporters.get(name);
    if (reporters === undefined) this.report(`received the event ${name}, which was never sent`, node);
    else if (reporters.has(node)) this.report(`received the event ${name} twice`, node);
    reporters?.add(node);
    this.times.set(name, lamportTime);
    this.newestTime = Math.max(this.newestTime, lamportTime);
  }

  unsettled(): string | undefined {
    this.missing = this.missing.filter((delivery) => delivery.receiver.isUp && !this.hasArrived(delivery));
    const excuse = this.excuses();
    const lost = this.missing.find((delivery) => excuse(delivery) === undefined);
    return lost && `${lost.receiver.name} did not receive the event ${lost.event.name} of ${lost.event.sender.name}`;
  }

  deliveries(): Deliveries {
    const counts = { required: 0, excused: {} };
    const excuse = this.excuses();
    for (const delivery of this.all) countDelivery(counts, excuse(delivery), this.hasArrived(delivery));
    return counts;
  }

  private hasArrived({ event, receiver }: Delivery): boolean {
    return this.reporters.get(event.name)?.has(receiver) === true;
  }

  /** Returns a function that finds the excuse of a delivery at this moment. */
  private excuses(): (delivery: Delivery) => string | undefined {
    const { lives } = this.world;
    const running = lives.filter(({ isUp }) => isUp);
    const areAgesOmitted = lives.some(({ omitsAges }) => omitsAges);
    const driftsMs = new Map(running.map((node) => [node, this.drift.sinceStartMs(node)]));
    return (delivery) => {
      const { event, receiver } = delivery;
      const reporters = this.reporters.get(event.name);
      return excuseOf(delivery, {
        time: this.times.get(event.name) ?? this.newestTime,
        newestTime: this.newestTime,
        timeAtFirstExchange: this.timesAtFirstExchange.get(receiver) ?? 0,
        hasSurvived: event.sender.isUp || this.flushed.has(delivery) || running.some((node) => reporters?.has(node)),
        driftMs: driftsMs.get(receiver) ?? 0,
        areAgesOmitted,
      });
    };
  }
}

export const userEvents: CheckerFactory = {
  name: "user-events",
  create: (world, report) => new UserEvents(world, report),
};
