/**
 * Implements `serveBalancer`: keeps the load balancer of a third-party plugin up to date, and tells drains and deploys
 * whether that balancer still sends requests to a server.
 */

import { formatEndpoint, parseEndpoint } from "../../../base/address.ts";
import { describeWithCauses } from "../../../base/errors.ts";
import { listAbridged } from "../../../base/text/abridge.ts";
import { plural } from "../../../base/text/plural.ts";
import { allServersArgument, type PluginRoutes } from "../../../services/consumers/routes.ts";
import type { BalancerServer, PluginBalancer, PluginContext, PoolInstance, WatchedService } from "../../plugin.ts";
import type { Scheduler } from "../../runtime/scheduler.ts";
import { SerialQueue, waitAtMost } from "../../system.ts";
import type { RunningServer } from "../driver.ts";
import type { PoolsModel } from "../pool-model.ts";
import { asIfServing, formatRoutes, resolveEndpoints, testRoutes, toPoolRoutes } from "../routes.ts";
import { poolEndpointKey, readServerReport, toRunningServers } from "./server-report.ts";
import type { ServicePools } from "./service-pools.ts";

/** How often the running balancer is compared with the instances, and a failed update is repeated. */
const compareEveryMs = 2_000;
/**
 * If the balancer still has other servers after an update, the update is repeated only after this many comparisons,
 * which is 30 s. Each update may reload the balancer.
 */
const comparisonsPerUpdate = 15;
/**
 * How long `readServers` waits for the plugin. The agent waits longer, so it gets this error, which names the cause.
 */
const answerMsMax = 3_000;
/** A call that hangs blocks all later ones. After this time, the plugin fails, so that the agent starts it again. */
const callMsMax = 60_000;
const stopMsMax = 2_000;
const connectMsMax = 500;
const notRunningText = "the load balancer does not run";

export interface OfferedBalancer {
  readonly balancer: PluginBalancer;
  /** The balancer's `services`, validated and in lower case. `frontend` is its `listen`, as ":PORT" or "IP:PORT". */
  readonly services: readonly string[];
  readonly frontend: string;
}

export interface BalancerDeps {
  readonly context: PluginContext;
  readonly scheduler: Scheduler;
  readonly pools: ServicePools;
  /** Shows the balancer's status and problem beside those that the plugin sets itself. */
  show(status: string, problem: string | undefined): void;
}

export class ServedBalancer {
  readonly actions = {
    routes: async (words: readonly string[]) => formatRoutes(await this.findRoutes(words, true)),
    reach: async (words: readonly string[]) => formatRoutes(await this.testRoutes(words)),
  };
  private readonly balancer: PluginBalancer;
  private readonly services: readonly string[];
  private readonly frontend: string;
  private readonly deps: BalancerDeps;
  private watched: readonly WatchedService[] = [];
  /** The calls of the plugin's `update` and `servers`, which must never overlap. */
  private readonly queue = new SerialQueue();
  private queuedUpdate: Promise<void> | undefined;
  private queuedReport: Promise<readonly BalancerServer[] | "stopped"> | undefined;
  /** The instances of the last update that has succeeded. */
  private applied: readonly PoolInstance[] = [];
  /** Why the last update has failed. */
  private failure: Error | undefined;
  /** What the last comparison has found wrong. */
  private comparisonProblem: string | undefined;
  /** Whether the last comparison has found the balancer stopped. */
  private isStopped = false;
  /** The number of comparisons in a row that have found other servers than `applied`. */
  private differencesInRow = 0;
  /** Whether the plugin reports `inFlight` for its servers. An empty list of servers leaves the value as it is. */
  private countsRequests = false;
  private isFrontendConfirmed = false;

  constructor({ balancer, frontend, services }: OfferedBalancer, deps: BalancerDeps) {
    this.balancer = balancer;
    this.services = services;
    this.frontend = frontend;
    this.deps = deps;
  }

  /** Makes the first update. If an operator waits for the start, rejects unless the update and the report succeed. */
  async start(): Promise<void> {
    const { context, pools, scheduler } = this.deps;
    this.watched = await pools.watch(this.services);
    for (const service of this.watched) service.onChange(() => void scheduler.perform(() => this.update()));
    await this.update();
    const isAwaited = context.pools.cause !== "restart";
    if (isAwaited && this.failure !== undefined) throw this.failure;
    const report = isAwaited ? await this.readServers() : undefined;
    context.pools.announce({ frontend: this.frontend, services: this.services });
    if (report !== undefined)
      this.comparisonProblem = report === "stopped" ? await this.whyNotStopped() : await this.checkFrontend();
    this.isStopped = report === "stopped" && this.comparisonProblem === undefined;
    this.showStatus();
    scheduler.every(compareEveryMs, () => this.compareAndRepair());
  }

  /** Waits briefly for a call under way, so that the plugin's `stop` comes last. */
  async stop(): Promise<void> {
    await waitAtMost(this.queue.settled, stopMsMax, { ref: false });
  }

  /** Resolves to the checked result of the plugin's `servers`, after any update that is under way. */
  async readServers(): Promise<readonly BalancerServer[] | "stopped"> {
    this.queuedReport ??= this.enqueue(async () => {
      this.queuedReport = undefined;
      return readServerReport(await this.balancer.servers(), this.services);
    });
    const report = this.queuedReport;
    if (await waitAtMost(report, answerMsMax, { timers: this.deps.scheduler })) return report;
    throw new Error(`update() or servers() has not ended within ${answerMsMax / 1000} s`);
  }

  /**
   * Calls the plugin's `update`. All changes that arrive during a call are combined into one further call. Never
   * rejects.
   */
  private update(): Promise<void> {
    this.queuedUpdate ??= this.enqueue(async () => {
      this.queuedUpdate = undefined;
      const instances = this.watched.flatMap((service) => service.instances());
      await this.balancer.update([...instances]);
      this.applied = instances;
    }).then(
      () => this.recordUpdateResult(undefined),
      (cause) => this.recordUpdateResult(new Error(`the update has failed: ${describeWithCauses(cause)}`, { cause })),
    );
    return this.queuedUpdate;
  }

  private recordUpdateResult(failure: Error | undefined): void {
    this.failure = failure;
    this.showStatus();
  }

  /** Repairs a balancer that has missed an update, or has lost its servers in a restart. */
  private async compareAndRepair(): Promise<void> {
    const report = await this.readServers().catch((error: unknown) => ({ problem: describeWithCauses(error) }));
    const difference = Array.isArray(report) ? this.findDifference(toRunningServers(report)) : undefined;
    this.differencesInRow = difference === undefined ? 0 : this.differencesInRow + 1;
    if (report === "stopped") this.comparisonProblem = await this.whyNotStopped();
    else if ("problem" in report) this.comparisonProblem = report.problem;
    else this.comparisonProblem = this.differencesInRow > 1 ? difference : await this.checkFrontend();
    this.isStopped = report === "stopped" && this.comparisonProblem === undefined;
    if (this.differencesInRow === 1) this.deps.context.logger.info(`${difference}, and is updated again`);
    this.showStatus();
    if (this.failure !== undefined || report === "stopped" || this.differencesInRow % comparisonsPerUpdate === 1)
      void this.deps.scheduler.perform(() => this.update());
  }

  /**
   * Verifies the plugin's claim that its balancer is stopped. A plugin also claims that if only the balancer's admin
   * port is closed. Resolves to undefined if the address for clients is closed too, and else to a problem.
   */
  private whyNotStopped(): Promise<string | undefined> {
    const { instance, pools } = this.deps.context;
    const doubt =
      `the plugin reports a stopped load balancer, but ${this.frontend} accepts connections. ` +
      `Let the plugin reach it. If another program has that port, run "serf plugin remove ${instance}"`;
    return pools.listensHere(this.frontend).then((isOpen) => (isOpen ? doubt : undefined), describeWithCauses);
  }

  /**
   * Returns a problem if the balancer runs, but nothing listens at its announced address. While the plugin or its agent
   * is down, deploys test that address. With a wrong one, they would assume a stopped balancer, and not wait for it.
   */
  private async checkFrontend(): Promise<string | undefined> {
    if (this.isFrontendConfirmed) return undefined;
    const { members, pools } = this.deps.context;
    const own = { address: members.self().address, port: Number(this.frontend.slice(1)) };
    const endpoint = parseEndpoint(this.frontend) ?? own;
    const state = await pools.connect(endpoint.address, endpoint.port, connectMsMax);
    this.isFrontendConfirmed = state === "accepted";
    if (state !== "refused") return undefined;
    return `the load balancer runs, but ${formatEndpoint(endpoint)} refuses connections. Correct the address for clients`;
  }

  /**
   * Describes how the balancer's servers differ from the last update, if they do. A wanted server that is listed but
   * takes no requests is fine, because the balancer's own health check may have taken it out.
   */
  private findDifference(servers: readonly RunningServer[]): string | undefined {
    const listed = new Set(servers.map(poolEndpointKey));
    const wanted = new Set(this.applied.map(({ endpoint, service }) => poolEndpointKey({ endpoint, pool: service })));
    const lacking = [...wanted].filter((key) => !listed.has(key));
    const surplus = servers
      .filter((one) => one.state === "routed" && !wanted.has(poolEndpointKey(one)))
      .map(poolEndpointKey);
    if (lacking.length > 0) return `the load balancer lacks ${listAbridged(lacking, 3)}`;
    return surplus.length > 0 ? `the load balancer still has ${listAbridged(surplus, 3)}` : undefined;
  }

  private async findRoutes(words: readonly string[], isDrain: boolean): Promise<PluginRoutes> {
    const { deps, services } = this;
    const report = await this.readServers();
    if (report === "stopped") {
      const problem = await this.whyNotStopped();
      if (problem !== undefined) throw new Error(problem);
      return { state: "known", problem: notRunningText, routes: [], isStopped: true };
    }
    if (report.length > 0) this.countsRequests = report.every(({ inFlight }) => inFlight !== undefined);
    const endpoints = resolveEndpoints(words, deps.pools.known.list(), (members) =>
      deps.pools.buildModelFrom(members, services),
    );
    // If the plugin does not count requests, it probably omits a removed server from its list, although the server may
    // still have requests. Report every such server as "out" with an unknown count, so that its drain lasts the minimum
    // time, and does not end immediately.
    const uncounted = (isDrain && !this.countsRequests ? this.buildModelIfHealthy().pools : []).flatMap(
      ({ name, servers }) => servers.map(({ endpoint }): RunningServer => ({ pool: name, endpoint, state: "out" })),
    );
    const running = [...uncounted, ...toRunningServers(report)].filter(({ endpoint }) => endpoints.has(endpoint));
    const routes = toPoolRoutes(endpoints, running, this.buildWantedModel(), false);
    return { state: "known", problem: this.failure?.message ?? "", routes };
  }

  private async testRoutes(words: readonly string[]): Promise<PluginRoutes> {
    const isSurvey = words.includes(allServersArgument);
    const wanted = this.buildWantedModel();
    const found = await this.findRoutes(isSurvey ? [...words, ...wanted.servers.values()] : words, false);
    return testRoutes(
      found,
      { wanted, ifHealthy: this.buildModelIfHealthy(), isSurvey, servers: [] },
      this.deps.context,
    );
  }

  private buildWantedModel(): PoolsModel {
    const model = this.deps.pools.buildModel(this.services);
    return { ...model, pools: model.pools.map((pool) => ({ ...pool, bind: [this.frontend] })) };
  }

  private buildModelIfHealthy(): PoolsModel {
    const { pools } = this.deps;
    return pools.buildModelFrom(pools.known.list().map(asIfServing), this.services);
  }

  private showStatus(): void {
    const { context, pools, show } = this.deps;
    if (context.signal.aborted) return;
    const { isStopped } = this;
    const count = `${plural(this.applied.length, "server")} in ${plural(this.services.length, "pool")}`;
    const status = isStopped ? notRunningText : [count, pools.note].filter((part) => part !== "").join(", ");
    show(status, this.failure?.message ?? this.comparisonProblem);
    context.pools.reportServing(isStopped ? "none" : this.failure === undefined ? "current" : "former");
  }

  private enqueue<T>(work: () => Promise<T>): Promise<T> {
    return this.queue.run(() => {
      this.deps.context.signal.throwIfAborted();
      const cancel = this.deps.scheduler.after(callMsMax, () => {
        throw new Error(`update() or servers() has not ended within ${callMsMax / 1000} s`);
      });
      return work().finally(cancel);
    });
  }
}
