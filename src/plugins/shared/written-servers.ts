/** Reads the servers back from a file of the built-in template for HAProxy or nginx, of any version. */

import { parseEndpoint } from "../../base/address.ts";
import type { PoolServer, PoolsModel } from "./pools.ts";

/** The servers by the name of their pool. */
export type WrittenServers = ReadonlyMap<string, readonly PoolServer[]>;

const header = /^# Written by the plugin \S+ of serf /;
const poolLine = /^(?:backend|upstream) (\S+)/;
const serverLines = [
  /^ {4}server (?<name>[\w.:-]+) (?<endpoint>\S+) weight (?<weight>\d{1,3}) /,
  /^ {4}server (?<endpoint>\S+) (?:down|weight=(?<weight>\d{1,3})) .*; # (?<name>[\w.:-]+)$/,
];

/** Returns undefined if the text is from another template, or has a server that cannot be read. */
export function readWrittenServers(text: string): WrittenServers | undefined {
  if (!header.test(text)) return undefined;
  const pools = new Map<string, PoolServer[]>();
  let pool = "";
  for (const line of text.split("\n")) {
    pool = poolLine.exec(line)?.[1] ?? pool;
    // nginx has a placeholder in an empty pool, and blocks that are called "server".
    if (!/^\s*server [^{]/.test(line) || line.includes("# nobody:")) continue;
    const server = readServer(line);
    if (server === undefined) return undefined;
    if (!pools.has(pool)) pools.set(pool, []);
    pools.get(pool)!.push(server);
  }
  return pools;
}

/** False if the text has no servers, or each of its pools shares some with the model, and all at the same ports. */
export function mayHaveOtherChoice(text: string, { pools }: PoolsModel): boolean {
  const written = readWrittenServers(text);
  if (written === undefined) return /^\s*server [^{]/m.test(text);
  return [...written].some(([pool, servers]) => {
    const ports = new Map(pools.find(({ name }) => name === pool)?.servers.map(({ name, port }) => [name, port]));
    const shared = servers.filter(({ name }) => ports.has(name));
    return shared.length === 0 || shared.some(({ name, port }) => ports.get(name) !== port);
  });
}

function readServer(line: string): PoolServer | undefined {
  const {
    name = "",
    endpoint = "",
    weight = "0",
  } = serverLines.map((form) => form.exec(line)).find(Boolean)?.groups ?? {};
  const parsed = parseEndpoint(endpoint);
  if (parsed === undefined) return undefined;
  const member = { name, address: parsed.address, port: 0, status: "alive", tags: {} } as const;
  return { name, ...parsed, endpoint, weight: Number(weight), member };
}
