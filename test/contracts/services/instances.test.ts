/** The commands and calls for instances, with agents in this process. */

import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { connectSerf } from "../../../src/client/index.ts";
import { createSerf } from "../../../src/index.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();

async function start(options: Parameters<typeof createAgent>[0] = {}) {
  const agent = await createAgent({ nodeName: "a", bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", ...options });
  const client = await connectSerf({ address: agent.rpcAddress });
  onTestFinished(() => agent.shutdown());
  const serf = async (line: string) => {
    const { code, stdout, stderr } = await commandHere(line.split(" "), { SERF_RPC_ADDR: agent.rpcAddress });
    return `${code} ${stdout}${stderr}`.replace(/ +/g, " ");
  };
  return { agent, client, serf, seed: `127.0.0.1:${agent.bound.port}` };
}

test("registered instances and their maintenance survive a restart, also in a file with a BOM", async () => {
  const dataDir = await sandbox.folder();
  const first = await start({ dataDir });
  expect(await first.serf("register -id blue -address 10.0.0.9 -weight 2 -tag version=1.2 Shop:8001")).toBe(
    "0 Registered shop/blue\n",
  );
  await first.serf("register shop:8002");
  expect(await first.serf("maint -enable -service shop -id blue -reason slow")).toBe(
    "0 shop/blue is in maintenance: slow\n",
  );
  await first.agent.shutdown();
  writeFileSync(`${dataDir}/instances`, `\uFEFF${readFileSync(`${dataDir}/instances`, "utf8")}`);
  const { serf, agent } = await start({ dataDir });
  expect(await serf("services")).toBe(
    "0 shop a 10.0.0.9:8001 maintenance slow id=blue weight=2 version=1.2\nshop a 127.0.0.1:8002 unchecked\nThe versions of shop differ: 1.2 (1 instance), no version (1 instance)\n",
  );
  expect(await serf("deregister -id blue shop")).toBe("0 Deregistered shop/blue\n");
  expect([agent.serf.localMember.tags, await serf("maint")]).toEqual([
    { "svc.shop": "8002" },
    "0 a is not in maintenance\n",
  ]);
});

test("the maintenance of a service covers its later instances, and spares other services", async () => {
  const { serf, client } = await start({ services: ["shop:80", "blog:81"] });
  expect(await serf("maint -enable -service shop")).toContain("A restart of the agent undoes this");
  await serf("register -id new shop:82");
  expect((await client.services()).map(({ why }) => why)).toEqual(["unchecked", "maintenance", "maintenance"]);
  expect(await serf("maint -disable -service shop -id new")).toMatch(/^1 .*leave out the id/);
  await serf("maint -enable -service blog");
  await serf("maint -disable -service shop");
  expect((await client.services()).map(({ serving }) => serving)).toEqual([false, true, true]);
});

test("a service that is nested too deeply is refused", async () => {
  const service = `{ "name": "shop", "port": ${"[".repeat(30_000)}${"]".repeat(30_000)} }`;
  await expect(start({ services: [service] })).rejects.toThrow("nested too deeply");
});

test("a refused change names its cause and changes nothing", async () => {
  const dataDir = await sandbox.folder();
  const { serf, client } = await start({ dataDir, services: ["api:80"] });
  await serf("register -id blue shop:80");
  const before = await client.services();
  for (const [line, cause] of Object.entries({
    "register -id a/b shop:80": "the id must",
    "register -address example.org shop:80": "IP address",
    "register -weight 300 shop:80": "0 to 256",
    "register api:81": "comes from the configuration",
    "deregister api": "comes from the configuration",
    "deregister -id= shop": "must not be empty",
    "maint -enable -service=": "must not be empty",
    "maint -enable -service=shop -id=": "must not be empty",
    "deregister shop": "It has blue",
    "maint -enable -service shp": '"shop"',
    "tags -delete serf.instances": "Only the agent",
  }))
    expect(await serf(line)).toMatch(new RegExp(`^1 .*${cause}`, "s"));
  await expect(client.register("good:80", "bad")).rejects.toThrow("use NAME:PORT");
  await expect(client.setMaintenance("shop", true, { id: "" })).rejects.toThrow("must not be empty");
  rmSync(`${dataDir}/instances`);
  mkdirSync(`${dataDir}/instances`);
  expect(await serf("register blog:80")).toMatch(/^1 .*Failed to write/);
  expect(await client.services()).toEqual(before);
});

test("commands, runs and embedded nodes see all 1,000 instances of a member, and one more is refused", async () => {
  const a = await start({ tags: { "svc.by-hand": "80" }, eventHandlers: ["run:x=true"] });
  await a.client.register(...Array.from({ length: 1_000 }, (_, index) => `s${index}:80`));
  expect(await a.serf("register more:80")).toMatch(/^1 .*can have 1000 instances/);
  const b = await start({ nodeName: "b", startJoin: [a.seed] });
  expect(await b.serf("run -service s999 -dry-run x")).toMatch(/^0 .*1 would run/s);
  expect(await b.serf("wait -service s999 -timeout 5s")).toMatch(/^0/);
  const node = await createSerf({ nodeName: "c", bind: "127.0.0.1:0", join: [a.seed] });
  onTestFinished(() => node.shutdown());
  await node.joined;
  expect(await node.fetchServices()).toHaveLength(1_001);
  await a.client.deregister("s999");
  await waitFor(() => node.services("s999").length === 0, { what: "the removal" });
});

test("a machine with the weight 0 gets no requests, whatever its instances weigh", async () => {
  const { serf } = await start({ tags: { weight: "0" }, services: [{ name: "api", port: 80, weight: 5 }] });
  expect(await serf("services api")).toBe("0 api a 127.0.0.1:80 unchecked weight=0 (gets no requests)\n");
});

test("serf register says that an instance stays at its former port until the new one passes", async () => {
  const { serf } = await start();
  await serf("register shop:80");
  expect(await serf(`register shop:${await sandbox.port()}/health`)).toMatch(/^0 .*stays at 127.0.0.1:80 until/s);
});

test("serf deregister reports no success while all other members are marked as failed", async () => {
  const a = await start({ profile: "local" });
  const b = await start({ nodeName: "b", startJoin: [a.seed] });
  await a.serf("register shop:80");
  await b.agent.shutdown();
  await waitFor(() => a.agent.serf.member("b")?.status === "failed", { what: "the failure" });
  expect(await a.serf("deregister shop")).toMatch(/^1 .*No other member knows this/s);
});

test("a run for a service names a failed member whose list is unknown, and is no success", async () => {
  const a = await start({ profile: "local", services: ["shop:80"], eventHandlers: ["run:x=true"] });
  const services = [{ name: "shop", port: 80, address: "127.0.0.9" }];
  const b = await start({ nodeName: "b", startJoin: [a.seed], services });
  await waitFor(() => a.agent.serf.member("b")?.status === "alive", { what: "the join" });
  await b.agent.shutdown();
  await waitFor(() => a.agent.serf.member("b")?.status === "failed", { what: "the failure" });
  expect(await a.serf("run -service shop -batch 1 x")).toMatch(/^1 .*1 ok: a\n1 unreachable: b/s);
});
