/** Services and maintenance, with agents in this process and a real HTTP server. */

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { loadConfig } from "../../../src/agent/config/config.ts";
import { type Agent, type AgentConfig, createAgent } from "../../../src/agent/index.ts";
import { connectSerf } from "../../../src/client/index.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { waitFor } from "../../support/wait-for.ts";

async function start(options: Parameters<typeof createAgent>[0]) {
  const agent = await createAgent({ nodeName: "a", bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", ...options });
  onTestFinished(() => agent.shutdown());
  return agent;
}

async function startApi(interval: string) {
  const server = createServer((_, response) => response.writeHead(api.status).end()).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const services = [JSON.stringify({ name: "api", port, check: { http: "/", interval, timeout: "30s" } })];
  const api = { status: 200, port, services };
  return api;
}

const serf = (agent: Agent, ...args: string[]) => commandHere(args, { SERF_RPC_ADDR: agent.rpcAddress });
const tagsOf = (agent: Agent) => agent.serf.localMember.tags;
const untilListed = (agent: Agent, text: string) =>
  waitFor(async () => expect((await serf(agent, "services")).stdout).toContain(text), { what: text });

test("a service that is down stays listed on other members, which can fetch its check result", async () => {
  const api = await startApi("100ms");
  const a = await start({ services: [...api.services, "metrics:9100"] });
  const b = await start({ nodeName: "b", startJoin: [`127.0.0.1:${a.bound.port}`] });
  await untilListed(b, " up");
  expect(await serf(b, "services", "API")).toEqual({
    code: 0,
    stdout: `api  a  127.0.0.1:${api.port}  up\n`,
    stderr: "",
  });
  api.status = 503;
  await untilListed(b, " down");
  const { code, stdout } = await serf(b, "services", "-format=json", "api");
  expect([code, JSON.parse(stdout).services]).toMatchObject([1, [{ node: "a", port: api.port, health: "down" }]]);
  expect((await serf(b, "services", "-available")).stdout).toBe("metrics  a  127.0.0.1:9100  unchecked\n");
  expect(await serf(b, "services", "metric")).toMatchObject({ code: 1, stderr: expect.stringContaining("metrics") });
  const client = await connectSerf({ address: b.rpcAddress });
  onTestFinished(() => client.close());
  expect(await client.checks("a")).toMatchObject([{ service: "api", state: "down", result: "HTTP 503" }]);
  await expect(client.checks("c")).rejects.toThrow("no live member is named c");
  const waiting = a.health.untilPassed(AbortSignal.timeout(30_000));
  api.status = 200;
  expect(await waiting).toEqual({ passed: true, checks: 1, problem: "" });
});

test("an earlier check result counts neither for a health wait nor after maintenance", async () => {
  const api = await startApi("1h");
  const a = await start({ services: api.services });
  await untilListed(a, " up");
  expect(await a.health.untilPassed(AbortSignal.abort())).toMatchObject({
    passed: false,
    problem: "api was not checked again yet",
  });
  await serf(a, "maint", "-enable");
  api.status = 500;
  await serf(a, "maint", "-disable");
  expect(tagsOf(a)["svc.api"]).not.toContain("up");
  await untilListed(a, " down");
});

test("a reload changes the services, unless their tags exceed the size limit", async () => {
  const api = await startApi("1h");
  const a = await start({ services: [...api.services, "old:1"] });
  await untilListed(a, " up");
  const reload = (services: string[], tags = {}) => a.reload(loadConfig({ services, tags }, "a").config);
  await reload([`api:${api.port}/other`, "new:2"]);
  const expected = { "svc.api": `${api.port}:up`, "svc.new": "2" };
  expect(tagsOf(a)).toEqual(expected);
  const tags = { note: "x".repeat(480) };
  await expect(reload(["more:3"], tags)).rejects.toMatchObject({ code: "TAGS_TOO_LARGE" });
  await expect(a.updateTags({}, ["svc.new"])).rejects.toThrow("follows the configuration");
  expect(tagsOf(a)).toEqual(expected);
  await expect(start({ services: ["more:3"], tags })).rejects.toThrow("the limit is 512");
});

test.each(["dataDir", "tagsFile"])(
  "maintenance survives a restart with %s, and its end restores the tags",
  async (option) => {
    const folder = mkdtempSync(join(tmpdir(), "serf-ts-maint-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const options = { services: ["api:9000"], [option]: join(folder, "state") };
    const first = await start(options);
    expect(await serf(first, "maint", "-enable", "-reason", "new\ndisk")).toEqual({
      code: 0,
      stdout: "a is in maintenance: new\\ndisk\n",
      stderr: "",
    });
    await first.shutdown();
    const second = await start(options);
    await second.updateTags({ check: "up", weight: "5" });
    expect(tagsOf(second)).toEqual({ "svc.api": "9000", "serf.maint": "new\ndisk", check: "down", weight: "0" });
    await serf(second, "maint", "-disable");
    expect(tagsOf(second)).toEqual({ "svc.api": "9000", check: "up", weight: "5" });
    await second.shutdown();
    expect((await serf(await start(options), "maint")).stdout).toBe("a is not in maintenance\n");
  },
);

test("serf services and serf maint exit with code 1 while the agent has not joined its cluster", async () => {
  const a = await start({ services: ["api:9000"], retryJoin: ["127.0.0.1:1"] });
  expect(await serf(a, "services")).toMatchObject({ code: 1, stderr: expect.stringContaining("incomplete") });
  expect(await serf(a, "maint", "-enable")).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/restart.*No other member/s),
  });
});

test("serf services, run and maint exit with code 1 while another node holds the agent's name", async () => {
  const seed = await start({ nodeName: "seed" });
  const options = { startJoin: [`127.0.0.1:${seed.bound.port}`], services: ["api:9000"] };
  await start(options);
  await untilListed(seed, "api");
  const twin = await start({ ...options, eventHandlers: ["run:job=exit 0"] });
  for (const words of [["services"], ["run", "-node=a", "job"], ["maint", "-enable"]]) {
    const { code, stdout, stderr } = await serf(twin, ...words);
    expect.soft([code, stdout + stderr]).toEqual([1, expect.stringContaining("list its name at")]);
  }
});

test("a reload accepts a configuration without the services and dataDir fields", async () => {
  const a = await start({});
  const { services: _, dataDir: __, ...config } = loadConfig({ tags: { role: "web" } }, "a").config;
  await a.reload(config as AgentConfig);
  expect(tagsOf(a)).toEqual({ role: "web" });
});
