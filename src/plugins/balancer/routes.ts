/** The actions `routes` and `reach`: what the running load balancer does with some endpoints. */

import { parseEndpoint } from "../../base/address.ts";
import { healthTag, maintenanceTag } from "../../base/cluster/services.ts";
import { isEndpoint, type Reader, type Route, textLengthMax } from "../../services/readers/routes.ts";
import type { PluginContext, PluginMember } from "../plugin.ts";
import { table } from "../text/table.ts";
import type { PoolsModel } from "./pools.ts";
import type { RunningServer } from "./program.ts";

const usage = "ADDRESS:PORT|MEMBER...";
export const routeActions = {
  routes: { usage, doc: "Shows which pools route to these servers, and their open requests.", open: true },
  reach: { usage, doc: "Shows the routes, and tests whether the servers accept a connection.", open: true },
} as const;

/** One lost packet must not make a server count as unreachable. */
const connectMsMax = 2_500;
const testsMax = 128;

/** Returns the endpoints that the words name. A member stands for its servers, unless another member has them too. */
export function endpointsIn(
  words: readonly string[],
  members: readonly PluginMember[],
  modelOf: (members: readonly PluginMember[]) => PoolsModel,
): Set<string> {
  const names = new Set(words);
  const named = members.filter(({ name }) => names.has(name));
  const endpoints = new Set(words.filter(isEndpoint));
  if (named.length === 0) return endpoints;
  const ofOthers = new Set(modelOf(members.filter(({ name }) => !names.has(name))).servers.values());
  for (const endpoint of modelOf(named.map(asIfServing)).servers.values())
    if (!ofOthers.has(endpoint)) endpoints.add(endpoint);
  return endpoints;
}

function asIfServing(member: PluginMember): PluginMember {
  const { [healthTag]: _, [maintenanceTag]: __, ...tags } = member.tags;
  const instances = member.instances?.map((one) => ({ ...one, verdict: "up" as const, maintenance: undefined }));
  return { ...member, status: "alive", tags, ...(instances && { instances }) };
}

/**
 * Compares the running servers with the `wanted` ones. An operator's template can leave servers out or rename pools,
 * so only with the built-in one is a server known to be missing.
 */
export function routesOf(
  endpoints: ReadonlySet<string>,
  running: readonly RunningServer[],
  wanted: PoolsModel,
  hasOwnTemplate: boolean,
): Route[] {
  const services = new Map(wanted.pools.map(({ name, service }) => [name, service]));
  const routes = new Map<string, Route>();
  for (const { isDown, ...server } of running) {
    const route = { ...server, service: services.get(server.pool) ?? "", ...(isDown && { isReachable: false }) };
    routes.set(`${server.pool} ${server.endpoint}`, route);
  }
  for (const { name: pool, service, servers } of hasOwnTemplate ? [] : wanted.pools) {
    for (const { endpoint } of servers.filter((server) => endpoints.has(server.endpoint))) {
      const { state, requests = 0 } = routes.get(`${pool} ${endpoint}`) ?? {};
      if (state !== "routed")
        routes.set(`${pool} ${endpoint}`, { pool, service, endpoint, state: "missing", requests });
    }
  }
  return [...routes.values()];
}

/** Connects from the balancer's machine, and only to servers that the balancer routes to anyway. */
export async function withReachability(routes: readonly Route[], { pools }: PluginContext<object>): Promise<Route[]> {
  const isUntested = ({ state, isReachable }: Route) => state === "routed" && isReachable === undefined;
  const untested = [...new Set(routes.filter(isUntested).map(({ endpoint }) => endpoint))].slice(0, testsMax);
  const results = new Map<string, boolean>();
  await Promise.all(
    untested.map(async (endpoint) => {
      const { address, port } = parseEndpoint(endpoint)!;
      results.set(endpoint, (await pools!.connect(address, port, connectMsMax)) === "accepted");
    }),
  );
  return routes.map((route) => {
    const isReachable = isUntested(route) ? results.get(route.endpoint) : undefined;
    return isReachable === undefined ? route : { ...route, isReachable };
  });
}

/** Adds where each pool takes its clients. */
export function withFronts(routes: readonly Route[], model: PoolsModel | undefined): Route[] {
  const fronts = new Map(
    model?.pools.map(({ bind, host: hosts, name }) => {
      const front = Number(/^(?:\S*:)?(\d+)(\s|$)/.exec(bind[0] ?? "")?.[1]);
      const host = hosts.join(", ").slice(0, textLengthMax);
      return [name, { ...(front > 0 && { front }), ...(host !== "" && { host }) }];
    }),
  );
  return routes.map((route) => ({ ...route, ...fronts.get(route.pool) }));
}

export function routesReport(json: Omit<Reader, "name">) {
  const rows = json.routes.map(({ pool, endpoint, state, isReachable, requests }) => {
    const reachable = isReachable === undefined ? "-" : isReachable ? "yes" : "no";
    return [pool, endpoint, state, reachable, String(requests ?? "-")];
  });
  const none = json.state === "known" ? "No pool has these servers" : "";
  const listed = rows.length > 0 ? table([["Pool", "Server", "State", "Reachable", "Requests"], ...rows]) : none;
  return { json, text: [listed, json.problem].filter((part) => part !== "").join("\n") };
}
