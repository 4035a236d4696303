/**
 * The state that a rolling run keeps for each member. These functions are pure.
 *
 * A member stays in each pool in which the run has seen it. If it loses its service or role during the run, it counts
 * as down in that pool. The exception is a run without a drain, where the member's own script may remove its service or
 * role. A member whose node check has failed stays down until that check passes.
 *
 * If a failed check has removed a member's role before the run, the member counts in that role's pool only while its
 * agent runs.
 */

import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import {
  hasFailedCheck,
  healthTag,
  isNodeHealthy,
  maintenanceOf,
  unknownVersion,
} from "../../base/cluster/services.ts";
import { isNodeDrain, isServiceDrain } from "../../services/drain-marks.ts";
import { instancesOf, isAvailable, type ServiceProvider, servicesOf } from "../../services/instances.ts";
import { crashedId, versionsIn } from "../../services/own/deployed.ts";

export interface Plan {
  readonly targets: ReadonlySet<string>;
  readonly minAvailable: number | undefined;
  /** The service that the operator has selected. */
  readonly service: string | undefined;
  /** The run drains, so the operator wants no outage. A member that has left the cluster then counts as down. */
  readonly drains?: boolean;
  /** In a deploy, only `service` counts as a pool. */
  readonly isDeploy?: boolean;
  /** Whether a target keeps serving requests while its script runs, as in a start-first deploy. */
  keepsServing?(node: string): boolean;
  readonly whyUnserved?: WhyUnserved | undefined;
}

/** Returns why a balancer sends no requests to an instance that is up, or undefined. */
export type WhyUnserved = (instance: ListedInstance) => string | undefined;

/** What one member contributes to one pool. */
export interface PoolMembership {
  readonly available: number;
  /**
   * Whether the member may be serving requests. Also true if its instances only seem unavailable, because of a drain, a
   * restart of its agent or an outdated list of instances.
   */
  readonly mayServe: boolean;
  /** Why a balancer does not use one of the member's instances. That instance does not count as available. */
  readonly unserved?: string | undefined;
}

export interface Tracked {
  /** The member as last seen. Its status is "forgotten" if the agent does not list it any more. */
  readonly member: ServiceProvider;
  /**
   * The member's pools, by name. A member that drops out of a pool stays in that pool as down. Otherwise the pool could
   * shrink to one member, and the default minimum of such a pool is 0.
   */
  readonly memberships: ReadonlyMap<string, PoolMembership>;
  readonly hasLostPool: boolean;
  /** A check of the whole node has failed. This stays true if a restart of the agent removes the tag `check`. */
  readonly isDown: boolean;
  readonly isDeployed: boolean;
  /** Set for a member of the latest batch: this same record as it was before the member's drain. */
  readonly whenChosen?: Tracked | undefined;
}

export const rolePrefix = "the role ";
const poolOfTargets = "the targets";
const down: PoolMembership = { available: 0, mayServe: false };

/** Returns a member's record, updated from the latest poll. `isOk`: the member's script has succeeded. */
export function observe(before: Tracked | undefined, member: ServiceProvider, plan: Plan, isOk = false): Tracked {
  const { whenChosen, hasLostPool, isDown: wasDown = false, isDeployed: wasDeployed = false } = before ?? {};
  const isAlive = member.status === "alive";
  const staysDown = wasDown && member.tags[healthTag] !== "up" && !whenChosen;
  const isDown = hasFailedCheck(member) || staysDown;
  const isDrained = isAlive && isInDrain(member, whenChosen);
  const isDeployed = wasDeployed || (isOk && isAlive && !isDrained);
  // In a run without a drain, the script may move the member to other pools. The former pools are then forgotten.
  const hasMoved = isDeployed && !wasDeployed && !hasLostPool && !plan.drains;
  const former = hasMoved ? [] : [...(before?.memberships.keys() ?? [])];
  const memberships = membershipsOf(member, plan, former);
  const isOut = isDown || member.tags["weight"] === "0";
  if (isDrained || isOut)
    for (const pool of memberships.keys()) memberships.set(pool, { available: 0, mayServe: isDrained });
  const lost = former.filter((pool) => !memberships.has(pool));
  for (const pool of lost) memberships.set(pool, down);
  return { member, memberships, hasLostPool: lost.length > 0, isDown, isDeployed, whenChosen };
}

/** Adds a member, as down, to the pool of a role that a failed check had removed before the run began. */
export function withLostRole(one: Tracked, role: string): Tracked {
  return { ...one, memberships: new Map(one.memberships).set(rolePrefix + role, down), hasLostPool: true };
}

/** Returns why a deployed member is not healthy, if so. Maintenance that an operator has set counts as healthy. */
export function whyNotHealthy({ member, isDown }: Tracked, plan: Plan): string | undefined {
  if (member.status !== "alive") return member.status === "forgotten" ? "not a member" : `marked as ${member.status}`;
  const instances = countedIn(member, plan);
  if (plan.service !== undefined && !instances.some(({ service }) => service === plan.service))
    return `it has no service ${plan.service}`;
  if (plan.isDeploy && versionsIn(instances).includes(unknownVersion)) return "its new instances are not known yet";
  if (maintenanceOf(member) !== undefined) return undefined;
  const lacking = instances.find((one) => !isAvailable(one) && one.health !== "maintenance");
  if (lacking !== undefined) return `${lacking.service} is ${lacking.health}`;
  return isNodeHealthy(member) && !isDown ? undefined : "it has the tag check=down";
}

/** Returns the member's instances that this run watches. A crashed program is included only in runs for its service. */
export function countedIn(member: ServiceProvider, { isDeploy, service }: Plan): ListedInstance[] {
  if (isDeploy) return instancesOf(member, service!);
  return servicesOf(member).filter((one) => one.id !== crashedId || one.service === service);
}

/**
 * Whether the run has drained the member. If the member's tags are full, a drain looks like maintenance without a
 * reason. Such maintenance counts as a drain if it began after the member was chosen for a batch.
 */
function isInDrain(member: ServiceProvider, whenChosen: Tracked | undefined): boolean {
  const reason = maintenanceOf(member);
  const isNew = whenChosen !== undefined && maintenanceOf(whenChosen.member) === undefined;
  return isNodeDrain(reason) || (reason === "" && isNew);
}

/**
 * Returns a member's pools: its services and its role, because balancers select by either. Targets that have neither
 * form one common pool.
 */
function membershipsOf(given: ServiceProvider, plan: Plan, former: readonly string[]): Map<string, PoolMembership> {
  const member = plan.drains && given.status === "left" ? { ...given, status: "failed" } : given;
  if (member.status === "left") return new Map();
  const isTarget = plan.targets.has(member.name);
  // A target starts as down in the selected service's pool, because the instances of a failed target can be unknown.
  const memberships = new Map(isTarget && plan.service !== undefined ? [[plan.service, down]] : []);
  for (const instance of countedIn(member, plan)) {
    const { service, available, health, outdated, reason, weight } = instance;
    const membership = memberships.get(service) ?? down;
    const serves = available && weight > 0;
    const isHidden = health === "starting" || isServiceDrain(reason) || outdated === true;
    const mayServe = membership.mayServe || serves || (member.status === "alive" && isHidden);
    const unserved = serves ? plan.whyUnserved?.(instance) : undefined;
    const counts = serves && !outdated && unserved === undefined;
    memberships.set(service, {
      available: membership.available + Number(counts),
      mayServe,
      unserved: membership.unserved ?? unserved,
    });
  }
  if (plan.isDeploy) return memberships;
  const { role = "" } = member.tags;
  const serves = member.status === "alive" && isNodeHealthy(member);
  const membership = { available: Number(serves), mayServe: serves };
  if (role !== "") memberships.set(rolePrefix + role, membership);
  else if (isTarget && memberships.size === 0 && former.every((pool) => pool === poolOfTargets))
    memberships.set(poolOfTargets, membership);
  return memberships;
}
