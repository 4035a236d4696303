/**
 * Reads and sets feature flags over HTTP.
 * Settings come from the environment: NAME, PORT (for HTTP), BIND (address:port), JOIN (addresses, with commas) and
 * KEY (from `serf keygen`).
 */

import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { createSerf } from "serf-ts";
import { Flags } from "./flags.ts";

const { NAME = "a", PORT = "8081", BIND = "127.0.0.1:7946", JOIN, KEY } = process.env;
const node = await createSerf({
  nodeName: NAME,
  bind: BIND,
  join: JOIN ? JOIN.split(",") : [],
  memberlist: { keys: KEY ? [Buffer.from(KEY, "base64")] : [] },
  tags: { flags: "new" },
});
const flags = new Flags(node);
await flags.load();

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
  if (method === "GET" && url === "/flags") return [200, JSON.stringify(flags.all())];
  if (method !== "PUT" || !url.startsWith("/flags/")) return [404, "GET /flags, PUT /flags/NAME"];
  const copies = await flags.set(decodeURIComponent(url.slice("/flags/".length)), await text(request));
  return [200, `received by ${copies.join(" ")}`];
}
