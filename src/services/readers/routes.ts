/**
 * What a member says about endpoints: the question, the answer, and their limits. A *reader* sends requests to
 * instances: a load balancer, a template, the plugin `dns`, or a program with `node.service`. Both messages are JSON.
 */

import { formatEndpoint, parseEndpoint } from "../../base/address.ts";
import { utf8Decode } from "../../base/bytes.ts";

export const endpointsMax = 16_384;
export const questionBytesMax = 1024 * 1024;
export const answerBytesMax = 8 * 1024 * 1024;
const readersMax = 256;
const routesMax = 65_536;
export const textLengthMax = 500;

export interface RouteQuestion {
  /** Such as "10.0.0.2:8000". */
  readonly endpoints: readonly string[];
  /** The services of these endpoints. Empty stands for all. */
  readonly services: readonly string[];
  /**
   * The members that drain the endpoints. Without `services` they drain as a whole, so their servers in pools by tag
   * count too. If no member drains, the question is whether balancers can reach the endpoints.
   */
  readonly draining: readonly string[];
  /** The member of the endpoints, if none drains. On another machine, an address such as 127.0.0.1 is another server. */
  readonly owner?: string;
}

/**
 * - `routed`: new requests can go to the endpoint.
 * - `missing`: it belongs in the pool, but the running balancer lacks it or holds it back.
 * - `doubtful`: only an old worker still has it, and nobody can tell whether that sends it one more request.
 * - `out`: it gets no new request.
 */
export type RouteState = (typeof routeStates)[number];
const routeStates = ["routed", "missing", "doubtful", "out"] as const;

/** One endpoint in one pool. */
export interface Route {
  readonly pool: string;
  /** Empty for a pool by tag. */
  readonly service: string;
  readonly endpoint: string;
  readonly state: RouteState;
  /** Absent if it was not tested. */
  readonly isReachable?: boolean;
  /** The requests, WebSockets and TCP connections that are under way. Absent if the reader cannot count them. */
  readonly requests?: number;
  /** A port at which the pool takes its clients, if the plugin opens one. */
  readonly front?: number;
  /** The hosts for which the pool takes requests, if it is a site. */
  readonly host?: string;
}

/**
 * - `known`: `routes` is complete.
 * - `partial`: `routes` is true, but the balancer has workers that cannot be asked.
 * - `blind`: the reader cannot know where its requests go, as with DNS.
 * - `silent`: it should know, but has not answered.
 */
export type ReaderState = (typeof readerStates)[number];
const readerStates = ["known", "partial", "blind", "silent"] as const;

/** The name of the reader that a program with `node.service` is. */
export const programReader = "program";

export interface Reader {
  /** The instance of a plugin, or `programReader`. */
  readonly name: string;
  readonly state: ReaderState;
  /** Why it does not know all routes, or why it cannot follow the members. Otherwise empty. */
  readonly problem: string;
  readonly routes: readonly Route[];
}

export interface RouteAnswer {
  /** The member has not heard of the drain yet, so its readers may still begin to route. With `owner`: of the instances. */
  readonly isBehind: boolean;
  readonly readers: readonly Reader[];
}

/** Why a member has not answered. "older" also stands for HashiCorp Serf, and "silent" for one that is alive. */
export type Absence = "older" | "silent" | "failed" | "left";

export type MemberRoutes = { readonly member: string } & (
  | RouteAnswer
  | { readonly absence: Absence; readonly problem: string }
);

/** Returns undefined if the message is invalid. */
export function decodeQuestion(bytes: Uint8Array): RouteQuestion | undefined {
  return readQuestion(parse(bytes));
}

export function readQuestion(json: unknown): RouteQuestion | undefined {
  const { endpoints, services, draining, owner = "" } = Object(json);
  const isValid =
    isListOf(endpoints, endpointsMax, isEndpoint) &&
    isListOf(services, endpointsMax, isText) &&
    isListOf(draining, endpointsMax, isText) &&
    isText(owner);
  return isValid ? { endpoints, services, draining, ...(owner !== "" && { owner }) } : undefined;
}

/** Returns undefined if the message is invalid. Drops the fields of later versions. */
export function decodeAnswer(bytes: Uint8Array): RouteAnswer | undefined {
  const { isBehind, readers } = Object(parse(bytes));
  if (typeof isBehind !== "boolean" || !isListOf(readers, readersMax, isReader)) return undefined;
  return {
    isBehind,
    readers: readers.map(({ name, state, problem, routes }) => ({
      name,
      state,
      problem,
      routes: routes.map(copyRoute),
    })),
  };
}

/** Whether the text is an IP address and a port, in the one form that `formatEndpoint` gives. */
export function isEndpoint(text: unknown): text is string {
  const endpoint = isText(text) ? parseEndpoint(text) : undefined;
  return endpoint !== undefined && formatEndpoint(endpoint) === text;
}

function isReader(json: unknown): json is Reader {
  const { name, state, problem, routes } = Object(json);
  return isText(name) && readerStates.includes(state) && isText(problem) && isListOf(routes, routesMax, isRoute);
}

function isRoute(json: unknown): json is Route {
  const { pool, service, endpoint, state, isReachable = false, requests = 0, front = 1, host = "" } = Object(json);
  const isCount = Number.isSafeInteger(requests) && requests >= 0;
  const isPort = Number.isInteger(front) && front > 0 && front <= 65_535;
  const hasTexts = isText(pool) && isText(host) && isText(service) && isEndpoint(endpoint);
  return hasTexts && routeStates.includes(state) && typeof isReachable === "boolean" && isCount && isPort;
}

function copyRoute({ pool, service, endpoint, state, isReachable, requests, front, host }: Route): Route {
  return {
    pool,
    service,
    endpoint,
    state,
    ...(isReachable !== undefined && { isReachable }),
    ...(requests !== undefined && { requests }),
    ...(front !== undefined && { front }),
    ...(host !== undefined && { host }),
  };
}

function isText(value: unknown): value is string {
  return typeof value === "string" && value.length <= textLengthMax;
}

function isListOf<T>(value: unknown, lengthMax: number, isEntry: (entry: unknown) => entry is T): value is T[] {
  return Array.isArray(value) && value.length <= lengthMax && value.every(isEntry);
}

function parse(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(utf8Decode(bytes));
  } catch {
    return undefined;
  }
}
