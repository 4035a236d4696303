import { type Endpoint, formatEndpoint, isSameEndpoint } from "../../base/address.ts";
import type { Timer } from "../../base/host.ts";
import { mark } from "../../base/marks.ts";
import { encodeMessage } from "../../wire/codecs.ts";
import { pushPullIntervalMs } from "../scaling.ts";
import type { Member } from "./member.ts";
import type { MemberDeps } from "./membership.ts";
import { PresenceChecks } from "./presence-checks.ts";
import { isGone } from "./transitions.ts";

/** Longer than a busy member usually needs to read its packets. Later push/pulls correct the list of others. */
const announceAgainMs = 1_000;
/** The time between two push/pulls of a node that waits for its name, in a cluster of up to 32 members. */
const lookEveryMs = 1_000;
const formerSelvesMax = 8;
/** A node that joins within this time after its start is younger than the node that answers. */
const startingMs = 5_000;

export interface OwnNameDeps extends MemberDeps {
  /** Starts a push/pull with a random member. False if there is none. */
  exchangeState(): boolean;
}

/** Where the entry for this node's name in a push/pull comes from. */
export interface ListingSource {
  /** The node of that entry has sent it. */
  readonly isOwnClaim: boolean;
  /** The sender lists no other member. */
  readonly isLone: boolean;
  /** This node has begun the push/pull. */
  readonly isAnswer: boolean;
}

/**
 * Gets this node its name if the members list that name at another address: after a restart elsewhere, during an
 * overlapping reload, or after `move`.
 *
 * Members send nothing to a node that they do not list, so it asks them by push/pull until one lists it. Each push/pull
 * also repeats its claim. The members accept that once the predecessor has left or failed (`NameClaims`). If the
 * predecessor is certainly gone, this node does not wait for them, and announces that it left.
 */
export class OwnName {
  /** The state of this node in the latest push/pull. Undefined if that did not list it at its address. */
  listedState: Member["state"] | undefined;
  private readonly deps: OwnNameDeps;
  private readonly presence: PresenceChecks;
  /** This node before each of its last moves. */
  private formerSelves: readonly Member[] = [];
  /** What the members list in place of this node. */
  private predecessor: Member | undefined;
  /** When this node met its first member, or moved. */
  private arrivedMs = Number.NEGATIVE_INFINITY;
  private waitsUntilMs = Number.NEGATIVE_INFINITY;
  private lookTimer: Timer | undefined;
  private announceTimer: Timer | undefined;
  private hasExchanged = false;
  private isStopped = false;
  private readonly startedMs: number;

  constructor(deps: OwnNameDeps) {
    this.deps = deps;
    this.startedMs = deps.clock.monotonicMs();
    this.presence = new PresenceChecks(deps, lookEveryMs / 2);
  }

  /** The node that the members list under this node's name, unless it has left. */
  get holder(): Member | undefined {
    return this.predecessor?.state === "left" ? undefined : this.predecessor;
  }

  /** True while another node with this name may be a predecessor that is about to end: see `nameWaitMs`. */
  get isWaiting(): boolean {
    const { clock, options } = this.deps;
    const isBeforeJoin = options.nameTakeover && !this.hasExchanged;
    return clock.monotonicMs() < (isBeforeJoin ? this.startedMs + options.nameWaitMs : this.waitsUntilMs);
  }

  /** Takes the entry for this node's name from a push/pull, before the merge. */
  receiveListing(listed: Member | undefined, { isAnswer, isLone, isOwnClaim }: ListingSource): void {
    const { clock, membership, options } = this.deps;
    this.listedState = listed && isSameEndpoint(listed, membership.self) ? listed.state : undefined;
    if (!options.nameTakeover || membership.hasLeft || this.isStopped) return;
    // Gossip for a former process at this address can bring members before the first push/pull.
    const isAlone = membership.size === 1 || !this.hasExchanged;
    this.hasExchanged = true;
    if (isAlone && this.predecessor === undefined) this.arrivedMs = clock.monotonicMs();
    if (listed === undefined) return;
    if (isSameEndpoint(listed, membership.self)) {
      this.endWait();
      return;
    }
    // No member can vote between two lone nodes. The one that was there first keeps the name.
    const mayYield = !isLone || (isAnswer && clock.monotonicMs() - this.startedMs <= startingMs);
    const isNewcomer =
      mayYield && clock.monotonicMs() - this.arrivedMs <= options.nameWaitMs && (isAlone || !isOwnClaim);
    if (isNewcomer || this.predecessor !== undefined || this.isFormerSelf(listed)) this.waitFor(listed);
    // The merge finds a conflict only with an entry that is alive.
    if (listed.state === "suspect") this.examine(listed, () => undefined);
  }

  /** A node at another address is said to be alive with this node's name. */
  receiveConflict(other: Member): void {
    if (this.deps.options.nameTakeover) this.examine(other, () => this.report(other));
    else this.report(other);
  }

  /** Gives up the claim if a living node has the name. True if so: a leave of this node would then remove that one. */
  withdraw(): boolean {
    if (this.predecessor === undefined || isGone(this.predecessor.state)) return false;
    mark("a node that waits for its name leaves");
    this.stop();
    return true;
  }

  /**
   * Announces this node at another address. To the members, it leaves and joins, because HashiCorp's memberlist accepts a
   * new address only for a member that has left.
   */
  move(to: Endpoint): void {
    const { clock, membership, options } = this.deps;
    const former = membership.self;
    this.formerSelves = [...this.formerSelves, former].slice(-formerSelvesMax);
    membership.moveSelf(to);
    // Acks and refutations went to the lost address, so the suspects get their time again.
    for (const { name } of membership.listed((state) => state === "suspect")) {
      membership.suspicions.end(name);
      membership.suspicions.begin(name, options.nodeName);
    }
    // If another node has the name, the members have never listed this one.
    const isUnlisted = this.holder !== undefined && !this.isFormerSelf(this.holder);
    if (membership.size === 1 || isUnlisted) return;
    this.arrivedMs = clock.monotonicMs();
    mark("a member announces its new address");
    if (options.nameTakeover) this.waitFor(former);
    this.takeOver(former);
  }

  stop(): void {
    this.isStopped = true;
    this.presence.stop();
    this.lookTimer?.cancel();
    this.announceTimer?.cancel();
  }

  private waitFor(listed: Member): void {
    const { logger, membership, options } = this.deps;
    if (this.predecessor === undefined && !isGone(listed.state) && !this.isFormerSelf(listed)) {
      const place = formatEndpoint(listed);
      logger.log("INFO", `memberlist: The name ${listed.name} is in use at ${place}. Waiting for that node to end`);
    }
    this.predecessor = listed;
    this.waitsUntilMs = this.arrivedMs + options.nameWaitMs;
    // Otherwise a late message about the predecessor's end would apply to this node.
    if (listed.incarnation >= membership.self.incarnation) membership.outbid(listed.incarnation);
    this.lookLater();
  }

  /** Other members than the one that was asked may have refused the earlier claims. */
  private endWait(): void {
    if (this.predecessor === undefined) return;
    this.predecessor = undefined;
    this.deps.membership.introduceSelf();
  }

  /** After the time to wait, the looks become rarer. HashiCorp's agents need about 40 s to forget a failed member. */
  private lookLater(): void {
    const { clock, membership, timers } = this.deps;
    const overdueMs = clock.monotonicMs() - this.waitsUntilMs;
    const delayMs = Math.max(pushPullIntervalMs(lookEveryMs, membership.size), overdueMs / 8);
    this.lookTimer?.cancel();
    this.lookTimer = timers.after(delayMs, () => this.look());
  }

  private look(): void {
    const { predecessor } = this;
    if (predecessor === undefined || this.deps.membership.hasLeft) return;
    this.lookLater();
    if (this.deps.exchangeState()) return;
    // Without other members, only the predecessor itself can be asked.
    if (isGone(predecessor.state)) this.endWait();
    else
      this.presence.check(predecessor, (presence) => {
        if (presence === "answers") this.report(predecessor);
        else this.endWait();
      });
  }

  /** Takes the name if `other` is certainly gone. An address that is out of reach proves nothing. */
  private examine(other: Member, mayLive: () => void): void {
    if (this.isFormerSelf(other)) {
      this.takeOver(other);
      return;
    }
    this.presence.check(other, (presence) => {
      if (presence !== "refuses") return mayLive();
      mark("a node takes over the name of a process that is gone");
      const line = `Taking over the name ${other.name} from ${formatEndpoint(other)}, where no process listens`;
      this.deps.limitedLog.log("INFO", line, `memberlist: ${line}`);
      this.takeOver(other);
    });
  }

  /**
   * First announces that the predecessor left, and then this node. In the other order, members ignore this node. A busy
   * member that reads both at once handles this node's message first, so it is sent again.
   */
  private takeOver(predecessor: Member): void {
    const { broadcasts, membership, timers } = this.deps;
    const { incarnation, name } = predecessor;
    this.predecessor &&= { ...predecessor, state: "left" };
    const finished = (): void => {
      if (this.isStopped || membership.hasLeft) return;
      membership.outbid(incarnation);
      this.announceTimer?.cancel();
      this.announceTimer = timers.after(announceAgainMs, () => {
        if (!membership.hasLeft) membership.introduceSelf();
      });
    };
    const message = encodeMessage({ kind: "dead", incarnation, node: name, from: name });
    // With the plain name as the key, the next message about this node would replace it.
    broadcasts.queue({ message, key: `predecessor of ${name}`, finished });
  }

  private isFormerSelf(other: Member): boolean {
    return this.formerSelves.some((former) => isSameEndpoint(former, other) && other.incarnation <= former.incarnation);
  }

  private report(other: Member): void {
    this.deps.delegates.conflict?.nameConflict(this.deps.membership.self, other);
  }
}
