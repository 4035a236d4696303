/** Finds the pools and addresses in a configuration of nginx. It reads the rendered text, and so works with any template. */

import type { Bind } from "../balancer/blocked-binds.ts";

const upstreamBlock = /^[ \t]*upstream\s+([^\s{]+)\s*\{[^{}]*\}/gm;

/** Returns `loaded` with the wanted content of the upstreams that both have. */
export function withUpstreamsOf(wanted: string, loaded: string): string {
  const blocks = new Map([...wanted.matchAll(upstreamBlock)].map(([block, name]) => [name, block]));
  return loaded.replace(upstreamBlock, (block, name: string) => blocks.get(name) ?? block);
}

export function listensOf(text: string): Bind[] {
  return [...text.matchAll(/^[ \t]*listen[ \t]+([^\s;]+)([^;\n]*)/gm)].map(([, address = "", settings = ""]) => ({
    address: /^\d+$/.test(address) ? `*:${address}` : address,
    settings,
  }));
}
