/** Who may change the instances of an agent, what is logged, and what a disk that takes no more does. */

import { existsSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../src/agent/index.ts";
import { connectSerf } from "../../src/client/index.ts";
import { commandHere } from "../support/agents/command-here.ts";
import { useSandbox } from "../support/sandbox.ts";

const sandbox = useSandbox();
const onLoopback = { nodeName: "a", bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0" };

async function start(options: Parameters<typeof createAgent>[0] = {}) {
  const log: string[] = [];
  const agent = await createAgent({ ...onLoopback, ...options }, { printLine: (line) => log.push(line) });
  const client = await connectSerf({ address: agent.rpcAddress });
  onTestFinished(() => agent.shutdown());
  const serf = async (line: string) => {
    const { code, stdout, stderr } = await commandHere(line.split(" "), { SERF_RPC_ADDR: agent.rpcAddress });
    return `${code} ${stdout}${stderr}`;
  };
  const shown = () => agent.services().map(({ service, why }) => `${service} ${why}`);
  return { agent, client, log, serf, shown };
}

test("plugin_access=files refuses a command as a registered check, and allows all other changes", async () => {
  const mark = `${await sandbox.folder()}/ran`;
  const configured = { name: "db", port: 80, check: { command: "true" } };
  const { client, log, serf, shown } = await start({ pluginAccess: "files", services: [configured] });
  for (const check of [{ command: `touch ${mark}` }, { COMMAND: `touch ${mark}` }])
    await expect(client.register("blog:80", { name: "shop", port: 80, check })).rejects.toThrow("plugin_access=files");
  expect(log.join("\n")).toMatch(/\[WARN\] agent.ipc: Refused ipc.client: 127.0.0.1:\d+: A command/);
  await expect.poll(shown).toEqual(["db up"]);
  for (const line of ["register shop:80/health", "maint -enable -service shop", "deregister shop"])
    expect(await serf(line)).toMatch(/^0 /);
  expect(existsSync(mark)).toBe(false);
});

test("the log has each change of an instance with its client, and no change that has failed", async () => {
  const { client, log, serf } = await start();
  await client.register("shop:80", {
    name: "shop",
    id: "blue",
    port: 81,
    check: { http: "/", headers: { A: "hush" } },
  });
  await client.setMaintenance("shop", true, { id: "blue", reason: "two\nlines" });
  for (const line of ["maint -disable -service shop", "deregister blog", "deregister -id blue shop"]) await serf(line);
  for (const line of ["maint -enable -reason disk", "tags -set a=b", "maint -disable"]) await serf(line);
  expect(log.flatMap((line) => /\[INFO\] agent.ipc: ipc.client: 127.0.0.1:\d+ (.*)/s.exec(line)?.[1] ?? [])).toEqual([
    "registered shop at port 80, shop/blue at port 81",
    "began the maintenance of shop/blue: two\\nlines",
    "ended the maintenance of shop/*",
    "deregistered shop/blue",
    "began the maintenance of this node: disk",
    "ended the maintenance of this node",
  ]);
});

test.each([
  ["Function", async () => true],
  ["Promise", Promise.resolve({ http: "/" })],
  ["Function", { http: () => "/" }],
  ["Map", { http: "/", headers: new Map([["Authorization", "x"]]) }],
])("createAgent and register refuse a %s in a check, and do not drop it", async (type, check) => {
  const refusal = { code: "INVALID_OPTION", message: expect.stringContaining(`cannot use a ${type} in its check`) };
  const service = { name: "api", port: 80, check };
  await expect(createAgent({ ...onLoopback, services: [service] })).rejects.toMatchObject(refusal);
  const { client, shown } = await start();
  await expect(client.register(service)).rejects.toMatchObject(refusal);
  expect(shown()).toEqual([]);
});
