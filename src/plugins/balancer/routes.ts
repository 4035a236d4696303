/** The actions `routes` and `reach`: they show whether the running load balancer sends requests to given endpoints. */

import { formatEndpoint, parseEndpoint } from "../../base/address.ts";
import { healthTag, maintenanceTag } from "../../base/cluster/services.ts";
import { table } from "../../base/text/columns.ts";
import type { AnnouncedBalancer } from "../../services/consumers/balancer-tag.ts";
import {
  isEndpoint,
  type PluginRoutes,
  type PoolRoute,
  type PoolSummary,
  textLengthMax,
} from "../../services/consumers/routes.ts";
import { isLocalAddress } from "../../services/instance-list.ts";
import type { PluginContext, PluginMember } from "../plugin.ts";
import { forEachLimited } from "../system.ts";
import type { RunningServer } from "./driver.ts";
import type { PoolOptions, PoolServer, PoolsModel } from "./pool-model.ts";

const usage = "ADDRESS:PORT|MEMBER...";
export const routeActions = {
  routes: { usage, doc: "Shows which pools route to these servers, and each server's open requests.", open: true },
  reach: { usage, doc: "Like `routes`, but also tests whether the servers accept a connection.", open: true },
} as const;

/** The time limit for a test connection. It is long enough that one lost packet does not make a server unreachable. */
const connectMsMax = 2_500;
const testsAtOnceMax = 128;
/**
 * All connection tests of one answer must start within this time, and further ones are skipped. Otherwise the last test
 * could end after the agent has stopped waiting for the answer.
 */
const testStartMsMax = 750;

/**
 * Turns the arguments of an action, "ADDRESS:PORT" or a member's name, into endpoints. A name stands for the endpoints
 * that the member has in the pools when it is healthy, except those that another member has too.
 */
export function resolveEndpoints(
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

/** Returns the member as it would be if it were alive, healthy and not in maintenance. */
export function asIfServing(member: PluginMember): PluginMember {
  const { [healthTag]: _, [maintenanceTag]: __, ...tags } = member.tags;
  const instances = member.instances?.map((one) => ({ ...one, verdict: "up" as const, maintenance: undefined }));
  return { ...member, status: "alive", tags, ...(instances && { instances }) };
}

/**
 * Turns the running servers into routes. Adds a "missing" route for each server that the pools should have (`wanted`),
 * but to which the balancer sends no requests. With an operator's template there are no "missing" routes, because that
 * template may leave out servers or rename pools on purpose.
 */
export function toPoolRoutes(
  endpoints: ReadonlySet<string>,
  running: readonly RunningServer[],
  wanted: PoolsModel,
  hasOwnTemplate: boolean,
): PoolRoute[] {
  const services = new Map(wanted.pools.map(({ name, service }) => [name, service]));
  const routes = new Map<string, PoolRoute>();
  for (const {
    checkMs,
    isChecking,
    isDown,
    isFixed,
    oldConnections,
    ownCheck: _,
    isServing: __,
    ...server
  } of running) {
    routes.set(`${server.pool} ${server.endpoint}${isFixed ? " fixed" : ""}`, {
      ...server,
      service: services.get(server.pool) ?? "",
      ...(isDown && { isReachable: false }),
      ...(checkMs && { checkMs }),
      ...(isChecking && { isChecking }),
      ...(isFixed && { isFixed }),
      ...(oldConnections && { oldConnections }),
    });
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

interface RouteTestInput {
  readonly wanted: PoolsModel;
  /** The same pools as `wanted`, as if all members were healthy. */
  readonly ifHealthy: PoolsModel;
  /** Whether the caller asks about all servers of all pools, as the dashboard does regularly. */
  readonly isSurvey: boolean;
  readonly servers: readonly RunningServer[];
}

/** Returns the servers of HAProxy's pools by tag. On a member without a service, only HAProxy checks the application. */
export function listCheckedByTag({ pools }: PoolsModel): string[] {
  return pools.filter(isCheckedByTag).flatMap(({ servers }) => servers.map(({ endpoint }) => endpoint));
}

function isCheckedByTag(pool: PoolOptions): boolean {
  return pool.service === "" && "check" in pool;
}

/** Completes the answer to `reach`: tests connections to the servers, and summarizes the pools. */
export async function testRoutes(
  found: PluginRoutes,
  { ifHealthy, isSurvey, servers, wanted }: RouteTestInput,
  context: Pick<PluginContext, "pools">,
): Promise<PluginRoutes> {
  const probed = new Set(wanted.pools.filter(needsConnectionTests).map(({ name }) => name));
  const tested = await withReachability(found.routes, context, (pool) => !isSurvey || probed.has(pool));
  const routes = withOwnChecks(tested, servers);
  return { ...found, routes: withSettings(routes, wanted), pools: summarizePools(routes, servers, wanted, ifHealthy) };
}

/** Sets `isReachable` by connecting from the balancer's machine. Tests only servers that the balancer routes to. */
export async function withReachability(
  routes: readonly PoolRoute[],
  { pools }: Pick<PluginContext, "pools">,
  isTested = (_pool: string) => true,
): Promise<PoolRoute[]> {
  const isUntested = ({ pool, state, isReachable }: PoolRoute) =>
    state === "routed" && isReachable === undefined && isTested(pool);
  const untested = [...new Set(routes.filter(isUntested).map(({ endpoint }) => endpoint))];
  const results = new Map<string, boolean>();
  const endMs = performance.now() + testStartMsMax;
  await forEachLimited(untested, testsAtOnceMax, async (endpoint) => {
    if (performance.now() > endMs) return;
    const { address, port } = parseEndpoint(endpoint)!;
    results.set(endpoint, (await pools.connect(address, port, connectMsMax)) === "accepted");
  });
  return routes.map((route) => {
    const isReachable = isUntested(route) ? results.get(route.endpoint) : undefined;
    return isReachable === undefined ? route : { ...route, isReachable };
  });
}

/**
 * Replaces the result of a failed test connection by the result of HAProxy's own health check, because a firewall may
 * let HAProxy through and block the agent. Such a route gets `checkMs`, the interval of that check. A deploy that
 * restarts a server at the same endpoint then knows how long to wait for a fresh result.
 */
function withOwnChecks(routes: readonly PoolRoute[], running: readonly RunningServer[]): PoolRoute[] {
  const checks = new Map(running.map(({ endpoint, ownCheck, pool }) => [`${pool} ${endpoint}`, ownCheck]));
  return routes.map((route) => {
    const { isReachable, ...rest } = route;
    const check = checks.get(`${route.pool} ${route.endpoint}`);
    if (isReachable !== false || check === undefined) return route;
    return {
      ...rest,
      checkMs: check.intervalMs,
      ...(check.result === "passed" ? { isReachable: true } : { isChecking: true }),
    };
  });
}

/**
 * Whether `reach` opens test connections to a pool's servers when it is asked about all servers. Two kinds of pools get
 * no tests:
 * - HAProxy's pools, which are those with the option `check`. HAProxy checks its servers itself, unless the operator
 *   has turned that off.
 * - A pool for ACME challenges, because certbot listens only while it renews a certificate.
 */
function needsConnectionTests(pool: PoolOptions): boolean {
  return !("check" in pool) && !pool.path.startsWith("/.well-known/acme-challenge");
}

/** Adds to each route the listening port and the host names of its pool, and the weight of its server. */
function withSettings(routes: readonly PoolRoute[], { pools }: PoolsModel): PoolRoute[] {
  const frontends = new Map<string, Pick<PoolRoute, "front" | "host">>();
  const weights = new Map<string, number>();
  for (const { bind, host: hosts, name, servers } of pools) {
    const front = Number(/^(?:\S*:)?(\d+)(\s|$)/.exec(bind[0] ?? "")?.[1]);
    const host = hosts.join(", ").slice(0, textLengthMax);
    frontends.set(name, { ...(front > 0 && { front }), ...(host !== "" && { host }) });
    for (const { endpoint, weight } of servers)
      weights.set(`${name} ${endpoint}`, Math.max(weight, weights.get(`${name} ${endpoint}`) ?? 0));
  }
  return routes.map((route) => {
    const weight = weights.get(`${route.pool} ${route.endpoint}`);
    return { ...route, ...frontends.get(route.pool), ...(weight !== undefined && { weight }) };
  });
}

/**
 * Counts for each pool its members, healthy or not, and its "unlisted" servers: those that should get requests, but
 * have no entry in `routes`. If an operator's template renames a pool, all its servers are unlisted. `ifHealthy` has
 * the same pools as `wanted`, as if all members were healthy.
 */
function summarizePools(
  routes: readonly PoolRoute[],
  running: readonly RunningServer[],
  wanted: PoolsModel,
  ifHealthy: PoolsModel,
): PoolSummary[] {
  const listed = new Set(routes.map(({ endpoint, pool }) => `${pool} ${endpoint}`));
  const found = new Map(running.map((one) => [`${one.pool} ${one.endpoint}`, one]));
  const runningPools = new Set(running.map(({ pool }) => pool));
  const membersOf = (servers: readonly PoolServer[]) =>
    new Set(servers.map(({ member }) => member.name.slice(0, textLengthMax)));
  return wanted.pools.map((pool, index) => {
    const { name, servers, service } = pool;
    const isUnlisted = ({ endpoint }: PoolServer) => !listed.has(`${name} ${endpoint}`);
    const isDown = ({ endpoint }: PoolServer) => found.get(`${name} ${endpoint}`)?.isDown === true;
    // A member that has just returned is wanted before HAProxy has it, and HAProxy has it before its first check.
    const needsProof = isCheckedByTag(pool) && runningPools.has(name);
    const mayCount = ({ endpoint }: PoolServer) => !needsProof || found.get(`${name} ${endpoint}`)?.isServing === true;
    const all = ifHealthy.pools[index]!.servers;
    const unlisted = servers.filter((server) => server.weight > 0 && isUnlisted(server) && mayCount(server));
    const summary = { name, service, members: membersOf(all).size, unlisted: unlisted.length };
    if (service !== "") return summary;
    const serving = membersOf(unlisted);
    const failing = membersOf(servers.filter(isUnlisted).filter(isDown)).difference(serving);
    const idle = membersOf(all.filter(isUnlisted)).difference(serving.union(failing));
    return { ...summary, unlistedMembers: { serving: [...serving], idle: [...idle], failing: [...failing] } };
  });
}

/**
 * Returns what this node announces about its balancer: the services, and an address. If the agent goes down, other
 * members connect to that address to learn whether the balancer still runs. A child process that listens only on local
 * addresses is not announced: nobody could test it, and it normally ends with its agent.
 */
export function buildAnnouncement(
  pools: readonly PoolOptions[],
  { hasOwnTemplate, isChild }: Readonly<Record<"hasOwnTemplate" | "isChild", boolean>>,
): AnnouncedBalancer | undefined {
  const frontends = pools.flatMap(({ bind }) => bind).flatMap(parseFrontendAddress);
  const open = frontends.find((one) => !isLocalAddress(parseEndpoint(one)?.address ?? ""));
  if (isChild && open === undefined) return undefined;
  const services = new Set(pools.map(({ service }) => service));
  return { frontend: open ?? frontends[0] ?? "", services: hasOwnTemplate || services.has("") ? [] : [...services] };
}

/**
 * Returns the address of a `bind` entry as ":PORT" or "ADDRESS:PORT". Returns nothing for a host name or a Unix socket.
 * Also returns nothing for the IPv6 wildcard "::", because that port may be closed at the member's own address.
 */
function parseFrontendAddress(bind: string): string[] {
  const [address = ""] = bind.split(/[\s,]/);
  const [, port] = /^(?:\*:|0\.0\.0\.0:|:)?(\d+)$/.exec(address) ?? [];
  if (port !== undefined) return [`:${port}`];
  const endpoint = parseEndpoint(address);
  return endpoint === undefined || endpoint.address === "::" ? [] : [formatEndpoint(endpoint)];
}

export function formatRoutes(json: PluginRoutes) {
  const rows = (json.files ?? json.routes).map(({ pool, endpoint, state, isReachable, requests }) => {
    const reachable = isReachable === undefined ? "-" : isReachable ? "yes" : "no";
    return [pool, endpoint, state, reachable, String(requests ?? "-")];
  });
  const none = json.state === "known" ? "No pool has these servers" : "";
  const listed = rows.length > 0 ? table([["Pool", "Server", "State", "Reachable", "Requests"], ...rows]) : none;
  return { json, text: [listed, json.problem].filter((part) => part !== "").join("\n") };
}
