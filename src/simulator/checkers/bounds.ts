import type { SimulatedNode } from "../simulated-node.ts";
import type { Checker, CheckerFactory, Report } from "./checker.ts";

/** The length that Serf's broadcast queues may reach. They can grow this long between Serf's periodic trims. */
const serfQueueMax = 16_384;
/**
 * The limit on a node's open streams: those that it serves (at most 512), plus those that it opens for probes,
 * push/pulls, joins and large messages.
 */
const streamsMax = 1_024;
/**
 * The inbox limit in multiples of `inboxLengthMax`: one for alive messages, one for other membership messages, and
 * eight for Serf's messages.
 */
const inboxShares = 10;
/** The limit on the acks that a node awaits for its own probes, relayed probes (at most 1,024) and name checks. */
const acksMax = 1_100;

/** Checks that no queue, table or buffer exceeds its limit, and that each suspicion belongs to a suspect member. */
class Bounds implements Checker {
  readonly name = "bounds";
  private readonly report: Report;

  constructor(report: Report) {
    this.report = report;
  }

  turned(node: SimulatedNode): void {
    const { memberlistInside: inside, serfInside, host } = node;
    const { options } = node.serf.memberlist;
    const { intents, queries, events } = serfInside.broadcasts;
    this.check(node, "members", inside.table.length, options.membersMax);
    this.check(node, "broadcasts", inside.broadcasts.length, Math.min(options.broadcastsMax, inside.table.length + 2));
    this.check(node, "waiting messages", inside.inbox.length, inboxShares * options.inboxLengthMax);
    this.check(node, "awaited acks", inside.acks.size, acksMax);
    this.check(node, "intents", intents.length, serfQueueMax);
    this.check(node, "queries", queries.length, serfQueueMax);
    this.check(node, "events", events.length, serfQueueMax);
    this.check(node, "streams", host.transport.streamCount, streamsMax);
    if (node.serf.state === "shutdown") return;
    const suspects = inside.table.countIn("suspect");
    if (inside.suspicionCount() !== suspects)
      this.report(`lists ${suspects} suspects and runs ${inside.suspicionCount()} suspicions`, node);
  }

  private check(node: SimulatedNode, what: string, count: number, max: number): void {
    if (count > max) this.report(`has ${count} ${what}, at most ${max} are allowed`, node);
  }
}

export const bounds: CheckerFactory = { name: "bounds", create: (_, report) => new Bounds(report) };
