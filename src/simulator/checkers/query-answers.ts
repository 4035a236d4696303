import type { SerfEvent } from "../../serf/events/events.ts";
import type { SimulatedNode } from "../simulated-node.ts";
import type { AskedQuery, CheckedWorld, Checker, CheckerFactory, Report } from "./checker.ts";
import { countDelivery, type Deliveries } from "./deliveries.ts";

/**
 * Checks queries and their answers:
 * - A node reports each query once.
 * - An answer matches the query and comes from an existing node.
 * - Each node's answer arrives once, and not after the end of the query.
 * - Each query ends. In a calm cluster, all nodes have answered by then.
 */
class QueryAnswers implements Checker {
  readonly name = "query-answers";
  private readonly world: CheckedWorld;
  private readonly report: Report;
  private readonly received = new Map<AskedQuery, Set<string>>();
  private readonly reportedBy = new Map<SimulatedNode, Set<string>>();
  private readonly ended = new Set<AskedQuery>();
  /** The open queries, with the nodes that were running when they were asked. */
  private readonly open = new Map<AskedQuery, { readonly atMs: number; readonly nodes: readonly SimulatedNode[] }>();
  private readonly counts: Deliveries = { required: 0, excused: {} };

  constructor(world: CheckedWorld, report: Report) {
    this.world = world;
    this.report = report;
  }

  queryAsked(query: AskedQuery): void {
    this.open.set(query, { atMs: this.world.nowMs, nodes: this.world.running });
  }

  told(node: SimulatedNode, event: SerfEvent): void {
    if (event.kind !== "query") return;
    const reported = this.reportedBy.get(node) ?? new Set();
    this.reportedBy.set(node, reported);
    if (reported.has(event.name)) this.report(`was asked ${event.name} twice`, node);
    reported.add(event.name);
  }

  answered(query: AskedQuery, from: string, payload: string | undefined): void {
    const kind = payload === undefined ? "ack" : "answer";
    const received = this.received.get(query) ?? new Set();
    this.received.set(query, received);
    if (this.ended.has(query)) this.report(`received an ${kind} from ${from} after the end of the query`, query.asker);
    if (received.has(`${kind} ${from}`)) this.report(`received the ${kind} from ${from} twice`, query.asker);
    received.add(`${kind} ${from}`);
    if (!this.world.lives.some(({ name }) => name === from))
      this.report(`received an ${kind} from ${from}, which does not exist`);
    if (payload !== undefined && payload !== `${query.payload} by ${from}`)
      this.report(`asked ${query.payload} and has the answer ${payload} of ${from}`, query.asker);
  }

  queryEnded(query: AskedQuery): void {
    if (this.ended.has(query)) this.report(`received the end of the query ${query.payload} twice`, query.asker);
    this.ended.add(query);
    const { atMs = 0, nodes = [] } = this.open.get(query) ?? {};
    this.open.delete(query);
    const isRequired = this.world.calmSinceMs <= atMs;
    for (const { name } of nodes) {
      const hasArrived = this.received.get(query)?.has(`answer ${name}`) === true;
      countDelivery(this.counts, isRequired ? undefined : "asked during faults", hasArrived);
      if (isRequired && !hasArrived) this.report(`got no answer from ${name} in a calm cluster`, query.asker);
    }
  }

  unsettled(): string | undefined {
    const query = [...this.open.keys()].find(({ asker }) => asker.isUp);
    return query && `the query ${query.payload} of ${query.asker.name} has not ended`;
  }

  deliveries(): Deliveries {
    return structuredClone(this.counts);
  }
}

export const queryAnswers: CheckerFactory = {
  name: "query-answers",
  create: (world, report) => new QueryAnswers(world, report),
};
