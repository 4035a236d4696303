/** Which targets of a rolling run can go next without taking a service down. Pure. */

import { drainReason, healthTag, isServing, maintenanceOf } from "../../base/services.ts";
import { instancesOf, isAvailable, type ServiceProvider, servicesOf } from "../../services/instances.ts";

export interface Situation {
  /** All members, because instances that are no targets serve too. */
  readonly members: readonly ServiceProvider[];
  /** The members as `FormerPools` remembers them. One that has left a pool since is down there. */
  readonly former?: readonly ServiceProvider[];
  readonly targets: readonly string[];
  /** The targets that have not begun, in their order. */
  readonly pending: readonly string[];
  readonly size: number;
  readonly minAvailable: number | undefined;
  /** The service that the operator has selected. */
  readonly service: string | undefined;
  /** A drain asks for no outage. A member that has left the cluster then counts as down, and not as gone. */
  readonly drains?: boolean;
}

/**
 * `emptied`: the pools from which the batch takes the last available instance. `reliedOn`: the members that go on serving
 * its pools, where those are few.
 */
export type NextBatch =
  | { readonly batch: readonly string[]; readonly emptied: readonly string[]; readonly reliedOn: readonly string[] }
  | { readonly waitsFor: string };

/** "maybe": it shows as not available, but only for a drain or a restart of its agent. */
type Serves = "yes" | "maybe" | "no";

const namedMax = 3;
const fewMax = 4;
const poolOfTargets = "the targets";
const rolePrefix = "the role ";

export function chooseBatch(situation: Situation): NextBatch {
  const { members, minAvailable, pending, service, size, targets } = situation;
  const isTarget = new Set(targets);
  const seats = allSeats(situation, isTarget);
  const pools = countPools(seats);
  const floors = new Map(
    [...pools].map(([key, { names }]) => {
      const isCovered = names.length === 1 || (size >= targets.length && names.every((name) => isTarget.has(name)));
      // Roles such as "canary" are small. The operator's floor is meant for the services of their members.
      const isSecondary = key.startsWith(rolePrefix) && (service !== undefined || names.length === 1);
      const hasServices = names.some((name) => seats.get(name)!.size > 1);
      const usual = isCovered ? 0 : 1;
      return [key, isSecondary && hasServices ? Math.min(usual, minAvailable ?? usual) : (minAvailable ?? usual)];
    }),
  );
  // The fix for the selected service must get through, whatever else its members have.
  const isFix = service !== undefined && members.every(({ name }) => (seats.get(name)!.get(service) ?? "no") === "no");
  const byName = new Map(members.map((member) => [member.name, member]));
  const rankOf = (name: string): number =>
    ["no", "maybe", "yes"].findIndex((it) => [...seats.get(name)!.values()].includes(it as Serves));
  const listDown = (key: string): string => {
    const down = pools.get(key)!.names.filter((name) => seats.get(name)!.get(key) !== "yes");
    const named = down.slice(0, namedMax).map((name) => `${name}: ${whyDown(byName.get(name))}`);
    return down.length === 0 ? "" : ` (${named.join(", ")}${down.length > namedMax ? ", …" : ""})`;
  };
  const batch: string[] = [];
  const emptied: string[] = [];
  let waitsFor: string | undefined;
  for (const name of pending
    .filter((one) => byName.get(one)?.status === "alive")
    .sort((a, b) => rankOf(a) - rankOf(b))) {
    const taken = [...seats.get(name)!].filter(([, serves]) => serves !== "no");
    const leftOf = (key: string, serves: Serves) => pools.get(key)!.available - Number(serves === "yes");
    const short =
      isFix || (minAvailable === undefined && isBroken(byName.get(name)!))
        ? undefined
        : taken.find(([key, serves]) => leftOf(key, serves) < floors.get(key)!);
    if (short !== undefined) {
      const [key] = short;
      waitsFor ??= `without ${name}, ${key} would have ${leftOf(...short)} available, and -min-available is ${floors.get(key)}${listDown(key)}`;
      continue;
    }
    for (const [key, serves] of taken) {
      pools.get(key)!.available = leftOf(key, serves);
      if (serves === "yes" && pools.get(key)!.available === 0) emptied.push(key);
    }
    if (batch.push(name) === size) break;
  }
  if (batch.length === 0) return { waitsFor: waitsFor ?? `${pending[0]} is not alive` };
  const keys = new Set(batch.flatMap((name) => [...seats.get(name)!.keys()]));
  const servers = [...keys]
    .filter((key) => pools.get(key)!.available <= fewMax)
    .flatMap((key) => pools.get(key)!.names.filter((name) => seats.get(name)!.get(key) === "yes"));
  return { batch, emptied, reliedOn: [...new Set(servers)].filter((name) => !batch.includes(name)) };
}

/** Returns what is wrong with a member that the run has deployed. An operator's maintenance is no fault. */
export function whyNotHealthy(member: ServiceProvider | undefined, selected: string | undefined): string | undefined {
  if (member?.status !== "alive") return member === undefined ? "not a member" : `marked as ${member.status}`;
  if (selected !== undefined && instancesOf(member, selected)[0] === undefined) return `it has no service ${selected}`;
  if (maintenanceOf(member) !== undefined) return undefined;
  const lacking = servicesOf(member).find((one) => !isAvailable(one) && one.health !== "maintenance");
  return lacking
    ? `${lacking.service} is ${lacking.health}`
    : isServing(member)
      ? undefined
      : "it has the tag check=down";
}

function countPools(seats: ReadonlyMap<string, ReadonlyMap<string, Serves>>) {
  const pools = new Map<string, { available: number; readonly names: string[] }>();
  for (const [name, own] of seats) {
    for (const [key, serves] of own) {
      const pool = pools.get(key) ?? { available: 0, names: [] };
      pools.set(key, pool);
      pool.names.push(name);
      if (serves === "yes") pool.available += 1;
    }
  }
  return pools;
}

function allSeats({ drains, former = [], members }: Situation, isTarget: ReadonlySet<string>) {
  const counted = (one: ServiceProvider) => (drains && one.status === "left" ? { ...one, status: "failed" } : one);
  const seatsByName = (list: readonly ServiceProvider[]) =>
    new Map(list.map((member) => [member.name, seatsOf(counted(member), isTarget.has(member.name))]));
  const seats = seatsByName(members);
  for (const [name, before] of seatsByName(former)) {
    const now = [...(seats.get(name) ?? [])].filter(([key]) => key !== poolOfTargets || before.has(key));
    seats.set(name, new Map([...[...before.keys()].map((key) => [key, "no"] as const), ...now]));
  }
  return seats;
}

/** A balancer can select by service or by role, so a member counts in both. Targets that have neither are one pool. */
function seatsOf(member: ServiceProvider, isTarget: boolean): ReadonlyMap<string, Serves> {
  if (member.status === "left") return new Map();
  const { role = "", weight } = member.tags;
  // A drain can end at any moment, so its member is no free choice.
  const isDrained = member.status === "alive" && maintenanceOf(member) === drainReason;
  const judge = (isUp: boolean, isStarting: boolean): Serves =>
    isDrained ? "maybe" : weight === "0" ? "no" : isUp ? "yes" : isStarting ? "maybe" : "no";
  const seats = new Map<string, Serves>();
  for (const { service, available, health, outdated, weight: own } of servicesOf(member)) {
    const serves = judge(available && own > 0 && !outdated, health === "starting" || (available && own > 0));
    if (serves === "yes" || (seats.get(service) ?? "no") === "no") seats.set(service, serves);
  }
  if (role !== "" || (isTarget && seats.size === 0))
    seats.set(
      role === "" ? poolOfTargets : rolePrefix + role,
      judge(member.status === "alive" && isServing(member), false),
    );
  return seats;
}

/** Its services are down, and no check says that it serves its role. So nothing may hold up its fix. */
function isBroken(member: ServiceProvider): boolean {
  const instances = servicesOf(member);
  return instances.length > 0 && instances.every(({ health }) => health === "down") && member.tags[healthTag] !== "up";
}

function whyDown(member: ServiceProvider | undefined): string {
  if (member?.status !== "alive") return member?.status ?? "forgotten";
  if (maintenanceOf(member) !== undefined) return "maintenance";
  return isServing(member) && member.tags["weight"] === "0" ? "weight 0" : "down";
}
