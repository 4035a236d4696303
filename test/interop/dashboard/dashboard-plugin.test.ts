/** The plugin `dashboard` inside real agents. */

import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connectSerf } from "../../../src/client/index.ts";
import type { Agent } from "../../support/agents/agent.ts";
import { serfCommand } from "../../support/agents/serf-command.ts";
import { ask, askJson, EventStream, testToken } from "../../support/fakes/dashboard.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();

const plugin = (rpcAddress: string, ...args: readonly string[]) =>
  serfCommand("ours", ["plugin", `-rpc-addr=${rpcAddress}`, ...args]);

async function answers(url: string, agent: Agent): Promise<void> {
  await waitFor(async () => (await ask(`${url}/healthz`)).status === 200, { what: "the page", witnesses: [agent] });
}

test("the dashboard plugin serves after its install and an agent restart, and stops when removed", async () => {
  const args = [`-plugin-dir=${await sandbox.folder()}`];
  const agent = await sandbox.startAgent({ kind: "ours", name: "a", args });
  const listen = `127.0.0.1:${await sandbox.port()}`;
  const url = `http://${listen}`;
  const installed = await plugin(agent.rpcAddress, "install", "dashboard", `listen=${listen}`);
  expect(installed).toMatchObject({ code: 0, stdout: expect.stringContaining(url) });
  expect((await ask(url)).text).toContain("<code>sudo serf plugin dashboard login</code>");
  const token = (await plugin(agent.rpcAddress, "dashboard", "token")).stdout.trim();
  const headers = { Authorization: `Bearer ${token}` };
  expect((await plugin(agent.rpcAddress, "dashboard", "login")).stdout).toBe(`${url}/login#token=${token}\n`);
  expect((await askJson(`${url}/v1/members`)).members).toMatchObject([{ name: "a", status: "alive" }]);
  expect((await askJson(`${url}/v1/plugins`, { headers })).plugins).toMatchObject([
    { instance: "dashboard", state: "running" },
  ]);
  const beside = await serfCommand("ours", ["dashboard", `-rpc-addr=${agent.rpcAddress}`, `-http-addr=${listen}`]);
  expect(beside).toMatchObject({ code: 1, stderr: expect.stringContaining(`plugin already runs at ${url}`) });
  const logs = await EventStream.open(`${url}/v1/logs?level=debug`, headers);
  expect((await logs.next()).data.line).toMatch(/\[(DEBUG|INFO)\]/);

  expect(await agent.leave()).toBe(0);
  await expect(ask(url)).rejects.toThrow("ECONNREFUSED");
  const again = await sandbox.startAgent({ kind: "ours", name: "a", place: agent.place, args });
  await answers(url, again);
  expect((await askJson(`${url}/v1/agent`, { headers })).connected).toBe(true);
  expect([installed.stdout, agent.log, again.log].join()).not.toContain(token);

  expect(await plugin(again.rpcAddress, "remove", "dashboard")).toMatchObject({ code: 0 });
  await expect(ask(url)).rejects.toThrow("ECONNREFUSED");
});

test("the dashboard plugin works with an agent that has rpc_auth and a Unix socket", async () => {
  const address = `unix://${join(await sandbox.folder(), "rpc.sock")}`;
  const env = { SERF_RPC_ADDR: address, SERF_RPC_AUTH: "k" };
  const command = sandbox.startCommand("ours", ["agent", "-node=b", `-bind=127.0.0.1:${await sandbox.port()}`], env);
  await waitFor(() => command.output.includes("Log data will now stream"), { what: "start", witnesses: [command] });
  const listen = `127.0.0.1:${await sandbox.port()}`;
  const install = ["install", "dashboard", `listen=${listen}`, "token=t"];
  expect(await serfCommand("ours", ["plugin", ...install], env)).toMatchObject({ code: 0 });
  const headers = { Authorization: "Bearer t" };
  expect((await ask(`http://${listen}/v1/members`)).status).toBe(401);
  expect((await askJson(`http://${listen}/v1/agent`, { headers })).name).toBe("b");
});

test("a reload applies a new rpc_auth, disconnects clients with the old one, and the dashboard goes on", async () => {
  const file = join(await sandbox.folder(), "agent.json");
  writeFileSync(file, "{}");
  const agent = await sandbox.startAgent({ kind: "ours", name: "c", args: [`-config-file=${file}`] });
  const listen = `127.0.0.1:${await sandbox.port()}`;
  await plugin(agent.rpcAddress, "install", "dashboard", `listen=${listen}`, `token=${testToken}`);
  let former = "";
  for (const authKey of ["first", "second", ""]) {
    const client = await connectSerf({ address: agent.rpcAddress, authKey: former, reconnect: false });
    writeFileSync(file, JSON.stringify({ rpc_auth: authKey }));
    agent.process.signal("SIGHUP");
    await client.ended;
    const members = (key: string) =>
      serfCommand("ours", ["members", `-rpc-addr=${agent.rpcAddress}`, `-rpc-auth=${key}`]);
    expect([(await members(former)).code, (await members(authKey)).code]).toEqual([1, 0]);
    await expect.poll(async () => (await ask(`http://${listen}/v1/events/x`, { method: "POST" })).status).toBe(204);
    former = authKey;
  }
  expect(agent.log).not.toContain("Restart the agent");
});

test.each([
  ["dashboard", (port: number) => [`listen=127.0.0.1:${port}`]],
  ["webhook", (port: number) => [`listen=127.0.0.1:${port}`, "token=long-enough-for-a-token", "events_allowed=a"]],
  ["dns", (port: number) => [`listen=127.0.0.1:${port}`]],
])("slow clients of the %s plugin get only a share of the agent's open files", async (name, options) => {
  const agent = await sandbox.startAgent({ kind: "ours", name: "d" });
  execFileSync("prlimit", [`--pid=${agent.process.pid}`, "--nofile=256:256"]);
  const port = await sandbox.port();
  expect(await plugin(agent.rpcAddress, "install", name, ...options(port))).toMatchObject({ code: 0 });
  const clients = Array.from({ length: 100 }, () =>
    connect(port, "127.0.0.1")
      .on("error", () => {})
      .resume(),
  );
  onTestFinished(() => {
    for (const client of clients) client.destroy();
  });
  // The deadline is shorter than the time after which the plugins close idle connections.
  await expect.poll(() => clients.filter(({ closed }) => !closed).length, { timeout: 8_000 }).toBe(14);
});
