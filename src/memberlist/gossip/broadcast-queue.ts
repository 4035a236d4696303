import { retransmitLimit } from "../scaling.ts";
import { BroadcastTier } from "./broadcast-tier.ts";

/**
 * Where a broadcast began. "here": at this node, so no other node has it yet. "elsewhere": another node sent it.
 * "everywhere": each node creates the same update at about the same time, as when a suspicion times out.
 */
export type BroadcastOrigin = "here" | "elsewhere" | "everywhere";

/** A message that gossip brings to all members. */
export interface Broadcast {
  readonly message: Uint8Array;
  /** A newer broadcast with the same key replaces this one, because only the newest message about a member matters. */
  readonly key?: string;
  /** Where the broadcast began. The default is "here", which means at this node. */
  readonly origin?: BroadcastOrigin;
  /**
   * Marks a message of the layer above as an update about a member. Under load, gossip may delay such updates.
   * @internal
   */
  readonly isAboutMember?: boolean;
  /** The broadcast was sent often enough, replaced or dropped. Called once; it may queue broadcasts. */
  finished?(): void;
}

/** The options of a `BroadcastQueue`. */
export interface BroadcastQueueOptions {
  /** Returns the size of the cluster. In a larger cluster, broadcasts are sent more often: see `retransmitLimit`. */
  nodeCount(): number;
  readonly retransmitMult: number;
  /** If the queue holds more broadcasts than this, it drops the broadcasts that were sent most often. */
  readonly lengthMax: number;
}

/**
 * Called with each queued broadcast. Returns how many times the listener itself will send the broadcast, bypassing the
 * queue. These transmissions count towards the retransmit limit, but `take` still returns the broadcast at least once.
 */
export type QueuedListener = (broadcast: Broadcast) => number;

interface Entry {
  readonly broadcast: Broadcast;
  readonly bytes: number;
  /** Larger is newer. */
  readonly id: number;
  transmits: number;
}

/**
 * The pending broadcasts. As in HashiCorp's memberlist, each is sent a limited number of times. `take` prefers the
 * broadcasts sent least often. Among these, it prefers the longest that still fits the packet, and then the newest.
 *
 * There is one sorted tier for each number of transmissions, and a binary search finds an entry.
 */
export class BroadcastQueue {
  private readonly options: BroadcastQueueOptions;
  /**
   * `tiers[n]` holds the entries that were sent n times. Each tier is sorted by length and then id, so that the best
   * choice is the rightmost entry that fits.
   */
  private readonly tiers: BroadcastTier<Entry>[] = [];
  private readonly byKey = new Map<string, Entry>();
  private count = 0;
  private lastId = 0;
  private drops = 0;
  private queued: QueuedListener = () => 0;

  constructor(options: BroadcastQueueOptions) {
    this.options = options;
  }

  get length(): number {
    return this.count;
  }

  /** The number of broadcasts that were dropped because the queue was full. */
  get droppedCount(): number {
    return this.drops;
  }

  /** Sets the only listener. It is called before the broadcast can be taken, and must not queue another one. */
  whenQueued(listener: QueuedListener): void {
    this.queued = listener;
  }

  /** Adds a broadcast, and removes an older one with the same key. */
  queue(broadcast: Broadcast): void {
    const { key } = broadcast;
    const replaced = key === undefined ? undefined : this.byKey.get(key);
    if (replaced !== undefined) this.remove(replaced);
    const dropped = this.count < this.options.lengthMax ? [] : this.removeMostSent(this.options.lengthMax - 1);
    this.lastId += 1;
    const transmits = Math.min(this.queued(broadcast), this.limit - 1);
    const entry = { broadcast, bytes: broadcast.message.length, id: this.lastId, transmits };
    this.insert(entry);
    if (key !== undefined) this.byKey.set(key, entry);
    this.count += 1;
    replaced?.broadcast.finished?.();
    finishAll(dropped);
  }

  /**
   * Returns messages for one packet, and counts them as sent. They total at most `bytesMax`, counting `overheadBytes`
   * extra for each. The caller must not change their bytes.
   */
  take(overheadBytes: number, bytesMax: number): Uint8Array[] {
    const messages: Uint8Array[] = [];
    if (this.count === 0) return messages;
    const { limit } = this;
    const taken: Entry[] = [];
    let bytesLeft = bytesMax - overheadBytes;
    for (const tier of this.tiers) {
      while (bytesLeft > 0) {
        const entry = tier.takeLastUpTo(bytesLeft, Number.POSITIVE_INFINITY);
        if (entry === undefined) break;
        taken.push(entry);
        messages.push(entry.broadcast.message);
        bytesLeft -= entry.bytes + overheadBytes;
      }
    }
    this.count -= taken.length;
    // Put the taken entries back only after the loop, which would otherwise take them again from the next tier.
    finishAll(this.returnTaken(taken, limit));
    return messages;
  }

  /** Drops the broadcasts sent most often until at most `lengthMax` remain. */
  prune(lengthMax: number): void {
    finishAll(this.removeMostSent(lengthMax));
  }

  /** Drops all broadcasts, and calls their `finished` callbacks. */
  clear(): void {
    const entries = this.tiers.flatMap((tier) => tier.list());
    this.tiers.length = 0;
    this.byKey.clear();
    this.count = 0;
    finishAll(entries);
  }

  /** How often each broadcast is sent. It is at least 1, even before any node is known. */
  private get limit(): number {
    return Math.max(1, retransmitLimit(this.options.retransmitMult, this.options.nodeCount()));
  }

  /** Puts back the entries that must be sent again, and returns the others. */
  private returnTaken(taken: readonly Entry[], limit: number): Entry[] {
    const done: Entry[] = [];
    for (const entry of taken) {
      entry.transmits += 1;
      if (entry.transmits < limit) {
        this.insert(entry);
        this.count += 1;
      } else {
        this.forgetKey(entry);
        done.push(entry);
      }
    }
    return done;
  }

  private removeMostSent(lengthMax: number): Entry[] {
    const removed: Entry[] = [];
    for (let transmits = this.tiers.length - 1; transmits >= 0; transmits--) {
      while (this.count > lengthMax) {
        const worst = this.tiers[transmits]!.takeFirst();
        if (worst === undefined) break;
        this.forgetKey(worst);
        this.count -= 1;
        this.drops += 1;
        removed.push(worst);
      }
    }
    return removed;
  }

  private insert(entry: Entry): void {
    while (this.tiers.length <= entry.transmits) this.tiers.push(new BroadcastTier());
    this.tiers[entry.transmits]!.insert(entry);
  }

  private remove(entry: Entry): void {
    this.tiers[entry.transmits]!.takeLastUpTo(entry.bytes, entry.id);
    this.forgetKey(entry);
    this.count -= 1;
  }

  private forgetKey({ broadcast }: Entry): void {
    if (broadcast.key !== undefined) this.byKey.delete(broadcast.key);
  }
}

/** Call this only when the queue is in a consistent state, because `finished` may queue broadcasts. */
function finishAll(entries: readonly Entry[]): void {
  for (const { broadcast } of entries) broadcast.finished?.();
}
