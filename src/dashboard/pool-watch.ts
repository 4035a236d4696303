import { isProgram } from "../base/cluster/services.ts";
import { messageOf } from "../base/errors.ts";
import { rpcErrors } from "../rpc/commands.ts";
import {
  announcedBalancers,
  announcedServices,
  type Balancers,
  judgeBalancers,
  questionAbout,
} from "../services/consumers/outages.ts";
import { labelOf } from "../services/consumers/pools.ts";
import { type Consumer, type MemberRoutes, programConsumer, type RouteQuestion } from "../services/consumers/routes.ts";
import { servicesOf } from "../services/instances.ts";
import type { ClusterWatch } from "./cluster-watch.ts";
import type { ConnectionPool } from "./connection-pool.ts";
import type { PoolTroubles } from "./page/standing.ts";
import { type PoolRow, poolRows } from "./pool-rows.ts";

export const surveyMsDefault = 10_000;
const followUpMs = 1_500;
const callMsMax = 25_000;
/** Not every balancer has a tag. So each survey also asks new members whether they have one, and a few of the others. */
const newMembersMax = 256;
const formerMembersMax = 8;

/** Asks the load balancers for their pools, because no event reports that a pool has lost its last server. */
export class PoolWatch {
  found: Balancers = { pools: [], standby: [], unknown: [], unresponsive: [] };
  pools: readonly PoolRow[] = [];
  private readonly connections: ConnectionPool;
  private readonly watch: ClusterWatch;
  /** By member. The one that was asked longest ago comes first. */
  private readonly hasBalancer = new Map<string, boolean>();
  /** An agent before 0.6.0 logs the question as an error. It is asked again after its restart. */
  private refusedConnection: number | undefined;
  private isSurveying = false;
  /** The services that had an instance for their pools when the last survey began. */
  private served: ReadonlySet<string> = new Set();
  private followUpMs = Infinity;

  constructor(connections: ConnectionPool, watch: ClusterWatch) {
    this.connections = connections;
    this.watch = watch;
  }

  /** Undefined if all is well. */
  get troubles(): PoolTroubles | undefined {
    const rowsIn = (wanted: PoolRow["state"]) => this.pools.filter(({ state }) => state === wanted);
    const empty = rowsIn("down").map(({ balancer, member, name, reason, services }) => ({
      name: name || `of ${member}`,
      label: name === "" ? `of ${member}` : labelOf({ name, consumer: balancer, service: services[0] ?? "" }),
      reason,
      // Otherwise the pool was empty for lack of instances, and these may be back.
      services: services.filter((service) => this.served.has(service)),
    }));
    const impaired = rowsIn("impaired").map(({ reason, services: [service = ""] }) => ({ reason, service }));
    const unknown = rowsIn("unknown").map(({ reason }) => reason);
    if (empty.length + impaired.length + unknown.length === 0) return undefined;
    return { empty, unknown, ...(impaired.length > 0 && { impaired }) };
  }

  /**
   * Asks again before the next regular survey: soon after a new trouble, which can be a moment of a reload, and when the
   * service of an empty pool has instances again. Otherwise an outage would seem longer than it was.
   */
  followUp(served: ReadonlySet<string>): void {
    const isBack = (service: string) => served.has(service) && !this.served.has(service);
    const isOutdated = this.pools.some(({ services, state }) => state === "down" && services.some(isBack));
    if (isOutdated || performance.now() >= this.followUpMs) void this.survey();
  }

  /** Never rejects. */
  async survey(): Promise<void> {
    if (this.isSurveying) return;
    this.isSurveying = true;
    const names = await this.findBalancers();
    const members =
      names.length + this.pools.length > 0 ? [...this.watch.members].map((one) => this.watch.lists.complete(one)) : [];
    const instances = members.flatMap(servicesOf);
    const serving = instances.filter((one) => one.serving);
    const question = { ...questionAbout(serving), isSurvey: true };
    // The agent adds the balancers that only its data directory remembers.
    const answers = await this.ask(question, names.length > 0 ? names : [this.watch.selfName]);
    this.found = judgeBalancers(answers, members, instances, names);
    // A balancer with all services announces none. If it stops answering, its last pools show which are affected.
    const former = this.pools;
    const known = new Set(former.map(({ reason }) => reason));
    this.pools = poolRows(this.found, (name) => {
      const last = former.flatMap(({ member, services }) => (member === name ? services : []));
      return [...new Set([...announcedServices(name, members), ...last])];
    });
    this.served = new Set(serving.map(({ service }) => service));
    const hasNews = this.pools.some(({ reason }) => reason !== "" && !known.has(reason));
    this.followUpMs = hasNews ? performance.now() + followUpMs : Infinity;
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
