/**
 * Which targets of a rolling run can go next without taking a service down. Pure.
 *
 * A run takes a member whose services are all down even if its pool is at the default minimum, unless it has the tag
 * `check=up`. With `-service`, a minimum above 1 applies to services, and not to roles. If at most four instances would
 * remain, the run waits for the first result of their plugin `check`.
 */

import { healthTag, isServing, maintenanceOf } from "../../base/cluster/services.ts";
import { belowMinimum } from "../../rpc/run-replies.ts";
import { servicesOf } from "../../services/instances.ts";
import { type Plan, rolePrefix, type Tracked } from "./tracked.ts";

/**
 * `emptied`: the pools from which the batch takes the last available instance. `reliedOn`: the members that go on serving
 * its pools, where those are few.
 */
export type NextBatch =
  | { readonly batch: readonly string[]; readonly emptied: readonly string[]; readonly reliedOn: readonly string[] }
  | { readonly waitsFor: string };

interface Pool {
  readonly name: string;
  readonly members: readonly Tracked[];
  readonly minimum: number;
  available: number;
}

const namedMax = 3;
const fewMax = 4;

/** `all` includes members that are no targets, because they serve too. `pending` are the targets that have not begun. */
export function chooseBatch(all: readonly Tracked[], plan: Plan, pending: readonly string[], size: number): NextBatch {
  const { minAvailable, service } = plan;
  const pools = countPools(all, plan, size);
  // The fix for the selected service must get through, whatever else its members have.
  const isFix = service !== undefined && all.every(({ seats }) => !seats.get(service)?.mayServe);
  const alive = new Map(all.flatMap((one) => (one.member.status === "alive" ? [[one.member.name, one]] : [])));
  const batch: string[] = [];
  const emptied: string[] = [];
  let waitsFor: string | undefined;
  for (const one of pending.flatMap((name) => alive.get(name) ?? []).sort((a, b) => rankOf(a) - rankOf(b))) {
    const taken = [...one.seats].flatMap(([name, { available, mayServe }]) => {
      const pool = pools.get(name)!;
      return mayServe && !plan.keepsServing?.(one.member.name) ? { pool, left: pool.available - available } : [];
    });
    const isRepair = isFix || (minAvailable === undefined && isBroken(one));
    const short = isRepair ? undefined : taken.find(({ pool, left }) => left < pool.minimum);
    if (short !== undefined) {
      const { pool, left } = short;
      waitsFor ??= `without ${one.member.name}, ${pool.name} would have ${left} available, and ${belowMinimum} ${pool.minimum}${listDown(pool)}`;
      continue;
    }
    for (const { pool, left } of taken) {
      if (left === 0 && pool.available > 0) emptied.push(pool.name);
      pool.available = left;
    }
    if (batch.push(one.member.name) === size) break;
  }
  if (batch.length === 0) return { waitsFor: waitsFor ?? `${pending[0]} is not alive` };
  const isTaken = new Set(batch);
  const reliedOn = [...new Set(batch.flatMap((name) => [...alive.get(name)!.seats.keys()]))].flatMap((name) => {
    const rest = pools.get(name)!.members.filter((one) => serves(one, name) && !isTaken.has(one.member.name));
    return rest.length <= fewMax ? rest.map(({ member }) => member.name) : [];
  });
  return { batch, emptied, reliedOn: [...new Set(reliedOn)] };
}

function countPools(all: readonly Tracked[], plan: Plan, size: number): ReadonlyMap<string, Pool> {
  const { minAvailable, service, targets } = plan;
  const seated = new Map<string, Tracked[]>();
  for (const one of all) for (const name of one.seats.keys()) if (!seated.get(name)?.push(one)) seated.set(name, [one]);
  const pools = [...seated].map(([name, members]) => {
    const isOneBatch = size >= targets.size && members.every(({ member }) => targets.has(member.name));
    const usual = members.length === 1 || (isOneBatch && !plan.isDeploy) ? 0 : 1;
    // Roles such as "canary" are small. The operator's minimum is meant for the services of their members.
    const isSecondary = name.startsWith(rolePrefix) && (service !== undefined || members.length === 1);
    const limit = isSecondary && members.some(({ seats }) => seats.size > 1) ? usual : Infinity;
    const available = members.reduce((sum, { seats }) => sum + seats.get(name)!.available, 0);
    return [name, { name, members, available, minimum: Math.min(limit, minAvailable ?? usual) }] as const;
  });
  return new Map(pools);
}

function serves({ seats }: Tracked, pool: string): boolean {
  return seats.get(pool)!.available > 0;
}

/** Targets that are down go first, then those that may serve, and those that do serve last. */
function rankOf({ seats }: Tracked): number {
  return Math.min(2, ...[...seats.values()].map(({ available, mayServe }) => (available > 0 ? 2 : Number(mayServe))));
}

/** Whether all services of a member are down, and no check says that it serves its role. No minimum delays its fix. */
function isBroken({ member }: Tracked): boolean {
  const instances = servicesOf(member);
  return instances.length > 0 && instances.every(({ health }) => health === "down") && member.tags[healthTag] !== "up";
}

function listDown({ members, name }: Pool): string {
  const down = members.filter((one) => !serves(one, name));
  const named = down.slice(0, namedMax).map((one) => `${one.member.name}: ${whyDown(one, name)}`);
  return down.length === 0 ? "" : ` (${named.join(", ")}${down.length > namedMax ? ", …" : ""})`;
}

function whyDown({ member, seats }: Tracked, pool: string): string {
  if (member.status !== "alive") return member.status;
  const { unserved } = seats.get(pool)!;
  if (unserved !== undefined) return unserved;
  const isInMaintenance = servicesOf(member).some(
    ({ service, health }) => service === pool && health === "maintenance",
  );
  if (isInMaintenance || maintenanceOf(member) !== undefined) return "maintenance";
  if (member.outdated) return "its instances are not known";
  return isServing(member) && member.tags["weight"] === "0" ? "weight 0" : "down";
}
