import type { Host } from "../../base/host.ts";
import { mark } from "../../base/marks.ts";
import type { NodeStateRecord } from "../../wire/messages.ts";
import type { SerfDeps } from "../deps.ts";
import type { PushPullMessage } from "../push-pull-message.ts";
import { allHaveAges } from "./replay-cutoff.ts";

/** The limit on newcomers that a restarted seed names in its notice. Only the named newcomers get the notice. */
const namesMax = 64;
/** The seed's push/pulls carry the notice for this time, in case a newcomer missed the first push/pull. */
const noticeMs = 60_000;

export interface LateReturnDeps extends Pick<SerfDeps, "memberlist" | "membership" | "options"> {
  joining(): { readonly hasJoined: boolean; readonly isReturning: boolean };
  hasEvents(): boolean;
}

/**
 * Keeps old user events from running again when a restarted seed finds its cluster late.
 *
 * The seed restarts, and new nodes join it before its previous members do. When those members find the seed, their
 * push/pull brings the cluster's old events. If the members send no ages with their events, as in HashiCorp Serf, these
 * look like events missed in a partition, and their handlers would run again. So the seed detects this case, and sends
 * the newcomers a notice: the Lamport time from which events count as new.
 */
export class LateReturn {
  private readonly deps: LateReturnDeps;
  private readonly host: Host;
  /**
   * The other members that were alive before the present push/pull. Set only if that push/pull may be this node's
   * return to its former cluster.
   */
  private membersBeforeExchange: readonly string[] | undefined;
  /**
   * True if the first member that this node met already listed this node. The node is then back in its cluster, so no
   * later push/pull counts as a late return.
   */
  private isBack = false;
  private lastNotice: PushPullMessage["lateReturn"];
  private noticeUntilMs = Number.NEGATIVE_INFINITY;

  constructor(deps: LateReturnDeps, host: Host) {
    this.deps = deps;
    this.host = host;
  }

  /** The notice that this node's push/pulls carry, or undefined if there is none or it has expired. */
  get notice(): PushPullMessage["lateReturn"] {
    return this.host.clock.monotonicMs() < this.noticeUntilMs ? this.lastNotice : undefined;
  }

  /**
   * Called before the members of a push/pull are merged, to note whether this node may be returning to its former
   * cluster. A return brings unknown members, whereas the two sides of a healed partition know each other.
   */
  notePeers(peers: readonly NodeStateRecord[]): void {
    const { joining, membership, options } = this.deps;
    const isOther = ({ name }: { readonly name: string }) => name !== options.nodeName;
    const hasOne = (isKnown: boolean) =>
      peers.some((peer) => peer.state === "alive" && isOther(peer) && isKnown === !!membership.member(peer.name));
    const { hasJoined, isReturning } = joining();
    const mayReturn = hasJoined && (isReturning || !hasOne(true)) && hasOne(false);
    const alive = mayReturn ? membership.withStatus("alive") : undefined;
    this.membersBeforeExchange = alive?.filter(isOther).map(({ name }) => name);
  }

  /** If this push/pull shows a late return, returns the Lamport time from which events are new for this node. */
  detect({ eventTime, events, lateReturn, statusTimes }: PushPullMessage): number | undefined {
    const { membersBeforeExchange } = this;
    const { nodeName } = this.deps.options;
    if (!this.deps.joining().hasJoined) this.isBack = statusTimes.has(nodeName);
    if (this.isBack) return undefined;
    if (lateReturn?.names.includes(nodeName)) return lateReturn.eventTime;
    const hasAges = events.length > 0 && allHaveAges(events);
    if (membersBeforeExchange === undefined || !statusTimes.has(nodeName) || hasAges || eventTime <= 1)
      return undefined;
    mark("a node returns to members without ages after it has met others");
    if (this.notice === undefined) this.announce({ eventTime, names: membersBeforeExchange.slice(0, namesMax) });
    return eventTime;
  }

  private announce(notice: NonNullable<PushPullMessage["lateReturn"]>): void {
    this.lastNotice = notice;
    this.noticeUntilMs = this.host.clock.monotonicMs() + noticeMs;
    for (const member of notice.names)
      this.deps.memberlist().exchangeState(
        (name) => name === member,
        () => undefined,
      );
    if (!this.deps.hasEvents()) return;
    const risk = "Agents of HashiCorp Serf may ignore the user events since its start";
    this.host.logger.log("WARN", `serf: this node has met other members before its former ones. ${risk}`);
  }
}
