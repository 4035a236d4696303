import { isProgram } from "../base/cluster/services.ts";
import { messageOf } from "../base/errors.ts";
import { rpcErrors } from "../rpc/commands.ts";
import {
  announcedBalancers,
  type Balancers,
  explainEmptyPool,
  judgeBalancers,
  questionAbout,
} from "../services/consumers/outages.ts";
import { describeNote, isEmpty } from "../services/consumers/pools.ts";
import { type Consumer, type MemberRoutes, programConsumer, type RouteQuestion } from "../services/consumers/routes.ts";
import { servicesOf } from "../services/instances.ts";
import type { ClusterWatch } from "./cluster-watch.ts";
import type { ConnectionPool } from "./connection-pool.ts";
import type { PoolTroubles } from "./page/verdict.ts";

export const surveyMsDefault = 10_000;
const callMsMax = 25_000;
/** Not every balancer has a tag. So each survey also asks new members whether they have one, and a few of the others. */
const newMembersMax = 256;
const formerMembersMax = 8;

/** Asks the load balancers for their pools, because no event reports that a pool has lost its last server. */
export class PoolWatch {
  found: Balancers = { pools: [], standby: [], unknown: [], unresponsive: [] };
  private readonly connections: ConnectionPool;
  private readonly watch: ClusterWatch;
  /** By member. The one that was asked longest ago comes first. */
  private readonly hasBalancer = new Map<string, boolean>();
  /** An agent before 0.6.0 logs the question as an error. It is asked again after its restart. */
  private refusedConnection: number | undefined;
  private isSurveying = false;

  constructor(connections: ConnectionPool, watch: ClusterWatch) {
    this.connections = connections;
    this.watch = watch;
  }

  /** Undefined if all is well. */
  get troubles(): PoolTroubles | undefined {
    const empty = this.found.pools.filter(isEmpty).map((pool) => ({ name: pool.name, reason: explainEmptyPool(pool) }));
    const unknown: string[] = [];
    for (const note of this.found.unknown) {
      const name = `of ${note.member}`;
      if (note.kind === "off") empty.push({ name, reason: `the member ${describeNote(note)}` });
      else if (this.found.unresponsive.includes(note)) empty.push({ name, reason: describeNote(note) });
      else unknown.push(describeNote(note));
    }
    return empty.length + unknown.length > 0 ? { empty, unknown } : undefined;
  }

  /** Never rejects. */
  async survey(): Promise<void> {
    if (this.isSurveying) return;
    this.isSurveying = true;
    const names = await this.findBalancers();
    const members = names.length > 0 ? [...this.watch.members].map((one) => this.watch.lists.complete(one)) : [];
    const instances = members.flatMap(servicesOf);
    const question = { ...questionAbout(instances.filter(({ serving }) => serving)), isSurvey: true };
    // The agent adds the balancers that only its data directory remembers.
    const answers = await this.ask(question, names.length > 0 ? names : [this.watch.selfName]);
    this.found = judgeBalancers(answers, members, instances, names);
    this.isSurveying = false;
  }

  private async findBalancers(): Promise<string[]> {
    const { hasBalancer, watch } = this;
    const agents = [...watch.members].filter((one) => !isProgram(one));
    const alive = new Set(agents.flatMap(({ name, status }) => (status === "alive" ? name : [])));
    const announced = announcedBalancers(agents);
    for (const [name, has] of hasBalancer) {
      const isKept = alive.has(name) || (has && watch.members.get(name)?.status === "failed");
      if (!isKept) hasBalancer.delete(name);
    }
    const unasked = [...alive].filter((name) => !hasBalancer.has(name)).slice(0, newMembersMax);
    // A frozen balancer would delay the survey here, and with it the alert.
    const former = [...hasBalancer.keys()].filter((name) => !announced.includes(name) || !hasBalancer.get(name));
    const due = [...unasked, ...former.slice(0, formerMembersMax)];
    for (const answer of await this.ask(questionAbout([]), watch.doubt === undefined ? due : [])) {
      const has = "readers" in answer ? answer.readers.some(isBalancer) : hasBalancer.get(answer.member);
      hasBalancer.delete(answer.member);
      hasBalancer.set(answer.member, has ?? false);
    }
    const found = [...hasBalancer].flatMap(([name, has]) => (has ? name : []));
    return [...new Set([...announced, ...found])];
  }

  /** If the agent cannot ask the members, they count as not reached. */
  private async ask(question: RouteQuestion, names: readonly string[]): Promise<readonly MemberRoutes[]> {
    const { connection, isSerfTs } = this.watch;
    const unreached = names.map((member): MemberRoutes => ({ member, absence: "silent", problem: "" }));
    if (names.length === 0 || !isSerfTs || connection === this.refusedConnection) return unreached;
    try {
      return await this.connections.use(AbortSignal.timeout(callMsMax), (client) => client.routes(question, names));
    } catch (error) {
      if (messageOf(error) === rpcErrors.unsupportedCommand) this.refusedConnection = connection;
      return unreached;
    }
  }
}

/** In 0.6.0, all other plugins are blind. */
function isBalancer(consumer: Consumer): boolean {
  return consumer.isBalancer ?? (consumer.name !== programConsumer && consumer.state !== "blind");
}
