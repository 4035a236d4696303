import type * as v from "valibot";
import type { Dashboard } from "../dashboard.ts";
import { toJson } from "./json.ts";

/** A validated request to one route. */
export interface RouteRequest<Q, B> {
  /** The value of `{name}` in the route's path. Empty if the path has none. */
  readonly name: string;
  readonly query: Q;
  /** The checked JSON, or the bytes where the route takes a payload. */
  readonly body: B;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  /** The media type that the client prefers, among the types that the route offers. */
  readonly accepted: string;
  /** Fires when the answer is sent or the client has gone. */
  readonly signal: AbortSignal;
  /** Counts the answer as an open stream. Throws a Problem at the limit, so call it before any side effect. */
  openStream(): void;
}

/**
 * The response of a route. If the body is a list or an iterable, each part is sent when the client has read the
 * previous one.
 */
export interface RouteResponse {
  readonly status?: number;
  readonly type?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array | readonly string[] | AsyncIterable<string>;
}

/** A successful response as the OpenAPI document shows it. */
export interface ResponseDeclaration {
  readonly type: string;
  readonly schema?: v.GenericSchema;
  readonly example: unknown;
}

/** The declaration of a route. The validation of its requests and its OpenAPI entry are derived from it. */
export interface HttpRoute {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  /** "/v1/members/{name}" */
  readonly path: string;
  readonly summary: string;
  readonly description?: string;
  /** Set if the route changes something or shows keys. `-read-only` refuses such a route. */
  readonly changes?: true;
  /**
   * Who gets an answer without the token. "this-machine" holds only if the owner has set no token. It is for routes that
   * show no more than Prometheus needs: members, services and their states, but no logs, output or messages of plugins.
   */
  readonly openTo?: "all" | "this-machine";
  /** Set if the route supports conditional requests (`If-None-Match`). */
  readonly hasEtag?: true;
  readonly query: Readonly<Record<string, v.GenericSchema>>;
  /** The schema of a JSON body, or "payload" for a body of any bytes. */
  readonly body?: v.GenericSchema | "payload";
  /** An example of a request body, for the OpenAPI document. */
  readonly bodyExample?: unknown;
  /** The possible responses to a successful request. If the list is empty, the status is 204. */
  readonly answers: readonly ResponseDeclaration[];
  handle(request: RouteRequest<unknown, unknown>, dashboard: Dashboard): RouteResponse | Promise<RouteResponse>;
}

type BodyOf<B> = B extends "payload" ? Uint8Array : B extends v.GenericSchema ? v.InferOutput<B> : undefined;

/** Declares a route. It infers the types of the query and body that `handle` gets from the route's own schemas. */
export function defineRoute<
  const Q extends Readonly<Record<string, v.GenericSchema>> = Record<never, never>,
  const B extends v.GenericSchema | "payload" | undefined = undefined,
>(
  route: Omit<HttpRoute, "query" | "body" | "handle"> & {
    readonly query?: Q;
    readonly body?: B;
    handle(
      request: RouteRequest<{ readonly [K in keyof Q]: v.InferOutput<Q[K]> }, BodyOf<B>>,
      dashboard: Dashboard,
    ): RouteResponse | Promise<RouteResponse>;
  },
): HttpRoute {
  return { query: {}, ...route } as unknown as HttpRoute;
}

export function json(value: unknown, status = 200): RouteResponse {
  return { status, type: "application/json", body: toJson(value) };
}
