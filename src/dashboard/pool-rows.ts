/** Turns the state of the load balancers into one row for each pool, for the page and the API. No I/O. */

import type { InferOutput } from "valibot";
import { type Balancers, explainEmptyPool } from "../services/consumers/outages.ts";
import {
  describeNote,
  isEmpty,
  isFailing,
  type Pool,
  showPool,
  type UnknownConsumer,
  whyNotTaken,
} from "../services/consumers/pools.ts";
import type { balancerPool } from "./schemas.ts";

export type PoolRow = InferOutput<typeof balancerPool>;

/** `servicesOf` returns the services of a member whose balancer has not listed its pools. */
export function poolRows(found: Balancers, servicesOf: (member: string) => string[]): PoolRow[] {
  const withoutPools = ({ member, consumer }: Pick<Pool, "member" | "consumer">) => ({
    ...{ member, balancer: consumer, name: "", services: servicesOf(member) },
    ...{ hosts: [], ports: [], servers: [] },
  });
  return [
    ...found.pools.map(rowOf),
    ...found.unknown.map((note) => ({ ...withoutPools(note), ...judgeNote(note, found) })),
    ...found.standby.map((one) => ({
      ...withoutPools(one),
      state: "standby" as const,
      reason: "it is off, and its services have another balancer",
    })),
  ];
}

function rowOf(pool: Pool): PoolRow {
  const { member, name, consumer, servers, service } = pool;
  return {
    member,
    balancer: consumer,
    name,
    services: service === "" ? [] : [service],
    ...judgePool(pool),
    hosts: [...new Set(servers.flatMap(({ host }) => host || []))],
    ports: [...new Set(servers.flatMap(({ front }) => front ?? []))],
    servers: servers.map(({ endpoint, instances: [first], use }) => ({
      endpoint,
      use,
      ...(first && { node: first.node }),
    })),
  };
}

function judgePool(pool: Pool): Pick<PoolRow, "state" | "reason"> {
  if (isEmpty(pool)) return { state: "down", reason: explainEmptyPool(pool) };
  // A failing server whose instance is down does not impair the pool, because the fault lies with the instance.
  const failing = pool.servers.filter((one) => isFailing(one) && one.instances.some(({ serving }) => serving));
  const note = whyNotTaken(pool, failing);
  return note ? { state: "impaired", reason: `${showPool(pool)} ${note.reason}` } : { state: "up", reason: "" };
}

function judgeNote(note: UnknownConsumer, { unresponsive }: Balancers): Pick<PoolRow, "state" | "reason"> {
  if (note.kind === "off") return { state: "down", reason: `the member ${describeNote(note)}` };
  return { state: unresponsive.includes(note) ? "down" : "unknown", reason: describeNote(note) };
}
