import { formatEndpoint } from "../../base/address.ts";
import type { Host, Timer } from "../../base/host.ts";
import { addressAdvice } from "../../memberlist/paths/block-advice.ts";
import { localEndpoint, type SerfDeps } from "../deps.ts";
import type { SerfMember } from "../members/member.ts";
import { DialBack } from "./dial-back.ts";
import { type Answer, hasFailure, isUnreachable, type Round, roundWidth } from "./reach-verdict.ts";

/**
 * All times are in probe intervals. They are counted by a timer, and not read from the clock, so that a pause of this
 * process is not taken for silence.
 */
const intervals = {
  /** Between two looks of a node that gets traffic. */
  healthy: 5,
  /** Of silence before the first request. */
  silent: 3,
  /** Between two requests of a node that is out of its pools. */
  withdrawn: 10,
  /** After a round that gives no reason to hurry. */
  rest: 30,
  /** Without an ack, before a new address counts as wrong. */
  probation: 5,
};

const informantsMax = 2;

/**
 * Finds out whether members can connect to this node. Its own streams can keep it a member if they cannot. A node that
 * gets traffic sends nothing for this. After some seconds of silence, it asks members for a dial-back.
 *
 * An unreachable node takes itself out of pools, by a tag. All members then agree, older versions included. One
 * observer cannot tell its own firewall from that of the node.
 */
export class Reach {
  /** Members have tried to connect to this node, and have failed. Any traffic from a member ends this. */
  isUnreachable = false;
  private readonly deps: SerfDeps;
  private readonly host: Host;
  private readonly changed: () => void;
  private readonly dialBack: DialBack;
  private timer: Timer | undefined;
  private arrivalCount = 0;
  /** The number of acks before the node had its address, and the looks since it has had members there. */
  private formerAckCount = 0;
  private looksAsMember = 0;
  /** The looks until the next request, counted only in silence. */
  private waits = intervals.silent;
  /** The round that is under way, and the one before it, if no member has reached this node since. */
  private round: Round | undefined;
  private lastRound: Round | undefined;
  /** The member that has last reached this node. It is asked first. */
  private witness: string | undefined;
  /** The members that have tried in vain since then. They are asked next, because most others may be unreachable too. */
  private readonly informants = new Set<string>();

  constructor(deps: SerfDeps, host: Host, changed: () => void) {
    this.deps = deps;
    this.host = host;
    this.changed = changed;
    this.dialBack = new DialBack(deps, host);
  }

  /** True if no ack has arrived at this node's address, although it has had members for some probes. */
  get isUnanswered(): boolean {
    return this.looksAsMember > intervals.probation && !this.hasAck;
  }

  start(): void {
    this.dialBack.start();
    this.lookAfter(1);
  }

  stop(): void {
    this.timer?.cancel();
    this.round = undefined;
    this.dialBack.stop();
  }

  /** The node has another address, so earlier results do not count. */
  recordMove(): void {
    this.formerAckCount = this.deps.memberlist().inspect().arrivals.ackCount;
    this.looksAsMember = 0;
    this.round = undefined;
    this.lastRound = undefined;
    this.waits = intervals.silent;
  }

  private get hasAck(): boolean {
    return this.deps.memberlist().inspect().arrivals.ackCount > this.formerAckCount;
  }

  private lookAfter(count: number): void {
    const { probeIntervalMs } = this.deps.memberlist().options;
    if (probeIntervalMs > 0) this.timer = this.host.timers.after(count * probeIntervalMs, () => this.look());
  }

  private look(): void {
    const { aliveCount } = this.deps.memberlist();
    const { arrivals } = this.deps.memberlist().inspect();
    const hasTraffic = arrivals.count > this.arrivalCount;
    this.arrivalCount = arrivals.count;
    this.lookAfter(hasTraffic && this.hasAck ? intervals.healthy : 1);
    if (aliveCount > 1 || this.looksAsMember > 0) this.looksAsMember += 1;
    if (hasTraffic) this.recordReached(Math.max(this.waits, intervals.silent));
    // The last node of a cluster must not keep its own pools empty.
    else if (aliveCount <= 1) this.recordReached(intervals.silent);
    else if (this.round === undefined && --this.waits <= 0) this.ask();
  }

  private ask(): void {
    const others = this.deps.membership.othersPresent();
    const isSecond = this.lastRound !== undefined && !this.isUnreachable;
    const asked = this.choose(others, isSecond ? roundWidth : 1);
    const round = new Map<string, Answer>();
    if (asked.length > 0) this.round = round;
    for (const member of asked)
      this.dialBack.ask(member, (answer) => {
        round.set(member.name, answer);
        if (answer === "reached") this.witness = member.name;
        if (round !== this.round) return;
        if (answer === "failed" && this.informants.size < informantsMax) this.informants.add(member.name);
        if (answer === "reached") this.recordReached(intervals.rest);
        else if (round.size === asked.length) this.conclude(round, others.length);
      });
  }

  private choose(others: readonly SerfMember[], count: number): readonly SerfMember[] {
    const chosen = this.isUnreachable ? [] : others.filter(({ name }) => name === this.witness);
    if (count > 1) chosen.push(...others.filter(({ name }) => name !== this.witness && this.informants.has(name)));
    const rest = others.filter((member) => !chosen.includes(member));
    if (chosen.length + rest.length <= count) return [...chosen, ...rest];
    while (chosen.length < count) chosen.push(...rest.splice(this.host.random.below(rest.length), 1));
    return chosen;
  }

  private conclude(round: Round, otherMembers: number): void {
    const before = this.lastRound;
    this.round = undefined;
    this.lastRound = round;
    if (before !== undefined && isUnreachable(before, round, otherMembers)) this.setUnreachable(true);
    if (this.isUnreachable) this.waits = intervals.withdrawn;
    else this.waits = before === undefined || (hasFailure(round) && !hasFailure(before)) ? 1 : intervals.rest;
  }

  private recordReached(waits: number): void {
    this.round = undefined;
    this.lastRound = undefined;
    this.informants.clear();
    this.waits = waits;
    this.setUnreachable(false);
  }

  private setUnreachable(isSo: boolean): void {
    if (isSo === this.isUnreachable) return;
    this.isUnreachable = isSo;
    const place = formatEndpoint(localEndpoint(this.deps));
    const lost = `No member can connect to this node at ${place}, so it is out of pools and DNS. ${addressAdvice}`;
    this.host.logger.log(isSo ? "WARN" : "INFO", `serf: ${isSo ? lost : `Members reach this node again at ${place}`}`);
    this.changed();
  }
}
