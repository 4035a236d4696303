/** Decides whether the balancers take what a deploy has started. A member's own checks do not show that. */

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
  whyNotTaken,
  withCause,
} from "../../services/consumers/pools.ts";
import { isServiceDrain } from "../../services/drain-marks.ts";
import { describeNotes, findStranded, isPending, type Obstacle, obstacleOf, serversOf, takes } from "./pool-rules.ts";

/** The time that a pool gets to add an instance, if it may rightly leave it out. */
const followMsMax = 5_000;
/** The time that a balancer's check gets after its interval has passed. */
const checkSlackMs = 500;

interface ProofDeps {
  readonly limitMs: number;
  nowMs(): number;
  /** See `Balancers.look`. */
  lookAtPools(instances: readonly ListedInstance[], owner?: string): Promise<PoolsView>;
  keepsServing?(node: string): boolean;
  warn(text: string): void;
}

interface Unproved {
  /** The pools that took the member before its script, by `describePool`. */
  readonly formerPools: ReadonlyMap<string, Pool>;
  /** When its own checks were first known to pass again. */
  healthyMs?: number;
}

export class DeployProof {
  private readonly deps: ProofDeps;
  private readonly unproved = new Map<string, Unproved>();

  constructor(deps: ProofDeps) {
    this.deps = deps;
  }

  /** Records the pools that use a member. Call it before the member's script. */
  expect(node: string, { pools }: PoolsView): void {
    const former = pools.filter((pool) => serversOf(pool, node).some(getsRequests));
    this.unproved.set(node, { formerPools: new Map(former.map((pool) => [describePool(pool), pool])) });
  }

  /** Resolves to undefined once each pool that used the healthy member has taken it again. */
  async whyUnproved(node: string, instances: readonly ListedInstance[]): Promise<Obstacle | undefined> {
    const { keepsServing, limitMs, lookAtPools, nowMs } = this.deps;
    const open = this.unproved.get(node);
    if (open === undefined) return undefined;
    if (instances.some(({ reason }) => isServiceDrain(reason))) return { reason: "its drain has not ended" };
    open.healthyMs ??= nowMs();
    const ageMs = nowMs() - open.healthyMs;
    // Waits that only give the balancers time must end before the limit.
    const isWithin = (ms: number) => ageMs < Math.min(ms, limitMs / 2);
    const whyNotIn = (pool: Pool): ConsumerNote | undefined => {
      const { kind, member, name, problem, reader, servers } = pool;
      // In place, the last result of the balancer's check can still be that of the former version.
      const mayBeStale = servers.some(({ checkMs }) => checkMs !== undefined && isWithin(checkMs + checkSlackMs));
      if (mayBeStale && !keepsServing?.(node)) return { member, reader, reason: "waits for its own check" };
      if (isWithin(followMsMax) && servers.some(isPending)) return whyNotTaken(pool, servers);
      if (!open.formerPools.has(describePool(pool)) || pool.isStopped || servers.some(takes)) return undefined;
      if (servers.some(({ use }) => use !== "idle")) return whyNotTaken(pool, servers);
      // The new version may belong in another pool. With an own template, only a problem of the plugin shows a lack.
      const mayLack = isWithin(followMsMax) || (kind === "balancer" && problem !== noProblem);
      return mayLack ? { member, reader, reason: withCause(`lacks it in the pool ${name}`, problem) } : undefined;
    };
    const serving = instances.filter((one) => one.serving);
    const view = serving.length > 0 ? await lookAtPools(serving, node) : { behind: [], pools: [], unknown: [] };
    const formerMembers = [...open.formerPools.values()].map(({ member }) => member);
    const silent = findStranded(view).filter(({ member }) => member === "" || formerMembers.includes(member));
    const unheard = view.behind
      .filter(({ member }) => isWithin(followMsMax) || formerMembers.includes(member))
      .map((reader) => ({ ...reader, reason: "has not heard of that" }));
    const obstacle =
      obstacleOf([...silent, ...unheard]) ?? obstacleOf(view.pools.flatMap((pool) => whyNotIn(pool) ?? []));
    if (obstacle !== undefined) return obstacle;
    this.unproved.delete(node);
    this.warnIfShutOut(node, view);
    return undefined;
  }

  /** Warns of a deployed member that no pool sends requests to. Its `ok` does not show that the version works. */
  private warnIfShutOut(node: string, { pools }: PoolsView): void {
    const notes = pools.flatMap((pool) => whyNotTaken(pool, pool.servers) ?? []);
    if (notes.length > 0 && !pools.some(({ servers }) => servers.some(getsRequests)))
      this.deps.warn(`${node} has the version, but gets no requests: ${describeNotes(notes)}`);
  }
}

/**
 * For the end of a deploy, with a view of all serving instances: returns why clients may not get the new version. Only
 * a balancer's own answer counts as proof that they get it. DNS, files and programs do not test an instance.
 */
export function whySiteFails(view: PoolsView, deployed: readonly string[]): Obstacle | undefined {
  const targets = new Set(deployed);
  const targetsOf = ({ instances }: PoolServer) => instances.flatMap(({ node }) => (targets.has(node) ? node : []));
  const balancers = view.pools.filter(({ kind }) => kind === "balancer");
  const taken = new Set(balancers.flatMap(({ servers }) => servers.filter(takes).flatMap(targetsOf)));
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
  return [...pools.filter((pool) => isOfService(pool) && isEmpty(pool)).map(describePool), ...off];
}
