import { formatEndpoint } from "../../base/address.ts";
import { isProgram } from "../../base/cluster/services.ts";
import {
  buildRouteQuestion,
  buildSurveyQuestion,
  findBalancerMembers,
} from "../../services/consumers/balancer-states.ts";
import { labelPool } from "../../services/consumers/pool-view.ts";
import type { MemberRoutes, RouteQuestion } from "../../services/consumers/routes.ts";
import { servicesOf } from "../../services/instances.ts";
import type { ObservedService } from "../../services/status/observed-service.ts";
import { PoolSurvey } from "../../services/status/pool-survey.ts";
import type { ClusterWatch } from "../cluster/cluster-watch.ts";
import type { ConnectionPool } from "../cluster/connection-pool.ts";
import { type PoolRow, type PoolTroubles, poolRows } from "../shared/pool-rows.ts";

const earlySurveyDelayMs = 1_500;
const callMsMax = 25_000;
/**
 * Not every balancer is announced by a tag, so each survey also asks some members whether they run a balancer. It asks
 * at most `newMembersMax` members that it has never asked, and at most `repeatedMembersMax` others.
 */
const newMembersMax = 256;
const repeatedMembersMax = 8;

/**
 * Surveys the load balancers: asks them regularly for their pools, because no event reports that a pool has lost its
 * last server.
 */
export class PoolWatch {
  readonly lastSurvey = new PoolSurvey();
  pools: readonly PoolRow[] = [];
  private readonly connections: ConnectionPool;
  private readonly watch: ClusterWatch;
  /** Whether each member runs a balancer, by name. The member that was asked longest ago comes first. */
  private readonly hasBalancer = new Map<string, boolean>();
  private isSurveying = false;
  private earlySurveyAtMs = Infinity;
  /** The addresses of the serving instances of all services with a pool. */
  private servers = "";

  constructor(connections: ConnectionPool, watch: ClusterWatch) {
    this.connections = connections;
    this.watch = watch;
  }

  /** The pools that are down, impaired or unknown. Undefined if there are none. */
  get troubles(): PoolTroubles | undefined {
    const rowsIn = (wanted: PoolRow["state"]) => this.pools.filter(({ state }) => state === wanted);
    const empty = rowsIn("down").map(({ balancer, member, name, reason, services }) => ({
      name: name || `of ${member}`,
      label: name === "" ? `of ${member}` : labelPool({ name, consumer: balancer, service: services[0] ?? "" }),
      reason,
      // Names only the services that had a serving instance at the survey. The pool of any other service was empty
      // for lack of instances, and the instances may be back by now.
      services: services.filter((service) => this.lastSurvey.servedServices.has(service)),
    }));
    const impaired = rowsIn("impaired").map(({ reason, services: [service = ""] }) => ({ reason, service }));
    const unknown = rowsIn("unknown").map(({ reason }) => reason);
    if (empty.length + impaired.length + unknown.length === 0) return undefined;
    return { empty, unknown, ...(impaired.length > 0 && { impaired }) };
  }

  /**
   * Starts a survey before the regular one, so that an outage does not seem longer than it was. A survey follows:
   * - soon after a pool has shown a new problem, because the balancer's next reload may solve it;
   * - soon after the serving instances of a pool have changed;
   * - immediately if a service has lost its last serving instance, or has one again.
   */
  surveyEarlyIfNeeded(services: readonly ObservedService[]): void {
    const pooled = new Set(this.pools.flatMap((pool) => pool.services));
    const instances = services.flatMap(({ instances, name }) => (pooled.has(name) ? instances : []));
    const servers = instances.flatMap((one) => (one.serving ? formatEndpoint(one) : [])).join();
    if (servers !== this.servers) this.surveySoon();
    this.servers = servers;
    if (this.lastSurvey.isOutdated(services) || performance.now() >= this.earlySurveyAtMs) void this.surveyBalancers();
  }

  /** Asks all balancers for their pools, and updates `lastSurvey` and `pools`. Never rejects. */
  async surveyBalancers(): Promise<void> {
    if (this.isSurveying) return;
    this.isSurveying = true;
    if (performance.now() >= this.earlySurveyAtMs) this.earlySurveyAtMs = Infinity;
    const names = await this.findBalancers();
    const hasBalancers = names.length + this.pools.length > 0;
    const members = hasBalancers ? [...this.watch.members].map((one) => this.watch.lists.withInstances(one)) : [];
    const question = buildSurveyQuestion(members.flatMap(servicesOf));
    // The agent is asked even if no balancer is known here, because it adds the balancers saved in its data directory.
    const answers = await this.askForPools(question, names.length > 0 ? names : [this.watch.selfName]);
    const known = new Set(this.pools.map(({ reason }) => reason));
    this.pools = poolRows(this.lastSurvey.record(answers, members, names), this.pools);
    if (this.pools.some(({ reason }) => reason !== "" && !known.has(reason))) this.surveySoon();
    this.isSurveying = false;
  }

  private surveySoon(): void {
    this.earlySurveyAtMs = Math.min(this.earlySurveyAtMs, performance.now() + earlySurveyDelayMs);
  }

  private async findBalancers(): Promise<string[]> {
    const { hasBalancer, watch } = this;
    const agents = [...watch.members].filter((one) => !isProgram(one));
    const alive = new Set(agents.flatMap(({ name, status }) => (status === "alive" ? name : [])));
    const announced = findBalancerMembers(agents);
    for (const [name, has] of hasBalancer) {
      const isKept = alive.has(name) || (has && watch.members.get(name)?.status === "failed");
      if (!isKept) hasBalancer.delete(name);
    }
    const unasked = [...alive].filter((name) => !hasBalancer.has(name)).slice(0, newMembersMax);
    // Skips the members that both announce a balancer and have confirmed it. The survey asks them next anyway, and a
    // frozen balancer would make this question time out too, which would delay the alert.
    const former = [...hasBalancer.keys()].filter((name) => !announced.includes(name) || !hasBalancer.get(name));
    const due = [...unasked, ...former.slice(0, repeatedMembersMax)];
    for (const answer of await this.askForPools(buildRouteQuestion([]), watch.doubt === undefined ? due : [])) {
      const has = "readers" in answer ? answer.readers.some((one) => one.isBalancer) : hasBalancer.get(answer.member);
      hasBalancer.delete(answer.member);
      hasBalancer.set(answer.member, has ?? false);
    }
    const found = [...hasBalancer].flatMap(([name, has]) => (has ? name : []));
    return [...new Set([...announced, ...found])];
  }

  /** Asks the named members for their pools. If the agent cannot ask them, every member counts as "silent". */
  private async askForPools(question: RouteQuestion, names: readonly string[]): Promise<readonly MemberRoutes[]> {
    const unreached = names.map((member): MemberRoutes => ({ member, absence: "silent", problem: "" }));
    if (names.length === 0 || !this.watch.isSerfTs) return unreached;
    try {
      return await this.connections.use(AbortSignal.timeout(callMsMax), (client) => client.routes(question, names));
    } catch {
      return unreached;
    }
  }
}
