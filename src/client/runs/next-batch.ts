/** Which targets of a rolling run can go next without taking a service down. Pure. */

import {
  drainReason,
  isAvailable,
  isServing,
  maintenanceOf,
  type ServiceInstance,
  type ServiceProvider,
  servicesOf,
} from "../../base/services.ts";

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
}

export type NextBatch = { readonly batch: readonly string[] } | { readonly waitsFor: string };

/** "maybe": it shows as not available, but only for a drain or a restart of its agent. */
type Serves = "yes" | "maybe" | "no";

const poolOfTargets = "the targets";

export function chooseBatch(situation: Situation): NextBatch {
  const { members, minAvailable, pending, service, size, targets } = situation;
  const isTarget = new Set(targets);
  const seats = allSeats(situation, isTarget);
  const pools = new Map<string, { available: number; readonly names: string[] }>();
  for (const [name, own] of seats) {
    for (const [key, serves] of own) {
      const pool = pools.get(key) ?? { available: 0, names: [] };
      pools.set(key, pool);
      pool.names.push(name);
      if (serves === "yes") pool.available += 1;
    }
  }
  const floorOf = (key: string): number => {
    const { names } = pools.get(key)!;
    const isCovered = names.length === 1 || (size >= targets.length && names.every((name) => isTarget.has(name)));
    return minAvailable ?? (isCovered ? 0 : 1);
  };
  const floors = new Map([...pools.keys()].map((key) => [key, floorOf(key)]));
  // The fix for the selected service must get through, whatever else its members have.
  const isFix = service !== undefined && members.every(({ name }) => (seats.get(name)!.get(service) ?? "no") === "no");
  const alive = new Set(members.flatMap(({ name, status }) => (status === "alive" ? name : [])));
  const rankOf = (name: string): number =>
    ["no", "maybe", "yes"].findIndex((it) => [...seats.get(name)!.values()].includes(it as Serves));
  const batch: string[] = [];
  let waitsFor = `${pending[0]} is not alive`;
  for (const name of pending.filter((one) => alive.has(one)).sort((a, b) => rankOf(a) - rankOf(b))) {
    const taken = [...seats.get(name)!].filter(([, serves]) => serves !== "no");
    const leftOf = (key: string, serves: Serves) => pools.get(key)!.available - Number(serves === "yes");
    const short = isFix ? undefined : taken.find(([key, serves]) => leftOf(key, serves) < floors.get(key)!);
    if (short !== undefined) {
      const [key] = short;
      waitsFor = `without ${name}, ${key} would have ${leftOf(...short)} available, and -min-available is ${floors.get(key)}`;
      continue;
    }
    for (const [key, serves] of taken) pools.get(key)!.available = leftOf(key, serves);
    if (batch.push(name) === size) break;
  }
  return batch.length > 0 ? { batch } : { waitsFor };
}

/** Returns what is wrong with a member that the run has deployed. An operator's maintenance is no fault. */
export function whyNotHealthy(member: ServiceProvider | undefined): string | undefined {
  if (member?.status !== "alive") return member === undefined ? "not a member" : `marked as ${member.status}`;
  if (maintenanceOf(member) !== undefined) return undefined;
  const lacking = servicesOf(member).find((instance) => !isAvailable(instance));
  return lacking
    ? `${lacking.service} is ${lacking.health}`
    : isServing(member)
      ? undefined
      : "it has the tag check=down";
}

function allSeats({ former = [], members }: Situation, isTarget: ReadonlySet<string>) {
  const seatsByName = (list: readonly ServiceProvider[]) =>
    new Map(list.map((member) => [member.name, seatsOf(member, isTarget.has(member.name))]));
  const seats = seatsByName(members);
  for (const [name, before] of seatsByName(former)) {
    const now = [...(seats.get(name) ?? [])].filter(([key]) => key !== poolOfTargets || before.has(key));
    seats.set(name, new Map([...[...before.keys()].map((key) => [key, "no"] as const), ...now]));
  }
  return seats;
}

/** Members without a service count by their role. Targets that lack that too are one pool. */
function seatsOf(member: ServiceProvider, isTarget: boolean): ReadonlyMap<string, Serves> {
  // A drain can end at any moment, so its member is no free choice.
  const isDrained = member.status === "alive" && maintenanceOf(member) === drainReason;
  const instances = servicesOf(member);
  const servesOf = (one: ServiceInstance): Serves =>
    isAvailable(one) ? "yes" : isDrained || one.health === "starting" ? "maybe" : "no";
  if (instances.length > 0) return new Map(instances.map((one) => [one.service, servesOf(one)]));
  const { role = "" } = member.tags;
  if (member.status === "left" || (role === "" && !isTarget)) return new Map();
  const serves = member.status === "alive" && isServing(member) ? "yes" : isDrained ? "maybe" : "no";
  return new Map([[role === "" ? poolOfTargets : `the role ${role}`, serves]]);
}
