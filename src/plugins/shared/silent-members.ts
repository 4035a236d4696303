/** Collects the facts for `judgePool`: which members of a pool have failed, and whether their services still answer. */

import { boolean, option } from "../../base/options.ts";
import { plural } from "../../base/plural.ts";
import { isAvailable, servicesOf } from "../../base/services.ts";
import type { PluginContext, PluginMember } from "../plugin.ts";
import { type Absentee, judgePool } from "./keep-rule.ts";
import type { KnownMembers } from "./known-members.ts";

export const keepSilentOption = option(
  boolean(),
  true,
  "While more than half of a pool has failed by not answering gossip, keep those members whose service still accepts connections from this node.",
);

/** The pools that a living member is in, each with the member's port. */
export type PoolsOf = (member: PluginMember) => readonly (readonly [pool: string, port: number])[];

export const availableServices: PoolsOf = (member) =>
  servicesOf(member).flatMap((one) => (isAvailable(one) ? [[one.service, one.port] as const] : []));

type Surroundings = Pick<PluginContext<{ readonly keepSilent: boolean }>, "options" | "scheduler" | "pools" | "logger">;

const againMs = 3_000;
/** A refusal needs one round trip. */
const agentTimeoutMs = 500;
/** Long enough for one lost packet. */
const serviceTimeoutMs = 2_000;
const testsAtOnce = 64;
/** The longest that a first file or answer waits for tests. Later results are changes. */
const settleMsMax = 3_000;
/** A member is given up this long after its failure or its last answer. Another machine may get its address. */
const forgetMs = 10 * 60_000;

interface Failure {
  /** As it was alive. */
  readonly member: PluginMember;
  /** Only the saved members have it. If its agent accepts connections, it belongs to another cluster now. */
  readonly isUnmet: boolean;
  readonly seats: Map<number, Seat>;
  isGone: boolean;
  cancel: () => void;
}

/** One port of a failed member. */
interface Seat extends Absentee {
  readonly failure: Failure;
  readonly port: number;
  answers: boolean;
  /** The number of tests in a row without any answer. Undefined before the first test. */
  misses: number | undefined;
}

export class SilentMembers {
  private readonly context: Surroundings;
  private readonly known: KnownMembers;
  private readonly poolsOf: PoolsOf;
  private readonly failures = new Map<string, Failure>();
  private readonly listeners: (() => void)[] = [];
  private alive: ReadonlySet<string> = new Set();
  private kept: ReadonlyMap<string, readonly PluginMember[]> = new Map();
  private doubted: ReadonlySet<Seat> = new Set();
  private readonly testing = new Map<Seat, Promise<void>>();
  private isRoundSet = false;

  constructor(context: Surroundings, known: KnownMembers, poolsOf: PoolsOf) {
    this.context = context;
    this.known = known;
    this.poolsOf = poolsOf;
    if (context.options.keepSilent) known.onChange(() => this.review());
  }

  /** The failed members that stay in each pool, as they were alive. */
  get pools(): ReadonlyMap<string, readonly PluginMember[]> {
    return this.kept;
  }

  /** For the status of the plugin. Empty if no member is kept. */
  get note(): string {
    const { size } = this.known.keptNames;
    return size === 0 ? "" : `keeps ${plural(size, "failed member")} whose service answers`;
  }

  /** Calls `listener` when a test has changed the kept members. */
  onChange(listener: () => void): void {
    this.listeners.push(listener);
  }

  /** Waits a moment for the first test of each doubted member. Call it before the first use, and if pools are added. */
  async settle(): Promise<void> {
    if (this.context.options.keepSilent) this.review();
    if (this.testing.size === 0) return;
    await new Promise<void>((resolve) => {
      const cancel = this.context.scheduler.after(settleMsMax, resolve);
      void this.whenTested().then(cancel).then(resolve);
    });
  }

  private async whenTested(): Promise<void> {
    while (this.testing.size > 0) await Promise.all(this.testing.values());
  }

  private review(): void {
    const members = this.known.list();
    const alive = members.filter(({ status }) => status === "alive");
    const justFailed = this.followFailures(members);
    this.alive = new Set(alive.map(({ name }) => name));
    const absentees = new Map<string, Seat[]>();
    for (const failure of this.failures.values()) {
      for (const [pool, port] of this.poolsOf(failure.member)) {
        if (!absentees.has(pool)) absentees.set(pool, []);
        absentees.get(pool)!.push(seatOf(failure, port, justFailed.has(failure)));
      }
    }
    const serving = new Map<string, number>();
    for (const member of absentees.size === 0 ? [] : alive)
      for (const [pool] of this.poolsOf(member)) serving.set(pool, (serving.get(pool) ?? 0) + 1);
    const verdicts = [...absentees].map(([pool, seats]) => ({ pool, ...judgePool(serving.get(pool) ?? 0, seats) }));
    this.doubted = new Set(verdicts.flatMap(({ doubted }) => doubted));
    // A result is only good while it is renewed.
    for (const seat of [...absentees.values()].flat())
      if (!this.doubted.has(seat)) Object.assign(seat, { answers: false, misses: undefined });
    this.keep(new Map(verdicts.map(({ pool, kept }) => [pool, kept.map(({ failure }) => failure.member)])));
    this.test([...this.doubted].filter(({ misses }) => misses === undefined));
    this.testLater();
  }

  /** Returns the failures of members that were alive at the last look. */
  private followFailures(members: readonly PluginMember[]): ReadonlySet<Failure> {
    const unmet = new Set(this.known.unmet().filter(({ status }) => status === "alive" || status === "failed"));
    const failed = new Map(
      [...members.filter(({ status }) => status === "failed"), ...unmet].map((one) => [one.name, one]),
    );
    for (const [name, failure] of this.failures) {
      if (failed.has(name)) continue;
      failure.cancel();
      this.failures.delete(name);
    }
    const fresh = new Set<Failure>();
    for (const [name, one] of failed) {
      if (this.failures.has(name)) continue;
      const member = { ...one, status: "alive" } as const;
      const failure = { member, isUnmet: unmet.has(one), seats: new Map(), isGone: false, cancel: () => {} };
      this.failures.set(name, failure);
      this.forgetLater(failure);
      if (this.alive.has(name)) fresh.add(failure);
    }
    return fresh;
  }

  private forgetLater(failure: Failure): void {
    failure.cancel();
    failure.cancel = this.context.scheduler.after(forgetMs, () => {
      failure.isGone = true;
      this.reviewAfterTest();
    });
  }

  private keep(kept: ReadonlyMap<string, readonly PluginMember[]>): void {
    this.kept = kept;
    // A member that is kept only until its first test is no news.
    const tested = [...this.doubted].filter(({ answers, misses }) => answers && misses !== undefined);
    const names = [...new Set(tested.map(({ failure }) => failure.member.name))].sort();
    const before = this.known.keptNames;
    if (names.length === before.size && names.every((name) => before.has(name))) return;
    this.known.keptNames = new Set(names);
    const { logger, pools } = this.context;
    pools!.reportKept(names);
    if (names.length === 0) logger.info("keeps no failed members any more");
    else if (before.size === 0)
      logger.warn("most of a pool has failed, but services answer, so they stay. Run serf doctor");
  }

  private testLater(): void {
    if (this.isRoundSet || this.doubted.size === 0) return;
    this.isRoundSet = true;
    this.context.scheduler.after(againMs, async () => {
      const seats = [...this.doubted];
      while (seats.length > 0) await this.test(seats.splice(0, testsAtOnce));
      this.isRoundSet = false;
      this.testLater();
    });
  }

  private async test(seats: readonly Seat[]): Promise<void> {
    const begun = seats.filter((seat) => !this.testing.has(seat)).slice(0, testsAtOnce - this.testing.size);
    const tests = begun.map((seat) => {
      const done = this.testSeat(seat).then((hasChanged) => {
        this.testing.delete(seat);
        if (hasChanged) this.reviewAfterTest();
      });
      this.testing.set(seat, done);
      return done;
    });
    await Promise.all(tests);
  }

  /** Resolves to whether the result is news. */
  private async testSeat(seat: Seat): Promise<boolean> {
    const { failure, answers, misses } = seat;
    if (await this.isAgentGone(failure)) failure.isGone = true;
    if (failure.isGone) return true;
    const result = await this.context.pools!.connect(failure.member.address, seat.port, serviceTimeoutMs);
    if (result !== "silent" && this.failures.get(failure.member.name) === failure) this.forgetLater(failure);
    seat.misses = result === "silent" ? (misses ?? 1) + 1 : 0;
    // One miss after an answer can be a slow moment of this node.
    seat.answers = result === "accepted" || (answers && seat.misses === 1);
    return misses === undefined || seat.answers !== answers;
  }

  private async isAgentGone({ member: { address, port }, isUnmet }: Failure): Promise<boolean> {
    const pools = this.context.pools!;
    const result = await pools.connect(address, port, agentTimeoutMs);
    if (result !== "refused") return isUnmet && result === "accepted";
    // A firewall of this machine that rejects the port also rejects it for this agent.
    const self = this.known.self();
    return (await pools.connect(self.address, self.port, agentTimeoutMs)) !== "refused";
  }

  private reviewAfterTest(): void {
    this.review();
    for (const listener of this.listeners) listener();
  }
}

/** A member that has just failed counts as answering until its test, so that the pool has no gap. */
function seatOf(failure: Failure, port: number, hasJustFailed: boolean): Seat {
  let seat = failure.seats.get(port);
  if (seat === undefined) {
    seat = {
      failure,
      port,
      answers: hasJustFailed,
      misses: undefined,
      get isGone() {
        return failure.isGone;
      },
    };
    failure.seats.set(port, seat);
  }
  return seat;
}
