/** Reads configurations of nginx: the plugin's own, from any template, and the operator's. */

import { formatEndpoint, parseEndpoint } from "../../base/address.ts";
import type { Bind } from "../balancer/blocked-binds.ts";
import { addressKey } from "../balancer/sites.ts";

interface Directive {
  readonly words: readonly string[];
  readonly start: number;
  readonly end: number;
}

export interface UpstreamServer {
  readonly pool: string;
  /** Absent if it is unknown, as behind a host name or an `include`. */
  readonly endpoint?: string | undefined;
}

export function upstreamsIn(text: string): string[] {
  return directivesIn(text).flatMap(({ words: [name, pool] }) => (name === "upstream" && pool) || []);
}

/** Returns the servers of the upstreams, except those that are `down`. */
export function serversIn(text: string): UpstreamServer[] {
  const servers: UpstreamServer[] = [];
  let pool: string | undefined;
  for (const { words, end } of directivesIn(text)) {
    const [name, address = "", ...settings] = words;
    if (text[end - 1] !== ";") pool = name === "upstream" ? address : undefined;
    if (pool === undefined || (name !== "server" && name !== "include")) continue;
    if (settings.includes("down") || address.startsWith("unix:")) continue;
    const parsed = parseEndpoint(address) ?? parseEndpoint(`${address}:80`);
    servers.push({ pool, endpoint: parsed && formatEndpoint(parsed) });
  }
  return servers;
}

export function listensOf(text: string): Bind[] {
  return directivesIn(text).flatMap(({ words: [name, address = "", ...settings] }) =>
    name === "listen"
      ? { address: /^\d+$/.test(address) ? `*:${address}` : address, settings: settings.join(" ") }
      : [],
  );
}

/** Returns the directives `include`, with their patterns and their places in the text. */
export function includesIn(text: string) {
  return directivesIn(text).flatMap(({ words: [name, pattern], start, end }) =>
    name === "include" && pattern !== undefined ? { pattern, start, end } : [],
  );
}

/** Returns the hosts that the servers name, as "HOST ADDRESS". The host of a `default_server` is empty. */
export function claimsIn(text: string): string[] {
  const servers: { readonly listens: string[][]; readonly hosts: string[] }[] = [];
  for (const [name, ...given] of directivesIn(text).map(({ words }) => words)) {
    if (name === "server" && given.length === 0) servers.push({ listens: [], hosts: [] });
    if (name === "listen") servers.at(-1)?.listens.push(given);
    if (name === "server_name") servers.at(-1)?.hosts.push(...given.filter(Boolean));
  }
  return servers.flatMap(({ listens, hosts }) =>
    listens.flatMap(([address = "", ...settings]) =>
      [...hosts, ...(settings.includes("default_server") ? [""] : [])].map(
        (host) => `${host.toLowerCase()} ${addressKey(address, settings.join(" "))}`,
      ),
    ),
  );
}

function directivesIn(text: string): Directive[] {
  const directives: Directive[] = [];
  let words: string[] = [];
  let start = 0;
  for (const { 0: token, index } of text.matchAll(/#.*|"[^"]*"?|'[^']*'?|[;{}]|[^\s;{}]+/g)) {
    if (words.length === 0) start = index;
    if (/^[;{}]$/.test(token)) {
      directives.push({ words, start, end: index + 1 });
      words = [];
    } else if (!token.startsWith("#")) words.push(token.replace(/^["']|["']$/g, ""));
  }
  return directives;
}
