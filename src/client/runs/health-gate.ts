/**
 * Decides when a run may go on to its next batch. The deployed members must be healthy and back in their pools, and
 * enough instances must stay available without the next batch. A member counts as deployed once its result is ok, even
 * in a plain run. If it goes down afterwards, its result changes to failed.
 */

import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { healthTag, isServiceName, maintenanceOf } from "../../base/cluster/services.ts";
import { formatDuration } from "../../base/go/duration.ts";
import type { RunProblem } from "../../platform/run-codes.ts";
import { describeRunStop, describeServiceFault } from "../../platform/run-problem.ts";
import type { CheckView } from "../../rpc/checks.ts";
import type { PoolsView } from "../../services/consumers/pool-view.ts";
import { listAnnouncedInstances, type ServiceProvider } from "../../services/instances.ts";
import { forEachTarget } from "./for-each-target.ts";
import {
  type BatchRules,
  type MemberState,
  updateMemberState,
  type WhyUnserved,
  watchedInstancesOf,
  whyNotHealthy,
  withLostRole,
} from "./member-state.ts";
import { chooseBatch, type NextBatch } from "./next-batch.ts";
import { findEmptyPools, PoolReadiness, whyClientsMissDeploy } from "./pool-readiness.ts";
import {
  describeObstacle,
  dnsOverlapMs,
  explainUnserved,
  findLocalAgentFailure,
  findStaleConsumers,
  type Obstacle,
  obstacleOf,
  poolPollPauseMs,
} from "./pool-rules.ts";
import type { UrlReadiness } from "./url-readiness.ts";
import type { WatchedCluster } from "./watched-cluster.ts";

const pollMs = 100;
const pausePollMs = 500;
/** A wait is reported only if it lasts longer than this, because gossip needs a moment after each batch. */
const reportWaitAfterMs = 2_000;

export interface GateOptions extends BatchRules {
  /** The time limit of each wait, from `-health-timeout`. */
  readonly limitMs: number;
  /** The minimum time of a drain. */
  readonly drainMs?: number | undefined;
  /** Whether the run asks the balancers for their pools. False with `-drain 0`, and in a plain run without `-drain`. */
  readonly asksBalancers?: boolean;
  /** If true, a deployed member is ok only when the balancers send it requests. */
  readonly needsReadiness?: boolean;
}

/** The next batch, or the reason why the run cannot go on. The batch can be empty if the run has stopped. */
export type BatchChoice =
  { readonly kind: "batch"; readonly nodes: readonly string[] } | ({ readonly kind: "blocked" } & Obstacle);

/** With `fault`, the obstacle is that the deployed service does not work for clients. */
type GateObstacle = Obstacle & { readonly fault?: string };

export class HealthGate {
  /** Checks that the balancers send requests to the deployed members. Undefined if the run does not require that. */
  readonly readiness: PoolReadiness | undefined;
  private readonly options: GateOptions;
  private readonly cluster: WatchedCluster;
  /** Checks the URLs of the deployed instances. Set only for a deploy that waits for health. */
  private readonly urls: UrlReadiness | undefined;
  private readonly states = new Map<string, MemberState>();
  /** By member name: a deployed member's tags at the time when the run last fetched that member's checks. */
  private readonly tagsAtLastFetch = new Map<string, string>();
  /** The members whose node check had no result yet when the run last asked them. */
  private readonly awaitedFirstChecks = new Set<string>();
  private hasAskedForRoles = false;
  /** The pools as the balancers last reported them. */
  private poolsView: PoolsView | undefined;
  private whyUnserved: WhyUnserved | undefined;
  /** When each deployed member was first seen healthy. A later "down" is a new failure, not delayed gossip. */
  private readonly firstHealthyMs = new Map<string, number>();
  /** By member name: the last failure of a URL that worked before the deploy, and has not worked since. */
  private readonly urlFailures = new Map<string, Obstacle>();

  constructor(options: GateOptions, cluster: WatchedCluster, urls?: UrlReadiness) {
    this.options = options;
    this.cluster = cluster;
    this.urls = urls;
    const checksPools = options.asksBalancers && options.needsReadiness;
    this.readiness = checksPools ? new PoolReadiness(options, cluster, () => this.instances) : undefined;
  }

  /** The instances whose health this run watches, as of the last poll of the members. */
  get instances(): readonly ListedInstance[] {
    return [...this.states.values()].flatMap(({ member }) => watchedInstancesOf(member, this.options));
  }

  /**
   * Whether the instance's own check fails, as of the last poll. The field `health` cannot show that during a drain,
   * because its value is then "maintenance".
   */
  isDown({ id, node, service }: ListedInstance): boolean {
    const announced = listAnnouncedInstances(this.states.get(node)!.member);
    return announced.some((one) => one.service === service && one.id === id && one.verdict === "down");
  }

  /**
   * Waits until the deployed members are healthy, and some pending targets can leave their pools without an outage.
   * Resolves to these targets as the next batch. After `limitMs`, resolves to the reason why the run is blocked.
   */
  async waitForNextBatch(pending: readonly string[], size: number, isStopped: () => boolean): Promise<BatchChoice> {
    let batch: readonly string[] = [];
    const problem = await this.waitUntil(isStopped, async () => {
      await this.pollPools();
      const next = this.chooseAmong([...this.states.values()], pending, size);
      if ("waitsFor" in next) return { reason: next.waitsFor, isBelowMinimum: next.isBelowMinimum };
      const stale = this.findStaleObstacle(next.batch);
      if (stale !== undefined) return stale;
      // The batch would take the last member of a role. That is allowed for a role with one member. So make sure that
      // no other member has lost this role only because its check fails.
      if (!next.emptied.every(isServiceName) && (await this.findLostRoles()))
        return { reason: "a check has removed the role of another member" };
      const unchecked = await this.findUncheckedMember(next.reliedOn);
      if (unchecked !== undefined) return { reason: `the check of ${unchecked} has no result yet` };
      if (this.needsDnsOverlap(next)) return { reason: "the clients of DNS must learn of the members that are back" };
      batch = next.batch;
      this.recordBatch(batch, next.emptied.length > 0 ? next.emptied : next.emptiedAtBalancers);
      return undefined;
    });
    return problem === undefined ? { kind: "batch", nodes: batch } : { ...problem, kind: "blocked" };
  }

  /** Waits between two batches, and keeps checking the deployed members meanwhile. */
  async pause(ms: number, isStopped: () => boolean): Promise<void> {
    const { cluster } = this;
    for (const endMs = cluster.nowMs() + ms; cluster.nowMs() < endMs && !isStopped();) {
      await cluster.sleep(Math.min(pausePollMs, endMs - cluster.nowMs()));
      await this.pollMembers(false);
    }
  }

  /**
   * Checks the deployed members while other scripts run. A member whose instances are missing or down fails at once, so
   * that the cutovers under way can still return to their old instances.
   */
  async failDownMembers(): Promise<void> {
    const { cluster } = this;
    if (cluster.deployedNodes().length > 0) await this.pollMembers(false);
    for (const node of cluster.deployedNodes().filter((name) => this.firstHealthyMs.has(name))) {
      const one = this.states.get(node)!;
      const instances = watchedInstancesOf(one.member, this.options);
      const hasEnded = instances.length === 0 || instances.some(({ health }) => health === "down");
      if (hasEnded && one.member.status === "alive" && one.member.outdated === undefined)
        cluster.markFailed(node, `down again after its script: ${whyNotHealthy(one, this.options)}`);
    }
  }

  /** Checks during a drain that the pools can still do without the batch. Resolves to the reason if they cannot. */
  async checkCapacity(size: number): Promise<Obstacle | undefined> {
    const waitReason = await this.pollMembers(false);
    if (waitReason !== undefined) return { reason: waitReason };
    const all = [...this.states.values()];
    const batch = all.flatMap(({ beforeDrain }) => beforeDrain?.member.name ?? []);
    const undrained = all.map((one) => one.beforeDrain ?? one);
    const next = this.chooseAmong(undrained, batch, size);
    if ("waitsFor" in next) return { reason: next.waitsFor, isBelowMinimum: next.isBelowMinimum };
    return next.batch.length < batch.length ? { reason: "too few instances are available" } : undefined;
  }

  /**
   * Checks the deployed members at the end of the run. Resolves to a problem if their health cannot be determined, or
   * if clients cannot reach the service.
   */
  async finalCheck(isStopped: () => boolean): Promise<RunProblem | undefined> {
    const { cluster, urls } = this;
    if (cluster.deployedNodes().length === 0) return undefined;
    const problem = await this.waitUntil(isStopped, async () => {
      if (this.readiness === undefined || isStopped()) return undefined;
      await this.pollPools();
      const obstacle = whyClientsMissDeploy(this.poolsView!, cluster.deployedNodes());
      if (obstacle !== undefined) {
        const missed = { ...obstacle, reason: `clients may not get it: ${obstacle.reason}` };
        return { ...missed, reason: describeServiceFault(missed.reason), fault: describeObstacle(missed) };
      }
      const empty = findEmptyPools(this.poolsView!);
      if (empty.length > 0) cluster.warnOfEmptyPools(empty);
      return undefined;
    });
    // A run that has stopped does not wait for a failing URL to recover. The URL's member must not keep the result ok.
    for (const [node, failure] of this.urlFailures)
      if (cluster.deployedNodes().includes(node)) this.failUnready(node, failure);
    if (problem === undefined)
      return isStopped() ? undefined : urls?.finalCheck(this.instances, cluster.deployedNodes());
    const { fault, reason: text } = problem;
    return fault === undefined ? { code: "other", text } : { code: "service-fault", fault, text };
  }

  /** Records the state of a batch before its drain, and warns if the batch leaves a pool empty. */
  private recordBatch(batch: readonly string[], emptied: readonly string[]): void {
    const { drains, isDeploy } = this.options;
    for (const [name, one] of this.states)
      this.states.set(name, { ...one, beforeDrain: batch.includes(name) ? one : undefined });
    for (const node of batch) this.readiness?.recordPoolsOf(node, this.poolsView!);
    if ((drains || isDeploy) && emptied.length > 0)
      this.cluster.warnOfAvailability(`this batch leaves no available instance of ${emptied.join(", ")}`);
  }

  /**
   * Chooses a batch. Only a run that drains also keeps the minimum of each balancer's pool. A deploy to a service's
   * only member does not drain by default, so the balancers' pools do not block it.
   */
  private chooseAmong(all: readonly MemberState[], pending: readonly string[], size: number) {
    return chooseBatch(all, this.options, pending, size, this.options.drains ? this.poolsView : undefined);
  }

  /**
   * Returns a reason to wait if the run does not know the pools well enough to drain the batch. Each run needs the
   * answer of the local agent. A deploy also needs the answer of every balancer, unless all instances of the batch are
   * down anyway.
   */
  private findStaleObstacle(batch: readonly string[]): Obstacle | undefined {
    if (this.poolsView === undefined) return undefined;
    const replaced = this.instances.filter(({ node }) => batch.includes(node));
    const isRepair = replaced.length > 0 && replaced.every((one) => this.isDown(one));
    const needsAllAnswers = this.options.isDeploy && !isRepair;
    return obstacleOf(needsAllAnswers ? findStaleConsumers(this.poolsView) : findLocalAgentFailure(this.poolsView));
  }

  /**
   * Whether the batch must wait until DNS clients have learned of the members that the run has just deployed. If only
   * those members would stay, a client with an old DNS answer would know no working address.
   */
  private needsDnsOverlap({ batch, reliedOn }: Extract<NextBatch, { batch: unknown }>): boolean {
    const { drainMs = 0, keepsServing, limitMs } = this.options;
    if (this.poolsView === undefined || batch.every((node) => keepsServing?.(node))) return false;
    const overlapMs = Math.min(dnsOverlapMs(this.poolsView, drainMs), limitMs / 2);
    const isNew = (node: string) => this.cluster.nowMs() - (this.firstHealthyMs.get(node) ?? -Infinity) < overlapMs;
    return reliedOn.length > 0 && reliedOn.every(isNew);
  }

  /** Updates the view of pools. An instance that a balancer lacks or cannot reach does not count as available. */
  private async pollPools(): Promise<void> {
    const { cluster, states } = this;
    if (!this.options.asksBalancers) return;
    this.poolsView = await cluster.fetchPools(this.instances.filter(({ serving }) => serving));
    this.whyUnserved = explainUnserved(this.poolsView);
    const deployed = new Set(cluster.deployedNodes());
    for (const [name, one] of states) states.set(name, this.updateMemberState(one.member, deployed.has(name)));
  }

  private updateMemberState(member: ServiceProvider, isOk: boolean): MemberState {
    const { options, states, whyUnserved } = this;
    return updateMemberState(states.get(member.name), member, { ...options, whyUnserved }, isOk);
  }

  /**
   * Resolves to whether a failed check has removed the tag `role` from any member. Tags cannot show that, so the
   * members without a role are asked for their checks. They are asked only once in a run.
   */
  private async findLostRoles(): Promise<boolean> {
    if (this.hasAskedForRoles) return false;
    this.hasAskedForRoles = true;
    const withoutRole = [...this.states]
      .filter(([, { member }]) => member.status === "alive" && !member.tags["role"])
      .map(([name]) => name);
    let hasFound = false;
    await forEachTarget(withoutRole, async (node) => {
      const role = (await this.fetchChecksWithRetry(node)).find((check) => check.role !== undefined)?.role;
      if (role !== undefined) this.states.set(node, withLostRole(this.states.get(node)!, role));
      hasFound ||= role !== undefined;
    });
    return hasFound;
  }

  /**
   * Finds a member among `names` whose node check has no result yet. A member without the tag `check` counts as
   * healthy, but its agent may just have restarted, and its first check may still fail. So each such member is asked.
   */
  private async findUncheckedMember(names: readonly string[]): Promise<string | undefined> {
    for (const name of names) {
      if (Object.hasOwn(this.states.get(name)!.member.tags, healthTag)) continue;
      const checks = await this.fetchChecksWithRetry(name);
      if (checks.some(({ service, state }) => service === "" && state === "starting")) {
        this.awaitedFirstChecks.add(name);
        return name;
      }
      const hasJustEnded = this.awaitedFirstChecks.delete(name);
      if (!hasJustEnded) continue;
      // The check now has a result. Give gossip time to deliver the tag `check`, which shows that result.
      await this.cluster.sleep(pausePollMs);
      return name;
    }
    return undefined;
  }

  /**
   * Asks a member for its checks, with one retry. If both attempts fail, the result is [], and only the member's tags
   * count. A run must not depend on reaching a member that is not a target.
   */
  private async fetchChecksWithRetry(node: string): Promise<readonly CheckView[]> {
    return (await this.cluster.fetchChecks(node)) ?? (await this.cluster.fetchChecks(node)) ?? [];
  }

  /**
   * Waits until each deployed member is healthy or has failed, and `whyWait` returns undefined. If the time limit
   * passes first, the result is the reason why the run stops.
   */
  private async waitUntil(
    isStopped: () => boolean,
    whyWait: () => Promise<GateObstacle | undefined>,
  ): Promise<GateObstacle | undefined> {
    const { cluster } = this;
    const { asksBalancers, limitMs } = this.options;
    const beganMs = cluster.nowMs();
    const pause = (waitedMs: number) => {
      const leftMs = Math.max(0, limitMs - waitedMs);
      return asksBalancers ? Math.min(poolPollPauseMs(waitedMs, pollMs), leftMs) : pollMs;
    };
    for (let reported = ""; ; await cluster.sleep(pause(cluster.nowMs() - beganMs))) {
      const isOverdue = cluster.nowMs() - beganMs >= limitMs;
      const waitReason = await this.pollMembers(isOverdue);
      const obstacle = waitReason === undefined ? await whyWait() : { reason: waitReason };
      if (obstacle === undefined || isStopped()) return undefined;
      if (isOverdue)
        return {
          ...obstacle,
          reason: describeRunStop(`waiting ${formatDuration(limitMs)}: ${describeObstacle(obstacle)}`),
        };
      const { reason } = obstacle;
      if (reason === reported || cluster.nowMs() - beganMs < reportWaitAfterMs) continue;
      cluster.reportWait(reason);
      reported = reason;
    }
  }

  /**
   * Polls the members, updates `states`, and fails deployed members that are down. Resolves to a reason to wait, if
   * there is one.
   */
  private async pollMembers(isOverdue: boolean): Promise<string | undefined> {
    const members = await this.cluster.fetchMembers();
    if (members === undefined) return "the local agent does not answer";
    const deployed = new Set(this.cluster.deployedNodes());
    const listed = new Map(members.map((member) => [member.name, member]));
    for (const name of new Set([...listed.keys(), ...this.states.keys(), ...deployed])) {
      const member = listed.get(name) ?? { name, address: "", status: "forgotten", tags: {} };
      this.states.set(name, this.updateMemberState(member, deployed.has(name)));
    }
    const waitReasons = await Promise.all(
      [...deployed].map((node) => this.checkDeployed(this.states.get(node)!, isOverdue)),
    );
    return waitReasons.find((waitReason) => waitReason !== undefined);
  }

  /**
   * Checks one deployed member. Marks it as failed if one of its checks is down, or if it is still unhealthy when the
   * time is up. Otherwise resolves to a reason to wait, if there is one.
   */
  private async checkDeployed(one: MemberState, isOverdue: boolean): Promise<string | undefined> {
    const { name, status } = one.member;
    const why = whyNotHealthy(one, this.options);
    // A failing check of the `check` plugin can change any tag that the operator has configured, such as `role`. So any
    // change of the tags makes the run fetch the member's checks again.
    const tags = JSON.stringify(one.member.tags);
    const isKnown = this.tagsAtLastFetch.get(name) === tags || maintenanceOf(one.member) !== undefined;
    if (why === undefined && isKnown) return this.checkReadiness(one, isOverdue);
    const { isDeploy, service } = this.options;
    const checks = status === "alive" ? await this.cluster.fetchChecks(name) : [];
    if (checks !== undefined) this.tagsAtLastFetch.set(name, tags);
    const waitReason = why ?? (checks === undefined ? "it does not report its checks" : undefined);
    const failed = checks?.find((check) => check.state === "down" && (!isDeploy || check.service === service));
    const overdueReason = isOverdue ? waitReason : undefined;
    const failure = failed ? `${failed.name} is down: ${failed.result}` : overdueReason;
    if (failure === undefined)
      return waitReason ? `${name} has been deployed, but: ${waitReason}` : this.checkReadiness(one, isOverdue);
    this.cluster.markFailed(name, `down again after its script: ${failure}`, status === "alive" ? "unhealthy" : "lost");
    return undefined;
  }

  /**
   * For a member whose own checks pass: checks that the balancers use it, and that its URLs work. Resolves to a reason
   * to wait, if there is one. Fails the member if the time is up. A failing URL does not fail the member sooner,
   * because a proxy that serf-ts does not manage may need one of its own health checks to notice the new instances.
   */
  private async checkReadiness({ member }: MemberState, isOverdue: boolean): Promise<string | undefined> {
    const { cluster, urls } = this;
    const { name } = member;
    if (!this.firstHealthyMs.has(name)) this.firstHealthyMs.set(name, cluster.nowMs());
    const instances = watchedInstancesOf(member, this.options);
    const obstacle: (Obstacle & { readonly isFailing?: boolean }) | undefined =
      (await this.readiness?.checkReadiness(name, instances)) ?? (await urls?.checkReadiness(name, instances));
    if (obstacle === undefined) {
      this.urlFailures.delete(name);
      return undefined;
    }
    if (obstacle.isFailing) this.urlFailures.set(name, obstacle);
    // A failing URL gets `limitMs` in total, counted from when the member became healthy. That includes the pause after
    // its batch.
    const isUrlOverdue = obstacle.isFailing && cluster.nowMs() - this.firstHealthyMs.get(name)! >= this.options.limitMs;
    if (!isOverdue && !isUrlOverdue) return `${name} has been deployed, but: ${obstacle.reason}`;
    this.failUnready(name, obstacle);
    return undefined;
  }

  private failUnready(node: string, obstacle: Obstacle): void {
    this.cluster.markFailed(node, `its checks pass, but ${describeObstacle(obstacle)}`);
  }
}
