/**
 * One member can ask another where that member's consumers send their requests. This file has the JSON format and the
 * size limits of that question and its answer. A *consumer* sends requests to instances: a balancer, a template, the
 * `dns` plugin, or a program with `node.service`.
 */

import { formatEndpoint, parseEndpoint } from "../../base/address.ts";
import { utf8Decode } from "../../base/bytes.ts";
import { type ProblemCode, readProblemCode } from "../../platform/consumer-problem.ts";

export const endpointsMax = 16_384;
export const questionBytesMax = 1024 * 1024;
export const answerBytesMax = 8 * 1024 * 1024;
const consumersMax = 256;
export const routesMax = 65_536;
export const textLengthMax = 500;
/** The argument that makes a balancer's action `reach` list all its servers. See `RouteQuestion.isSurvey`. */
export const allServersArgument = "*";

export interface RouteQuestion {
  /** Such as "10.0.0.2:8000". */
  readonly endpoints: readonly string[];
  /** The services of these endpoints. An empty list stands for all services. */
  readonly services: readonly string[];
  /**
   * The members that drain the endpoints. If `services` is empty, whole members are drained, also from pools by tag.
   * If no member drains, the question is whether balancers can reach the endpoints.
   */
  readonly draining: readonly string[];
  /**
   * The member that has the endpoints, if `draining` is empty. It matters because an address such as 127.0.0.1 means a
   * different server on each machine.
   */
  readonly owner?: string;
  /**
   * Makes the question a *survey*: balancers list all their servers, not only `endpoints`. In a survey, a plugin makes
   * no test connections to servers that the balancer checks with its own health check.
   */
  readonly isSurvey?: boolean;
  /** The answer goes to a client that is not its agent's owner, so it must not have the messages of plugins. */
  readonly isPublic?: boolean;
}

/**
 * - `routed`: new requests can go to the endpoint.
 * - `missing`: the endpoint belongs in the pool, but the running balancer lacks it or holds it back.
 * - `doubtful`: only an old worker process of the balancer still has the endpoint, and may send it one more request.
 * - `out`: the endpoint gets no new request.
 */
export type RouteState = (typeof routeStates)[number];
const routeStates = ["routed", "missing", "doubtful", "out"] as const;

/** One endpoint in one pool. */
export interface PoolRoute {
  readonly pool: string;
  /** Empty for a pool by tag. */
  readonly service: string;
  readonly endpoint: string;
  readonly state: RouteState;
  /** Whether the consumer can reach the endpoint. Absent if that was not tested. */
  readonly isReachable?: boolean;
  /** The interval of the balancer's own health check. Absent if that check only opens a connection. */
  readonly checkMs?: number;
  /** The balancer's own check of this server has not run yet, or its last run failed. */
  readonly isChecking?: boolean;
  /** The operator has written this server into the configuration, so it does not depend on the members. */
  readonly isFixed?: boolean;
  /** The server's weight in this pool, if the consumer knows it. */
  readonly weight?: number;
  /** The requests, WebSockets and TCP connections that are under way. Absent if the consumer cannot count them. */
  readonly requests?: number;
  /** For a doubtful route: the number of client connections that old workers still have, if known. */
  readonly oldConnections?: number;
  /** A port at which the balancer accepts this pool's clients, if the plugin opens such a port. */
  readonly front?: number;
  /** If the pool is a site: the host names for which the pool takes requests. */
  readonly host?: string;
}

/** The facts about a pool that the routes in an answer do not show. */
export interface PoolSummary {
  readonly name: string;
  /** Empty for a pool by tag. */
  readonly service: string;
  /** The number of members that the pool would have if all members were healthy. */
  readonly members: number;
  /** The number of the pool's servers that should take requests, are not known to fail, and that the question has not named. */
  readonly unlisted: number;
  /** Only for a pool by tag. Agents of 1.1.0 neither send nor forward it. */
  readonly unlistedMembers?: UnlistedMembers;
}

/** The names of a pool's members whose servers the question has not named, such as members without a service. */
export interface UnlistedMembers {
  /** The members whose servers `PoolSummary.unlisted` counts. */
  readonly serving: readonly string[];
  /** The members that are out of the pool for now, have the weight 0, or have not yet passed the balancer's check. */
  readonly idle: readonly string[];
  /** The members whose servers fail the balancer's own check. */
  readonly failing: readonly string[];
}

/**
 * - `known`: `routes` is complete.
 * - `partial`: `routes` is correct, but the balancer has workers that cannot be asked.
 * - `blind`: the consumer cannot know where its requests go, as with DNS.
 * - `silent`: the consumer should know its routes, but has not answered.
 */
export type ConsumerState = (typeof consumerStates)[number];
const consumerStates = ["known", "partial", "blind", "silent"] as const;

/** The `Consumer.name` of a program that uses `node.service`. */
export const programConsumer = "program";

export interface Consumer {
  /** The name of the plugin instance, or `programConsumer`. */
  readonly name: string;
  readonly state: ConsumerState;
  /** Why the consumer does not know all routes, or cannot apply changes of the members. Otherwise empty. */
  readonly problem: string;
  /** The kind of `problem`, if the state is not "known". Agents of 1.1.0 neither send nor forward it. */
  readonly code?: ProblemCode;
  readonly routes: readonly PoolRoute[];
  /** The pools of a balancer, including empty ones. Absent in the answer about a drain. */
  readonly pools?: readonly PoolSummary[];
  /** For a consumer in the state "blind": the endpoints in the files that it writes. Each file counts as a pool. */
  readonly files?: readonly PoolRoute[];
  /** The balancer is switched off. */
  readonly isStopped?: boolean;
  /** Whether a plugin declares that it is a load balancer. Absent for a program. */
  readonly isBalancer?: boolean;
  /** For a standby balancer: the floating IP and port that it announces, while its machine does not have that IP. */
  readonly standbyAt?: string;
}

/** The result of a plugin's actions `routes` and `reach`. */
export interface PluginRoutes extends Omit<Consumer, "name"> {
  /** The endpoints in the balancer's file, if the running balancer uses different ones. A reload applies the file. */
  readonly staleFile?: readonly PoolRoute[];
}

export interface RouteAnswer {
  /**
   * True if the member has not received the drain yet, so its consumers may still begin to route to the drained
   * instances. For a question with `owner`: the member has not received the update that the owner's instances are up.
   */
  readonly isBehind: boolean;
  /** The member's consumers. Released agents send the field under this name. */
  readonly readers: readonly Consumer[];
  /** The member holds instances out of its pools if they have missed a release. 1.1.0 does not. */
  readonly holds?: true;
}

/**
 * Why a member has not answered. "older": the member is HashiCorp Serf, or a serf-ts that does not know the question.
 * "silent": the member is listed as alive or as restarting, but gave no valid answer.
 */
export type Absence = "older" | "silent" | "failed" | "left";

export interface AbsentMember {
  readonly absence: Absence;
  readonly problem: string;
  /**
   * The state of the member's balancer, if the member's tags show one. "unrelated" means that the balancer does not
   * serve the services in question, or that its floating IP is on another member.
   */
  readonly balancer?: "runs" | "off" | "unrelated";
  /**
   * The name of an agent that knows this member only from its data directory. Pruning the member through another agent
   * does not delete that record, so messages name this agent.
   */
  readonly savedBy?: string;
  /** Set if the member has failed, and its tags show that it manages no balancer. */
  readonly hasNoBalancer?: boolean;
}

export type MemberRoutes = { readonly member: string } & (RouteAnswer | AbsentMember);

export function decodeQuestion(bytes: Uint8Array): RouteQuestion | undefined {
  return readQuestion(parseJson(bytes));
}

export function readQuestion(json: unknown): RouteQuestion | undefined {
  const { endpoints, services, draining, owner = "", isSurvey, isPublic } = Object(json);
  const isValid =
    isListOf(endpoints, endpointsMax, isEndpoint) &&
    isListOf(services, endpointsMax, isText) &&
    isListOf(draining, endpointsMax, isText) &&
    isText(owner);
  if (!isValid) return undefined;
  const flags = { ...(isSurvey === true && { isSurvey }), ...(isPublic === true && { isPublic }) };
  return { endpoints, services, draining, ...(owner !== "" && { owner }), ...flags };
}

/** Returns undefined if the message is invalid. Drops the fields of later versions. */
export function decodeAnswer(bytes: Uint8Array): RouteAnswer | undefined {
  const { holds, isBehind, readers } = Object(parseJson(bytes));
  if (typeof isBehind !== "boolean" || !isListOf(readers, consumersMax, isConsumer)) return undefined;
  return {
    isBehind,
    ...(holds === true && { holds }),
    readers: readers.map(({ name, state, problem, code, routes, pools, files, isStopped, isBalancer, standbyAt }) => ({
      name,
      state,
      problem,
      ...(code !== undefined && { code: readProblemCode(code) }),
      routes: routes.map(copyRoute),
      ...(pools && { pools: pools.map(copySummary) }),
      ...(files && { files: files.map(copyRoute) }),
      ...(isStopped === true && { isStopped }),
      ...(typeof isBalancer === "boolean" && { isBalancer }),
      ...(isText(standbyAt) && { standbyAt }),
    })),
  };
}

/** Whether the text is an IP address and a port, in the one form that `formatEndpoint` gives. */
export function isEndpoint(text: unknown): text is string {
  const endpoint = isText(text) ? parseEndpoint(text) : undefined;
  return endpoint !== undefined && formatEndpoint(endpoint) === text;
}

export function isConsumer(json: unknown): json is Consumer {
  const { name, state, problem, routes, pools = [], files = [] } = Object(json);
  const hasLists =
    isListOf(routes, routesMax, isRoute) &&
    isListOf(files, routesMax, isRoute) &&
    isListOf(pools, routesMax, isPoolSummary);
  return isText(name) && consumerStates.includes(state) && isText(problem) && hasLists;
}

function isPoolSummary(json: unknown): json is PoolSummary {
  const { name, service, members, unlisted, unlistedMembers } = Object(json);
  const { serving, idle, failing } = Object(unlistedMembers);
  const hasNames =
    unlistedMembers === undefined || [serving, idle, failing].every((one) => isListOf(one, routesMax, isText));
  return isText(name) && isText(service) && isCount(members) && isCount(unlisted) && hasNames;
}

function isRoute(json: unknown): json is PoolRoute {
  const {
    pool,
    service,
    endpoint,
    state,
    isReachable = false,
    requests = 0,
    weight = 0,
    front = 1,
    host = "",
  } = Object(json);
  const hasNumbers = isCount(requests) && isCount(weight) && Number.isInteger(front) && front > 0 && front <= 65_535;
  const hasTexts = isText(pool) && isText(host) && isText(service) && isEndpoint(endpoint);
  return hasTexts && routeStates.includes(state) && typeof isReachable === "boolean" && hasNumbers;
}

function copySummary({ name, service, members, unlisted, unlistedMembers: names }: PoolSummary): PoolSummary {
  const unlistedMembers = names && { serving: names.serving, idle: names.idle, failing: names.failing };
  return { name, service, members, unlisted, ...(unlistedMembers && { unlistedMembers }) };
}

function copyRoute(route: PoolRoute): PoolRoute {
  const { pool, service, endpoint, state, isReachable, isChecking, isFixed, weight, requests, front, host } = route;
  return {
    pool,
    service,
    endpoint,
    state,
    ...(isReachable !== undefined && { isReachable }),
    ...(isCount(route.checkMs) && { checkMs: route.checkMs }),
    ...(isChecking === true && { isChecking }),
    ...(isFixed === true && { isFixed }),
    ...(weight !== undefined && { weight }),
    ...(requests !== undefined && { requests }),
    ...(isCount(route.oldConnections) && { oldConnections: route.oldConnections }),
    ...(front !== undefined && { front }),
    ...(host !== undefined && { host }),
  };
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

function isText(value: unknown): value is string {
  return typeof value === "string" && value.length <= textLengthMax;
}

function isListOf<T>(value: unknown, lengthMax: number, isEntry: (entry: unknown) => entry is T): value is T[] {
  return Array.isArray(value) && value.length <= lengthMax && value.every(isEntry);
}

function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(utf8Decode(bytes));
  } catch {
    return undefined;
  }
}
