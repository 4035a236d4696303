/** Several functions copy the fields of an instance one by one. None of them may forget a field. */

import { createServer } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import type { ServiceOptions } from "../../../src/base/cluster/service-instance.ts";
import { connectSerf } from "../../../src/client/index.ts";
import { createSerf } from "../../../src/index.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const port = await sandbox.port();
const server = createServer((_, response) => response.end()).listen(port, "127.0.0.1");
sandbox.onClose(async () => server.close().closeAllConnections());

/** The compiler demands a value for each new field. No value is a default: the agents have another address. */
const declared = {
  name: "shop",
  port,
  check: { http: "/" },
  id: "blue",
  address: "127.0.0.1",
  weight: 7,
  tags: { zone: "a" },
  url: `http://127.0.0.1:${port}/`,
} satisfies Required<ServiceOptions>;
/** A listing has the name as `service`, and only the result of the check. */
const { name, check: _, ...copied } = declared;
const listed = { ...copied, service: name, health: "up" };

async function start(options: Parameters<typeof createAgent>[0] = {}) {
  const place = { bind: "127.0.0.2:0", rpcAddress: "127.0.0.1:0" };
  const agent = await createAgent({ nodeName: "a", ...place, ...options });
  onTestFinished(() => agent.shutdown());
  return { agent, client: await connectSerf({ address: agent.rpcAddress }), seed: `127.0.0.2:${agent.bound.port}` };
}

async function expectAtOtherMember(seed: string, instance: object) {
  const { agent, client } = await start({ nodeName: "b" });
  await agent.join([seed]);
  await expect.poll(() => client.services()).toMatchObject([instance]);
}

test.each(Object.entries(copied))("the field %s reaches other members if it is the only one", async (field, value) => {
  const { seed } = await start({ services: [JSON.stringify({ name, port, [field]: value })] });
  await expectAtOtherMember(seed, { [field]: value });
});

test("all fields of a registered instance survive a restart, and reach other members", async () => {
  const dataDir = await sandbox.folder();
  const { agent, client } = await start({ dataDir });
  await client.register(declared);
  await agent.shutdown();
  await expectAtOtherMember((await start({ dataDir })).seed, listed);
});

test("all fields of a program's instance reach other members through its agent", async () => {
  const { seed } = await start();
  const program = await createSerf({ agent: seed, services: [declared] });
  onTestFinished(() => program.shutdown());
  await expectAtOtherMember(seed, listed);
});
