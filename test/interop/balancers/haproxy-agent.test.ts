/** The plugin haproxy beside a real agent, as operators install it: two instances, and the members of a cluster of ours and HashiCorp's. */

import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import type { Agent } from "../../support/agents/agent.ts";
import { askAgent, fastest, pluginsOf } from "../../support/agents/ask-agent.ts";
import type { CommandResult } from "../../support/agents/serf-command.ts";
import { ask, Load, WebServer } from "../../support/network/web.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

describe.skipIf(requirePeer("haproxy") === undefined)("the haproxy plugin in an agent", () => {
  const sandbox = useSandbox();
  const webs: WebServer[] = [];
  afterAll(async () => {
    for (const web of webs) await web.close();
  });

  async function startWeb(name: string): Promise<WebServer> {
    const web = await WebServer.start(name);
    webs.push(web);
    return web;
  }

  test("two HAProxy pools track joins, tags, leaves and crashes, and keep working if an option is refused", async () => {
    const folder = join(await sandbox.folder(), "p");
    const lb = await sandbox.startAgent({ kind: "ours", name: "lb", args: [`-plugin-dir=${folder}`] });
    const plugin = (...args: string[]): Promise<CommandResult> => askAgent(lb, "plugin", ...args);
    const ports = { web: await sandbox.port(), api: await sandbox.port() };
    for (const role of ["web", "api"] as const) {
      const options = [`bind=127.0.0.1:${ports[role]}`, `tag=role=${role}`];
      expect(await plugin("install", "haproxy", "-as", role, ...options)).toMatchObject({ code: 0 });
    }
    const servers = async (instance: string): Promise<string[]> => {
      const { stdout } = await plugin(instance, "servers");
      return [...stdout.matchAll(new RegExp(`^\\d+ ${instance} \\d+ (\\S+)`, "gm"))].map(([, name]) => name!).sort();
    };
    const shows = (instance: string, ...expected: string[]): Promise<unknown> =>
      waitFor(async () => void expect(await servers(instance)).toEqual(expected), {
        what: `${instance} to have ${expected.join(", ")}`,
        deadlineMs: 60_000,
        witnesses: [lb],
      });
    const startNode = async (name: string, role: string, kind = fastest): Promise<Agent> => {
      const args = [`-tag=role=${role}`, `-tag=port=${(await startWeb(name)).port}`];
      return sandbox.startAgent({ kind, name, args, join: [lb] });
    };

    const one = await startNode("web1", "web", "ours");
    const two = await startNode("web2", "web");
    const api = await startNode("api1", "api");
    await shows("web", "web1", "web2");
    await shows("api", "api1");
    expect(await ask(ports.api)).toBe("api1");
    const load = new Load(ports.web, 1);

    expect(await api.command(["tags", "-set", "role=web"], "ours")).toEqual({
      code: 0,
      stdout: "Successfully updated agent tags\n",
      stderr: "",
    });
    await shows("web", "api1", "web1", "web2");
    await shows("api");
    expect(await one.leave()).toBe(0);
    await shows("web", "api1", "web2");
    expect(load.failures).toEqual([]);
    // Its service goes on: only the agent is gone.
    two.process.signal("SIGKILL");
    await shows("web", "api1");
    await load.stop();
    expect(load.failures).toEqual([]);

    const refused = await plugin("configure", "web", "server_options=chek");
    expect(refused.code).toBe(1);
    expect(refused.stdout + refused.stderr).toContain("unknown keyword 'chek'");
    await waitFor(async () => (await ask(ports.web)) === "api1", { what: "the old options", witnesses: [lb] });
    expect((await pluginsOf(lb)).map(({ instance, state }) => `${instance} ${state}`)).toEqual([
      "api running",
      "template running",
      "web running",
    ]);
    expect((await readdir(join(folder, "data"))).sort()).toEqual(["api", "template", "web"]);
    // Its thread starts only for a command.
    expect((await plugin("logs", "template")).stdout).not.toContain("running");
    expect((await plugin("template", "render")).stdout).toContain("There are no templates");
    expect((await plugin("logs", "template")).stdout).toContain("running");
    expect(await lb.leave()).toBe(0);
    await expect(ask(ports.web)).rejects.toThrow("ECONNREFUSED");
  });
});
