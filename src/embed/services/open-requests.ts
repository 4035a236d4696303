/**
 * Counts the requests of this process that are under way, up to the last byte of their responses. The `Response` cannot
 * tell that: a body that nobody reads never ends. So this listens to Node's HTTP client, which Bun does not have.
 */

import { subscribe } from "node:diagnostics_channel";

/** The requests under way, by origin. */
const open = new Map<string, Set<object>>();
let isListening = false;

/** Sends a request, and counts it until its response has arrived or failed. */
export async function countedFetch(endpoint: string, path: string, init: RequestInit): Promise<Response> {
  if (!isListening) listen();
  const { origin } = new URL(`http://${endpoint}`);
  const requests = open.get(origin) ?? new Set();
  // This entry stands for the request until its headers arrive. The HTTP client's own entry then follows the body.
  const call = {};
  open.set(origin, requests.add(call));
  try {
    return await fetch(`http://${endpoint}${path}`, init);
  } finally {
    remove(origin, call);
  }
}

export function countRequests(endpoint: string): number {
  return open.get(new URL(`http://${endpoint}`).origin)?.size ?? 0;
}

function listen(): void {
  isListening = true;
  const on = (step: string, handle: (origin: string, request: object) => void) =>
    subscribe(`undici:request:${step}`, (message) => {
      const { request } = message as { readonly request: { readonly origin: unknown } };
      handle(String(request.origin), request);
    });
  on("headers", (origin, request) => open.get(origin)?.add(request));
  on("trailers", remove);
  on("error", remove);
}

function remove(origin: string, request: object): void {
  const requests = open.get(origin);
  requests?.delete(request);
  if (requests?.size === 0) open.delete(origin);
}
