/** The plugin `dashboard` inside real agents. */

import { join } from "node:path";
import { expect, test } from "vitest";
import type { Agent } from "../../support/agents/agent.ts";
import { serfCommand } from "../../support/agents/serf-command.ts";
import { ask, askJson, EventStream } from "../../support/fakes/dashboard.ts";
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
  expect((await ask(url)).text).toContain("<title>");
  expect((await askJson(`${url}/v1/members`)).members).toMatchObject([{ name: "a", status: "alive" }]);
  expect((await askJson(`${url}/v1/plugins`)).plugins).toMatchObject([{ instance: "dashboard", state: "running" }]);
  const beside = await serfCommand("ours", ["dashboard", `-rpc-addr=${agent.rpcAddress}`, `-http-addr=${listen}`]);
  expect(beside).toMatchObject({ code: 1, stderr: `The agent's dashboard plugin already runs. Open ${url}\n` });
  const logs = await EventStream.open(`${url}/v1/logs?level=debug`);
  expect((await logs.next()).data.line).toMatch(/\[(DEBUG|INFO)\]/);

  expect(await agent.leave()).toBe(0);
  await expect(ask(url)).rejects.toThrow("ECONNREFUSED");
  const again = await sandbox.startAgent({ kind: "ours", name: "a", place: agent.place, args });
  await answers(url, again);
  expect((await askJson(`${url}/v1/agent`)).connected).toBe(true);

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
