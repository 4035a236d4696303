/**
 * A cache that is spread over all copies of this service. Each copy answers for every key, by a call to its owner.
 * Settings come from the environment: NAME, PORT (for HTTP), BIND (address:port), JOIN (addresses, with commas) and
 * KEY (from `serf keygen`). SNAPSHOT names a file in which a copy remembers the others.
 */

import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { createSerf, defineCall, defineEvent, defineQuery, ownersOf } from "serf-ts";

const access = defineCall<{ key: string; value?: string | undefined }, string | undefined>("access");
const count = defineQuery<void, number>("count");
const flush = defineEvent("flush");

const { NAME = "a", PORT = "8081", BIND = "127.0.0.1:7946", JOIN, KEY, SNAPSHOT } = process.env;
const node = await createSerf({
  nodeName: NAME,
  bind: BIND,
  join: JOIN ? JOIN.split(",") : [],
  memberlist: { keys: KEY ? [Buffer.from(KEY, "base64")] : [] },
  tags: { role: "cache" },
  snapshotPath: SNAPSHOT,
});

const cache = new Map<string, string>();
access.serve(node, ({ key, value }) => {
  if (value !== undefined) cache.set(key, value);
  return cache.get(key);
});
count.answer(node, () => cache.size);
flush.on(node, () => cache.clear());
for (const kind of ["member-join", "member-leave", "member-failed"] as const)
  node.on(kind, ({ members }) => console.log(`${NAME}: ${kind} ${members.map(({ name }) => name).join(" ")}`));

// Until it has joined, this copy would take itself for the owner of all keys.
await node.joined;
const server = createServer(async (request, response) => {
  const [status, body] = await handle(request).catch((error: Error) => [502, error.message] as const);
  response.writeHead(status, { "content-type": "text/plain; charset=utf-8" }).end(`${body}\n`);
});
server.listen(Number(PORT), "127.0.0.1", () => {
  const { address, port } = node.localMember;
  console.log(`${NAME}: http://127.0.0.1:${(server.address() as AddressInfo).port}, cluster at ${address}:${port}`);
});
process.once("SIGTERM", () => {
  server.close();
  void node.leave();
});

async function handle(request: IncomingMessage): Promise<[number, string]> {
  const { method, url = "/" } = request;
  const key = decodeURIComponent(url.slice("/cache/".length));
  switch (`${method} ${url.replace(/^\/cache\/.+/, "/cache/KEY")}`) {
    case "GET /cache/KEY":
      return callOwner(key);
    case "PUT /cache/KEY":
      return callOwner(key, await text(request));
    case "GET /members":
      return [200, JSON.stringify(Object.fromEntries(node.members().map(({ name, status }) => [name, status])))];
    case "GET /count":
      return [200, JSON.stringify(await countEverywhere())];
    case "POST /flush":
      await flush.send(node);
      return [202, "flushing"];
    default:
      return [404, "GET /members, GET /count, POST /flush, GET or PUT /cache/KEY"];
  }
}

/** Reads a key. With `value`, writes it first. */
async function callOwner(key: string, value?: string): Promise<[number, string]> {
  const caches = node.members().filter(({ tags }) => tags["role"] === "cache");
  const [owner] = ownersOf(key, caches);
  if (owner === undefined) return [503, "no copy is alive"];
  const signal = AbortSignal.timeout(10_000);
  const stored = await access.callMember(node, owner.name, { key, value }, { signal });
  return stored === undefined ? [404, `no ${key}`] : [200, `${stored} (from ${owner.name})`];
}

/** Asks every live copy how many entries it has. */
async function countEverywhere(): Promise<Record<string, number>> {
  const counts: Record<string, number> = {};
  for await (const answer of count.ask(node, undefined, { filterTags: { role: "^cache$" } }))
    if (answer.kind === "response") counts[answer.from] = answer.data;
  return counts;
}
