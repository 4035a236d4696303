import type { Host, Timer } from "../../base/host.ts";
import { mark } from "../../base/marks.ts";
import type { Memberlist } from "../../memberlist/memberlist.ts";
import type { PeerKinds } from "../acks.ts";
import type { Broadcasts } from "../broadcasts.ts";
import type { LamportClock } from "../lamport-clock.ts";
import { encodeSerfMessage, type UserEventMessage } from "../messages.ts";
import type { EventSource } from "./received-events.ts";

/**
 * The limit on Lamport times that a peer may lack when this node sends an event. HashiCorp Serf refuses events that are
 * 512 times behind its clock. The difference of 64 is for events of other members.
 */
const timesMissingMax = 448;
/** A push/pull begins when a peer may lack this number of times. Two of them fit into the limit above. */
const timesPerSync = 192;
/** The period in which events are counted. Gossip needs up to 300 ms to repair a loss. */
const countMs = 400;
/**
 * With this number of own events in that period, a burst begins: HashiCorp agents may refuse an event before gossip has
 * repaired its loss.
 */
const burstEvents = 256;
/** With fewer events of others in that period, the regular push/pulls come soon enough. */
const flowEvents = 16;
/** The last events of a burst are exchanged after this pause. */
const quietMs = 60;
/** The time between two looks for push/pulls that are due. It is short, because a burst waits for them. */
const tickMs = 20;
/** The limit on push/pulls at the same time during a burst. HashiCorp agents accept 128. */
const atOnceMax = 16;
/** The time between two push/pulls for the events of others. Each carries the whole member list. */
const pauseMs = 500;
/** A peer that does not answer within this time may have been stopped. The burst continues without it. */
const patienceMs = 2_000;
/** After a failed push/pull, no burst waits for the peer during this time. */
const ignoredMs = 15_000;

interface Peer {
  /** The peer and this node have exchanged their events from before this Lamport time. */
  syncedBefore: number;
  /** A push/pull with the peer is running. After `awaitedUntilMs`, no burst waits for it. */
  isBusy: boolean;
  awaitedUntilMs: number;
  ignoredUntilMs: number;
}

const newPeer: Peer = { syncedBefore: 0, isBusy: false, awaitedUntilMs: 0, ignoredUntilMs: 0 };

export interface HashicorpPeerSyncDeps {
  readonly events: { readonly clock: LamportClock };
  readonly peerKinds: PeerKinds;
  readonly broadcasts: Broadcasts;
  memberlist(): {
    readonly options: { readonly nodeName: string };
    members(): readonly { readonly name: string }[];
    exchangeState: Memberlist["exchangeState"];
  };
}

/**
 * Exchanges user events with HashiCorp agents in time. HashiCorp Serf remembers the events of 512 Lamport times, and
 * refuses older ones.
 *
 * - While this node sends a burst, it begins push/pulls with all HashiCorp agents. Its next event waits while one of them
 *   lacks too many.
 * - While other members send many events, each serf-ts node begins push/pulls with its share of the HashiCorp agents. An
 *   event that began at one of these may have reached no serf-ts node.
 */
export class HashicorpPeerSync {
  private readonly deps: HashicorpPeerSyncDeps;
  private readonly host: Host;
  /** The HashiCorp agents that this node takes care of, by name. */
  private peers = new Map<string, Peer>();
  /** Runs while there are many events. */
  private timer: Timer | undefined;
  private isStopped = false;
  /** This node sends a burst. Meanwhile the events of other members do not count. */
  private isSending = false;
  /** The events of the current period, which began at `sinceMs` and the Lamport time `sinceTime`. */
  private count = { sinceMs: Number.NEGATIVE_INFINITY, sinceTime: 0, sent: 0, received: 0 };
  /** The Lamport time at which the many events began. Earlier ones need no push/pull. */
  private since = 0;
  private lastEvent = { atMs: 0, time: 0 };
  private lastSyncMs = Number.NEGATIVE_INFINITY;

  constructor(deps: HashicorpPeerSyncDeps, host: Host) {
    this.deps = deps;
    this.host = host;
  }

  /** False while this node's next event has to wait for a push/pull. */
  get isReady(): boolean {
    if (!this.isSending) return true;
    const nowMs = this.host.clock.monotonicMs();
    const { time } = this.deps.events.clock;
    for (const peer of this.peers.values())
      if (this.missing(peer, time) >= timesMissingMax && isAwaited(peer, nowMs)) return false;
    return true;
  }

  /** This node sent an event. */
  recordSent(): void {
    this.recordEvent();
    this.count.sent += 1;
    if (this.isSending || this.count.sent < burstEvents) return;
    this.isSending = true;
    this.begin();
  }

  /**
   * An event of another member was new here. If a push/pull brought it, it is passed on: no other node may have asked
   * that HashiCorp agent.
   */
  recordReceived(event: UserEventMessage, source: EventSource): void {
    if (source === "push-pull") {
      this.passOn(event);
      return;
    }
    if (this.isSending) return;
    this.recordEvent();
    this.count.received += 1;
    if (this.count.received >= flowEvents && this.timer === undefined) this.begin();
  }

  stop(): void {
    this.isStopped = true;
    this.isSending = false;
    this.timer?.cancel();
  }

  private recordEvent(): void {
    const nowMs = this.host.clock.monotonicMs();
    const { time } = this.deps.events.clock;
    if (nowMs - this.count.sinceMs > countMs) this.count = { sinceMs: nowMs, sinceTime: time, sent: 0, received: 0 };
    this.lastEvent = { atMs: nowMs, time };
  }

  private passOn(event: UserEventMessage): void {
    const { broadcasts } = this.deps;
    if (this.busyCount() > 0) broadcasts.passOn(broadcasts.events, encodeSerfMessage(event));
  }

  private begin(): void {
    if (this.timer === undefined) this.since = this.count.sinceTime;
    this.timer?.cancel();
    this.proceed();
  }

  /** Begins the push/pulls that are due, until all is exchanged after the last event. */
  private proceed(): void {
    this.timer = undefined;
    if (this.isStopped) return;
    const nowMs = this.host.clock.monotonicMs();
    const isQuiet = nowMs - this.lastEvent.atMs >= quietMs;
    this.peers = new Map(this.findPeers().map((name) => [name, this.peers.get(name) ?? { ...newPeer }]));
    let isDone = isQuiet;
    const furthestBehindFirst = [...this.peers].sort(([, a], [, b]) => a.syncedBefore - b.syncedBefore);
    for (const [name, peer] of furthestBehindFirst) {
      if (!isAwaited(peer, nowMs)) continue;
      const missing = this.missing(peer, this.lastEvent.time);
      if (missing > 0) isDone = false;
      const isDue = missing >= timesPerSync || (isQuiet && missing > 0);
      if (isDue && !peer.isBusy && this.maySync(nowMs)) this.sync(name, peer, nowMs);
    }
    if (isDone) this.isSending = false;
    else this.timer = this.host.timers.after(tickMs, () => this.proceed());
  }

  private maySync(nowMs: number): boolean {
    if (!this.isSending) return nowMs - this.lastSyncMs >= pauseMs;
    return this.busyCount() < atOnceMax;
  }

  private busyCount(): number {
    return [...this.peers.values()].filter(({ isBusy }) => isBusy).length;
  }

  private sync(name: string, peer: Peer, nowMs: number): void {
    const { time } = this.deps.events.clock;
    peer.isBusy = true;
    peer.awaitedUntilMs = nowMs + patienceMs;
    this.lastSyncMs = nowMs;
    const finish = (succeeded: boolean): void => {
      peer.isBusy = false;
      if (succeeded) peer.syncedBefore = time;
      else peer.ignoredUntilMs = this.host.clock.monotonicMs() + ignoredMs;
    };
    const hasBegun = this.deps.memberlist().exchangeState((one) => one === name, finish);
    mark("a node brings events to a HashiCorp agent");
    if (hasBegun) this.host.metrics.increment("serf.events.visits");
    else finish(false);
  }

  /** The number of Lamport times before `time` whose events the peer may lack. */
  private missing({ syncedBefore }: Peer, time: number): number {
    return time - Math.max(syncedBefore, this.since);
  }

  /** All HashiCorp agents, or the share of this node: every serf-ts node divides the sorted names in the same way. */
  private findPeers(): readonly string[] {
    const { peerKinds, memberlist } = this.deps;
    const list = memberlist();
    const self = list.options.nodeName;
    const names = list
      .members()
      .map(({ name }) => name)
      .sort();
    const peers = names.filter((name) => peerKinds.isHashicorp(name));
    if (this.isSending) return peers;
    const helpers = names.filter((name) => name === self || peerKinds.supportsPull(name));
    return peers.filter((_, index) => helpers[index % helpers.length] === self);
  }
}

function isAwaited(peer: Peer, nowMs: number): boolean {
  return nowMs >= peer.ignoredUntilMs && (!peer.isBusy || nowMs < peer.awaitedUntilMs);
}
