/** Calls and streams over real sockets: between a node and an agent, and to HashiCorp Serf. */

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { Agent, createServer, get, type IncomingMessage } from "node:http";
import { buffer, text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { connectSerf } from "../../../src/client/index.ts";
import { createSerf } from "../../../src/index.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { loopback } from "../../support/network/loopback.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();
const key = randomBytes(16).toString("base64");

async function joinNode(seed: string) {
  const node = await createSerf({
    nodeName: "node",
    bind: `${loopback}:0`,
    memberlist: { keys: [Buffer.from(key, "base64")] },
  });
  onTestFinished(() => node.shutdown());
  await node.join([seed]);
  return node;
}

test("an agent serves streams and calls, and finishes a call while it leaves", async () => {
  const bind = `${loopback}:${await sandbox.port()}`;
  const agent = await createAgent({
    nodeName: "agent",
    bind,
    rpcAddress: `${loopback}:0`,
    encryptKey: key,
  });
  onTestFinished(() => agent.shutdown());
  const node = await joinNode(bind);
  const bytes = randomBytes(3_000_000);
  agent.serveStream("echo", ({ stream }) => pipeline(stream, stream));
  expect((await pipeline([bytes], await node.openStream("agent", "echo"), buffer)).equals(bytes)).toBe(true);

  agent.serve("leave", async ({ payload }) => {
    void agent.leave();
    await waitFor(() => agent.serf.state === "left", { what: "the leave to spread" });
    return payload;
  });
  expect((await node.call("agent", "leave", bytes)).equals(bytes)).toBe(true);
  expect(await agent.ended).toEqual({ reason: "left" });
});

test("http.Agent keeps a stream alive between requests, and its timeout fires", async () => {
  const node = await createSerf({ nodeName: "node", bind: `${loopback}:0` });
  onTestFinished(() => node.shutdown());
  const server = createServer(({ url }, response) => url === "/hang" || response.end(url));
  let streams = 0;
  node.serveStream("http", ({ stream }) => server.emit("connection", stream, streams++));
  const agent = new Agent({ keepAlive: true, timeout: 1_000 });
  agent.createConnection = (_, done) => void node.openStream("node", "http").then((stream) => done!(null, stream));
  for (const path of ["/a", "/b", "/c"]) {
    const [response] = (await once(get({ agent, path }), "response")) as [IncomingMessage];
    expect(await text(response)).toBe(path);
    await waitFor(() => Object.keys(agent.freeSockets).length === 1, { what: "a free socket" });
  }
  expect(streams).toBe(1);
  await waitFor(() => Object.keys(agent.freeSockets).length === 0, { what: "the idle socket to close" });
  const hanging = get({ agent, path: "/hang" }).on("error", () => {});
  await once(hanging, "timeout");
  hanging.destroy();
  expect(streams).toBe(2);
});

test("an agent accepts services as objects, and the library APIs list them as serf services does", async () => {
  const bind = `${loopback}:${await sandbox.port()}`;
  const services = [{ name: "api", port: 9000, check: { command: "exit 1", interval: "1s" } }, "db:5432"];
  const agent = await createAgent({ nodeName: "agent", bind, rpcAddress: `${loopback}:0`, encryptKey: key, services });
  onTestFinished(() => agent.shutdown());
  const [node, client] = [await joinNode(bind), await connectSerf({ address: agent.rpcAddress })];
  onTestFinished(() => client.close());
  await waitFor(() => node.services("api")[0]?.health === "down", { what: "the verdict" });
  const { stdout } = await commandHere(["services", `-rpc-addr=${agent.rpcAddress}`, "-format=json"]);
  const shown = JSON.parse(stdout).services;
  expect([shown.length, agent.services(), node.services(), await client.services()]).toEqual([2, shown, shown, shown]);
  expect(await client.services("db")).toEqual([shown[1]]);
});

test.skipIf(requirePeer("serf") === undefined)(
  "HashiCorp Serf supports no calls, and logs no error for them",
  async () => {
    const agent = await sandbox.startAgent({ kind: "debian", name: "hashicorp", key });
    const node = await joinNode(agent.address);
    await expect(node.call("hashicorp", "x")).rejects.toMatchObject({ code: "NOT_SUPPORTED" });
    await expect(node.openStream("hashicorp", "x")).rejects.toThrow("the member runs HashiCorp Serf");
    expect(agent.log).not.toContain("[ERR]");
  },
);
