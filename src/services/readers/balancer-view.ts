import type { Route } from "./routes.ts";

/** What one balancer, or one program with `node.service`, does with an instance. */
export interface BalancerView extends Omit<Route, "endpoint" | "front" | "service"> {
  readonly member: string;
  /** The instance of the plugin, or "program". */
  readonly balancer: string;
}

/** "haproxy on lb-1, pool shop (shop.example): routed, reachable, 2 requests under way" */
export function describeBalancer({ balancer, host, isReachable, member, pool, requests, state }: BalancerView): string {
  const states = { routed: "routed", missing: "lacks it", doubtful: "an old worker still knows it", out: "not routed" };
  const facts = [
    states[state],
    ...(isReachable === undefined ? [] : [isReachable ? "reachable" : "NOT reachable from there"]),
    ...(requests === undefined ? [] : [`${requests} request${requests === 1 ? "" : "s"} under way`]),
  ];
  return `${balancer} on ${member}, pool ${pool}${host ? ` (${host})` : ""}: ${facts.join(", ")}`;
}
