/** The part of the view of pools that can show an outage. Files, DNS and programs never do. Pure. */

import { formatEndpoint } from "../../base/address.ts";
import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { hasPort, type ServiceProvider } from "../instances.ts";
import { readBalancerTag } from "./balancer-tag.ts";
import { describePool, type Pool, type PoolsView, type UnknownConsumer, whyNotTaken } from "./pools.ts";
import { endpointsMax, type RouteQuestion } from "./routes.ts";

export function questionAbout(instances: readonly ListedInstance[]): RouteQuestion {
  const endpoints = [...new Set(instances.filter(hasPort).map(formatEndpoint))].slice(0, endpointsMax);
  return { endpoints, services: [], draining: [] };
}

/** Returns the names of the members whose tags show a balancer. A template has the tag too, but no address in it. */
export function announcedBalancers(members: readonly Pick<ServiceProvider, "name" | "tags">[]): string[] {
  return members.flatMap(({ name, tags }) => (readBalancerTag(tags).some(({ frontend }) => frontend) ? name : []));
}

/** Returns the pools of HAProxy and nginx, without removed ones that only an old worker still has. */
export function balancerPools({ pools }: PoolsView): Pool[] {
  const isInUse = ({ isConfigured, servers }: Pool) => isConfigured || servers.some(({ use }) => use !== "idle");
  return pools.filter((pool) => pool.kind === "balancer" && isInUse(pool));
}

/**
 * Returns the balancers whose pools are unknown. An absent member counts only if it is `expected` to have one. A balancer
 * that has ended with its agent counts as retired, unless it was the last.
 */
export function unknownBalancers(view: PoolsView, expected: readonly string[]): UnknownConsumer[] {
  const pools = balancerPools(view);
  return view.unknown.filter(({ isBalancer, isSaved, kind, member, reader }) => {
    if (reader === "") return (isSaved || expected.includes(member)) && (kind !== "off" || pools.length === 0);
    return isBalancer && !pools.some((pool) => pool.member === member && pool.reader === reader);
  });
}

/** "the pool shop of haproxy on lb-1 cannot reach 10.0.0.2:8000" */
export function explainEmptyPool(pool: Pool): string {
  const reason = pool.isStopped ? `is off: ${pool.problem}` : whyNotTaken(pool, pool.servers)?.reason;
  return `${describePool(pool)} ${reason ?? "has no server that takes requests"}`;
}
