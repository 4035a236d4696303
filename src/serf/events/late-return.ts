import type { Host } from "../../base/host.ts";
import { mark } from "../../base/marks.ts";
import type { NodeStateRecord } from "../../wire/messages.ts";
import type { SerfDeps } from "../deps.ts";
import type { PushPullMessage } from "../push-pull-message.ts";
import { allHaveAges } from "./replay-cutoff.ts";

/** The number of members that the node tells. */
const namesMax = 64;
/** Its push/pulls have the notice for this time, for those that the first one did not reach. */
const noticeMs = 60_000;

export interface LateReturnDeps extends Pick<SerfDeps, "memberlist" | "membership" | "options"> {
  joining(): { readonly hasJoined: boolean; readonly isReturning: boolean };
  hasEvents(): boolean;
}

/**
 * A restarted seed can meet newcomers before its former members find it. If those send no ages, their events would
 * look like the ones that a partition has hidden, and run again. So the seed notices its return, and tells the
 * newcomers from which Lamport time on events are new for them.
 */
export class LateReturn {
  private readonly deps: LateReturnDeps;
  private readonly host: Host;
  /** This node's living members before the present push/pull, if that may be its return. */
  private fellows: readonly string[] | undefined;
  /** The first member that this node met listed it. So it is back, and its Lamport time of that moment stands. */
  private isBack = false;
  private lastNotice: PushPullMessage["lateReturn"];
  private noticeUntilMs = Number.NEGATIVE_INFINITY;

  constructor(deps: LateReturnDeps, host: Host) {
    this.deps = deps;
    this.host = host;
  }

  /** For this node's push/pulls. */
  get notice(): PushPullMessage["lateReturn"] {
    return this.host.clock.monotonicMs() < this.noticeUntilMs ? this.lastNotice : undefined;
  }

  /** Called before the members of a push/pull are merged. After a partition, the two sides know each other. */
  notePeers(peers: readonly NodeStateRecord[]): void {
    const { joining, membership, options } = this.deps;
    const isOther = ({ name }: { readonly name: string }) => name !== options.nodeName;
    const hasOne = (isKnown: boolean) =>
      peers.some((peer) => peer.state === "alive" && isOther(peer) && isKnown === !!membership.member(peer.name));
    const { hasJoined, isReturning } = joining();
    const mayReturn = hasJoined && (isReturning || !hasOne(true)) && hasOne(false);
    const alive = mayReturn ? membership.withStatus("alive") : undefined;
    this.fellows = alive?.filter(isOther).map(({ name }) => name);
  }

  /** Returns the `returnTime` of the meeting. */
  judge({ eventTime, events, lateReturn, statusTimes }: PushPullMessage): number | undefined {
    const { fellows } = this;
    const { nodeName } = this.deps.options;
    if (!this.deps.joining().hasJoined) this.isBack = statusTimes.has(nodeName);
    if (this.isBack) return undefined;
    if (lateReturn?.names.includes(nodeName)) return lateReturn.eventTime;
    const hasAges = events.length > 0 && allHaveAges(events);
    if (fellows === undefined || !statusTimes.has(nodeName) || hasAges || eventTime <= 1) return undefined;
    mark("a node returns to members without ages after it has met others");
    if (this.notice === undefined) this.tell({ eventTime, names: fellows.slice(0, namesMax) });
    return eventTime;
  }

  private tell(notice: NonNullable<PushPullMessage["lateReturn"]>): void {
    this.lastNotice = notice;
    this.noticeUntilMs = this.host.clock.monotonicMs() + noticeMs;
    for (const fellow of notice.names)
      this.deps.memberlist().exchangeState(
        (name) => name === fellow,
        () => undefined,
      );
    if (!this.deps.hasEvents()) return;
    const risk = "Agents of HashiCorp Serf, or of serf-ts before 0.3.0, may ignore the user events since its start";
    this.host.logger.log("WARN", `serf: this node has met other members before its former ones. ${risk}`);
  }
}
