/** Who may change the instances of an agent, what is logged, and what a disk that takes no more does. */

import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { connectSerf } from "../../../src/client/index.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { useSandbox } from "../../support/sandbox.ts";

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
  const service = { name: "api", port: 80, check: check as never };
  await expect(createAgent({ ...onLoopback, services: [service] })).rejects.toMatchObject(refusal);
  const { client, shown } = await start();
  await expect(client.register(service)).rejects.toMatchObject(refusal);
  expect(shown()).toEqual([]);
});

/** Puts a folder in the place of a file, so that each write fails. Returns a function that restores the file. */
function block(path: string): () => void {
  const existed = existsSync(path);
  if (existed) renameSync(path, `${path}.kept`);
  mkdirSync(`${path}/blocked`, { recursive: true });
  return () => {
    rmSync(path, { recursive: true });
    if (existed) renameSync(`${path}.kept`, path);
  };
}

const warning = /^0 .*A restart of the agent undoes this. Failed to write/s;

test("instances leave their pools with a warning if that cannot be saved, and a later stop saves it", async () => {
  const dataDir = await sandbox.folder();
  const { agent, client, log, serf, shown } = await start({ dataDir });
  await client.register("api:80", "blog:81", "shop:82", "wiki:83");
  const restore = block(`${dataDir}/instances`);
  for (const line of ["maint -enable -service api", "deregister blog", "register -weight 0 shop:82"])
    expect(await serf(line)).toMatch(warning);
  expect(await client.setMaintenance("api", true)).toEqual({ saved: false });
  const expected = ["api maintenance", "shop weight 0", "wiki unchecked"];
  expect(shown()).toEqual(expected);
  expect(log.join("\n")).toMatch(/\[WARN\] agent: A restart undoes the last change. Failed to write/);
  restore();
  await agent.shutdown();
  expect((await start({ dataDir })).shown()).toEqual(expected);
});

test.each(["maintenance", "tags"])("the node enters and ends maintenance although its file %s fails", async (file) => {
  const dataDir = await sandbox.folder();
  const options = { dataDir, services: ["api:80"], ...(file === "tags" && { tagsFile: `${dataDir}/tags` }) };
  const { agent, serf, shown } = await start(options);
  const restore = block(`${dataDir}/${file}`);
  expect(await serf("maint -enable")).toMatch(warning);
  expect([shown(), agent.stats()["maintenance"]]).toEqual([["api maintenance"], { reason: "", saved: "false" }]);
  expect(await serf("maint -disable")).toMatch(/^0 /);
  expect(shown()).toEqual(["api unchecked"]);
  await serf("maint -enable");
  restore();
  expect(await serf("maint -enable")).toBe("0 a is in maintenance\n");
  await agent.shutdown();
  expect((await start(options)).shown()).toEqual(["api maintenance"]);
});

test("a tags file that fails refuses a client's tag, but not the tag of a plugin's failed check", async () => {
  const tagsFile = `${await sandbox.folder()}/tags`;
  const { agent, serf, shown } = await start({ tagsFile, services: ["api:80"] });
  block(tagsFile);
  expect(await serf("tags -set role=web")).toMatch(/^1 .*Failed to write tags file/);
  await agent.updateTagsForPlugin({ check: "down" }, []);
  expect([shown(), agent.serf.localMember.tags["role"]]).toEqual([["api down"], undefined]);
});
