/** Typed events and queries with `serf event`, shell handlers and `connectSerf`, on agents of both programs. */

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { connectSerf } from "../../../src/client/index.ts";
import { createSerf, defineEvent, defineQuery } from "../../../src/index.ts";
import { waitForView } from "../../support/agents/agent.ts";
import { loopback } from "../../support/network/loopback.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { recordWarnings } from "../../support/runner/process-warnings.ts";
import { useSandbox } from "../../support/sandbox.ts";

const priceChanged = defineEvent("price-changed", z.object({ sku: z.string() }));
const echo = defineQuery("echo", { request: z.array(z.number()), response: z.array(z.number()) });

for (const kind of ["ours", "debian"] as const) {
  const program = kind === "ours" ? "serf-ts" : "HashiCorp Serf";
  describe.skipIf(kind === "debian" && requirePeer("serf") === undefined)(`with an agent of ${program}`, () => {
    const sandbox = useSandbox();

    async function start() {
      const file = join(await sandbox.folder(), "events");
      const args = [`-event-handler=user:price-changed=cat >>${file}`, "-event-handler=query:echo=cat"];
      const agent = await sandbox.startAgent({ kind, name: "agent", profile: "lan", args });
      const node = await createSerf({ nodeName: "node", bind: `${loopback}:0` });
      onTestFinished(() => node.shutdown());
      await node.join([agent.address]);
      await waitForView([agent], { agent: "alive", node: "alive" });
      const client = await connectSerf({ address: agent.rpcAddress });
      onTestFinished(() => client.close());
      return { agent, node, client, handled: () => (existsSync(file) ? readFileSync(file, "utf8") : "") };
    }

    test("a node, a client, serf event and a shell handler exchange typed events", async () => {
      const { agent, node, client, handled } = await start();
      const seen = { node: [] as string[], client: [] as string[] };
      for (const [one, list] of [
        [node, seen.node],
        [client, seen.client],
      ] as const)
        priceChanged.on(one, ({ sku }) => list.push(sku), { onInvalid: ({ code }) => list.push(code) });
      await priceChanged.send(client, { sku: "client" });
      await priceChanged.send(node, { sku: "node" });
      for (const payload of ['{"sku":"command"}', "oops"])
        await agent.command(["event", "-coalesce=false", "price-changed", payload]);
      for (const list of Object.values(seen))
        await expect.poll(() => list.toSorted()).toEqual(["INVALID_PAYLOAD", "client", "command", "node"]);
      await expect.poll(handled).toContain('{"sku":"node"}\n');
    });

    test("a node, a client, serf query and a shell handler exchange typed queries", async () => {
      // Each definition has its own limit of warnings.
      const stock = defineQuery("stock", { request: z.string(), response: z.number() });
      const warnings = recordWarnings();
      const { agent, node, client } = await start();
      stock.answer(node, (sku) => sku.length);
      stock.answer(client, (sku) => (sku === "bad" ? Promise.reject(new Error("no database")) : -sku.length));
      await client.members(); // The agent has then accepted the client's stream.
      for (const one of [node, client]) {
        const first = await echo.ask(one, [1, 2], { timeoutMs: 30_000 })[Symbol.asyncIterator]().next();
        expect(first.value).toEqual({ kind: "response", from: "agent", data: [1, 2] });
        const counts = new Map<string, unknown>();
        for await (const answer of stock.ask(one, "a1", { timeoutMs: 30_000 }))
          if (counts.set(answer.from, answer.kind === "response" && answer.data).size === 2) break;
        expect(Object.fromEntries(counts)).toEqual({ node: 2, agent: -2 });
      }
      expect((await agent.command(["query", "-node=node", "stock", '"abcd"'])).stdout).toContain("from 'node': 4");
      stock.ask(node, "bad");
      await expect.poll(() => warnings).toEqual([expect.stringContaining('"stock" failed: Error: no database')]);
      const large = defineQuery<void, string>("large");
      large.answer(client, () => "x".repeat(2_000));
      large.ask(client, undefined, { timeoutMs: 30_000 });
      await expect.poll(() => warnings[1]).toMatch(/"large" failed: .*exceeds/);
    });
  });
}
