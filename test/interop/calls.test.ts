/** Calls and streams over real sockets: between a node and an agent, and to HashiCorp Serf. */

import { randomBytes } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../src/agent/index.ts";
import { createSerf } from "../../src/index.ts";
import { loopback } from "../support/loopback.ts";
import { requirePeer } from "../support/peers.ts";
import { useSandbox } from "../support/sandbox.ts";
import { waitFor } from "../support/wait-for.ts";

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
