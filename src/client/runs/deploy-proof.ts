/** Decides whether the balancers take what a deploy has started. A member's own checks do not show that. */

import type { FormerPool } from "../../base/cluster/former-pool.ts";
import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { noProblem } from "../../base/errors.ts";
import {
  type ConsumerNote,
  describePool,
  getsRequests,
  isEmpty,
  type Pool,
  type PoolServer,
  type PoolsView,
  showPool,
  whyNotTaken,
  withCause,
} from "../../services/consumers/pools.ts";
import { isServiceDrain } from "../../services/drain-marks.ts";
import {
  describeNotes,
  findStranded,
  isPending,
  isUnreachable,
  type Obstacle,
  obstacleOf,
  serversOf,
  takes,
} from "./pool-rules.ts";

/** The time that a pool gets to add an instance, if it may rightly leave it out. */
const followMsMax = 5_000;
/** The time that a balancer's check gets after its interval has passed. */
const checkSlackMs = 500;

interface ProofDeps {
  readonly limitMs: number;
  nowMs(): number;
  /** See `RunConsumers.look`. */
  lookAtPools(instances: readonly ListedInstance[], owner?: string): Promise<PoolsView>;
  /** The instances of all members that count in the deploy. */
  instances(): readonly ListedInstance[];
  keepsServing?(node: string): boolean;
  /** The pools that have not taken a target again since an earlier deploy. */
  inheritedPools?(node: string): readonly FormerPool[];
  warn(text: string): void;
}

export class DeployProof {
  private readonly deps: ProofDeps;
  /** By member: the pools that took it before its script. */
  private readonly expected = new Map<string, readonly FormerPool[]>();
  /** By member: when its own checks were first known to pass again. */
  private readonly healthyMs = new Map<string, number>();
  private readonly proved = new Set<string>();

  constructor(deps: ProofDeps) {
    this.deps = deps;
  }

  /** Records the pools that use a member. Call it before the member's script. */
  expect(node: string, { pools }: PoolsView): void {
    const former = pools.filter((pool) => serversOf(pool, node).some(getsRequests));
    this.expected.set(node, former.map(toFormerPool));
  }

  /** A pool that has rejected the last attempt does not use the member any more, and must still take it again. */
  formerPoolsOf(node: string): FormerPool[] {
    const pools = [...(this.deps.inheritedPools?.(node) ?? []), ...(this.expected.get(node) ?? [])];
    return [...new Map(pools.map((pool) => [pool.name, pool])).values()];
  }

  /** A member that already had the version needs a proof only if the deploy of that version has left none. */
  isProved(node: string): boolean {
    if (this.proved.has(node)) return true;
    const hasHadItsTurn = this.expected.has(node);
    return !hasHadItsTurn && this.formerPoolsOf(node).length === 0;
  }

  /** Resolves to undefined once each pool that used the healthy member has taken it again. */
  async whyUnproved(node: string, instances: readonly ListedInstance[]): Promise<Obstacle | undefined> {
    const { keepsServing, limitMs, lookAtPools, nowMs } = this.deps;
    if (this.isProved(node)) return undefined;
    if (instances.some(({ reason }) => isServiceDrain(reason))) return { reason: "its drain has not ended" };
    if (!this.healthyMs.has(node)) this.healthyMs.set(node, nowMs());
    const ageMs = nowMs() - this.healthyMs.get(node)!;
    // Waits that only give the balancers time must end before the limit.
    const isWithin = (ms: number) => ageMs < Math.min(ms, limitMs / 2);
    const serving = instances.filter((one) => one.serving);
    const view = serving.length > 0 ? await lookAtPools(serving, node) : { behind: [], pools: [], unknown: [] };
    const formerPools = this.formerPoolsOf(node);
    const owed = keepsServing?.(node) ? formerPools : await this.withoutNewLeaders(formerPools, view);
    const whyNotIn = (pool: Pool): ConsumerNote | undefined => {
      const { kind, member, name, problem, consumer, servers } = pool;
      // In place, the last result of the balancer's check can still be that of the former version.
      const mayBeStale = servers.some(({ checkMs }) => checkMs !== undefined && isWithin(checkMs + checkSlackMs));
      if (mayBeStale && !keepsServing?.(node)) return { member, consumer, reason: "waits for its own check" };
      if (isWithin(followMsMax) && servers.some(isPending)) return whyNotTaken(pool, servers);
      const isOwed = owed.some((one) => one.name === describePool(pool));
      if (!isOwed || pool.isStopped || servers.some(takes)) return undefined;
      if (servers.some(({ use }) => use !== "idle")) return whyNotTaken(pool, servers);
      // The new version may belong in another pool. With an own template, only a problem of the plugin shows a lack.
      const mayLack = isWithin(followMsMax) || (kind === "balancer" && problem !== noProblem);
      return mayLack ? { member, consumer, reason: withCause(`lacks it in the pool ${name}`, problem) } : undefined;
    };
    const formerMembers = formerPools.map(({ member }) => member);
    const silent = findStranded(view).filter(({ member }) => member === "" || formerMembers.includes(member));
    const unheard = view.behind
      .filter(({ member }) => isWithin(followMsMax) || formerMembers.includes(member))
      .map((consumer) => ({ ...consumer, reason: "has not heard of that" }));
    const unknown = [...silent, ...unheard];
    const obstacle = obstacleOf(unknown.length > 0 ? unknown : view.pools.flatMap((pool) => whyNotIn(pool) ?? []));
    if (obstacle !== undefined) return obstacle;
    this.proved.add(node);
    this.warnIfShutOut(node, view);
    return undefined;
  }

  /** Leaves out the pools that reject the member of the view, and in which a standby has begun to work in its place. */
  private async withoutNewLeaders(formerPools: readonly FormerPool[], { pools }: PoolsView) {
    const rejecting = new Set(pools.filter(({ servers }) => servers.some(isUnreachable)).map(describePool));
    const standbys = new Set(formerPools.filter(({ name }) => rejecting.has(name)).flatMap((one) => one.standbys));
    const instances = this.deps.instances().filter(({ node, serving }) => serving && standbys.has(node));
    if (instances.length === 0) return formerPools;
    const ofStandbys = await this.deps.lookAtPools(instances);
    const now = new Map(ofStandbys.pools.map((pool) => [describePool(pool), pool]));
    const hasNewLeader = ({ name, standbys }: FormerPool) => {
      const pool = rejecting.has(name) ? now.get(name) : undefined;
      return pool !== undefined && standbys.some((node) => serversOf(pool, node).some(takes));
    };
    return formerPools.filter((one) => !hasNewLeader(one));
  }

  /** Warns of a deployed member that no pool sends requests to. Its `ok` does not show that the version works. */
  private warnIfShutOut(node: string, { pools }: PoolsView): void {
    const notes = pools.flatMap((pool) => whyNotTaken(pool, pool.servers) ?? []);
    const isUsed = pools.some(({ servers }) => servers.some(getsRequests));
    if (notes.length > 0 && !isUsed)
      this.deps.warn(`${node} has the version, but gets no requests: ${describeNotes(notes)}`);
  }
}

function toFormerPool(pool: Pool): FormerPool {
  const nodesOf = (servers: readonly PoolServer[]) =>
    servers.flatMap(({ instances }) => instances.map(({ node }) => node));
  const working = new Set(nodesOf(pool.servers.filter(getsRequests)));
  const standbys = new Set(nodesOf(pool.servers.filter(isUnreachable)).filter((node) => !working.has(node)));
  return { name: describePool(pool), member: pool.member, standbys: [...standbys] };
}

/**
 * For the end of a deploy, with a view of all serving instances: returns why clients may not get the new version. Only
 * a balancer's own answer counts as proof that they get it. DNS, files and programs do not test an instance.
 */
export function whySiteFails(view: PoolsView, deployed: readonly string[]): Obstacle | undefined {
  const targets = new Set(deployed);
  const targetsOf = ({ instances }: PoolServer) => instances.flatMap(({ node }) => (targets.has(node) ? node : []));
  const consumers = view.pools.filter(({ kind }) => kind === "balancer");
  const taken = new Set(consumers.flatMap(({ servers }) => servers.filter(takes).flatMap(targetsOf)));
  const whyNotServed = (pool: Pool): ConsumerNote | undefined => {
    const isStuck = pool.problem !== noProblem && isEmpty(pool) && pool.servers.some(isPending);
    if (isStuck) return whyNotTaken(pool, pool.servers);
    // Without a problem of the plugin, a server is missing only because the operator holds it back.
    const tested = pool.servers.filter((server) => server.use !== "missing" && targetsOf(server).length > 0);
    if (pool.kind !== "balancer" || tested.some(takes)) return undefined;
    // If another balancer takes the member, the fault lies with this one, and a warning is enough.
    const shutOut = tested.filter((server) => !targetsOf(server).some((node) => taken.has(node)));
    return whyNotTaken(pool, shutOut);
  };
  return obstacleOf([...findStranded(view), ...view.pools.flatMap((pool) => whyNotServed(pool) ?? [])]);
}

/** Names the pools of the service that have no instance which takes requests. */
export function findEmptyPools({ pools, unknown }: PoolsView): string[] {
  const isOfService = ({ kind, servers, service }: Pool) =>
    kind !== "program" && (service !== "" || servers.length > 0);
  const off = unknown
    .filter(({ kind }) => kind === "off")
    .map(({ member }) => `the balancer of ${member}, which is off`);
  return [...pools.filter((pool) => isOfService(pool) && isEmpty(pool)).map(showPool), ...off];
}
