/** Reads configurations of nginx: the plugin's own, from any template, and the operator's. */

import { formatEndpoint, parseEndpoint } from "../../base/address.ts";
import type { Bind } from "../balancer/blocked-binds.ts";

export interface Directive {
  readonly words: readonly string[];
  /** As it is written. It ends with ";", with "{" if it opens a block, or with "}" if it only closes one. */
  readonly text: string;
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

export function directivesIn(text: string): Directive[] {
  const directives: Directive[] = [];
  let words: string[] = [];
  let start = 0;
  for (const { 0: token, index } of text.matchAll(/#.*|"[^"]*"?|'[^']*'?|[;{}]|[^\s;{}]+/g)) {
    if (words.length === 0) start = index;
    if (/^[;{}]$/.test(token)) {
      directives.push({ words, text: text.slice(start, index + 1), start, end: index + 1 });
      words = [];
    } else if (!token.startsWith("#")) words.push(token.replace(/^["']|["']$/g, ""));
  }
  return directives;
}
