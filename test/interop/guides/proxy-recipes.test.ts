/** The recipes for Traefik and Caddy in docs/guides/INTEGRATIONS.md, with the real programs. */

import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import type { Agent, AgentOptions } from "../../support/agents/agent.ts";
import { askAgent, fastest, pluginsOf } from "../../support/agents/ask-agent.ts";
import { ask, WebServer } from "../../support/network/web.ts";
import { findTraefik, requirePeer } from "../../support/peers/peers.ts";
import type { RunningProcess } from "../../support/system/processes.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";
import { hasIpv6, Machine, recipeOf, startInstance } from "./integrations-page.ts";

const proxies = [
  { name: "Traefik", program: findTraefik(), offline: ["checkNewVersion=false", "sendAnonymousUsage=false"] },
  { name: "Caddy", program: requirePeer("caddy"), offline: ["admin 127.0.0.1:2019", "auto_https off"] },
];
const emptyPool = "Error: status 503";
/** Longer than either proxy takes to load a changed file. */
const loadMs = 3_000;

for (const { name, program, offline } of proxies) {
  describe.skipIf(program === undefined)(`the recipe for ${name}`, () => {
    const recipe = recipeOf(name);

    async function startProxy(machine: Machine, agent: Agent): Promise<RunningProcess> {
      for (const setting of offline) expect(recipe.prepare + recipe.run).toContain(setting);
      await mkdir(join(machine.folder, name.toLowerCase(), "serf"), { recursive: true });
      expect(await machine.run(recipe.prepare, agent)).toMatchObject({ code: 0 });
      return machine.start(recipe.run);
    }

    it(`${name} follows a failed check, maintenance, an empty pool, its return and a killed agent`, async () => {
      const machine = await Machine.create([program!]);
      const local = await startLocal(machine);
      const start = async (node: string) =>
        startInstance(machine, { name: node, join: [local], port: await startWeb(machine, node) });
      const [one, two] = await Promise.all([start("web-1"), start("web-2")]);
      const proxy = await startProxy(machine, local);
      const answersAre = (...wanted: string[]) => waitForAnswers(machine, wanted, [proxy, local]);
      await answersAre("web-1", "web-2");

      // The web servers keep answering, so only the pool can keep requests from them.
      await writeFile(one.brokenFile, "");
      await answersAre("web-2");
      await askAgent(two.agent, "maint", "-enable");
      await answersAre(emptyPool);
      await rm(one.brokenFile);
      await askAgent(two.agent, "maint", "-disable");
      await answersAre("web-1", "web-2");
      await two.agent.kill();
      await answersAre("web-1");
    });

    it(`${name} keeps serving while the local agent restarts and has not joined`, async () => {
      const machine = await Machine.create([program!]);
      const tag = `-tag=svc.api=${await startWeb(machine, "web-1")}`;
      const member = await machine.sandbox.startAgent({ kind: "ours", name: "web-1", args: [tag] });
      const args = [`-retry-join=${member.address}`, "-retry-interval=1s"];
      const before = await startLocal(machine, { args });
      const proxy = await startProxy(machine, before);
      await waitForAnswers(machine, ["web-1"], [proxy, before]);

      member.process.signal("SIGSTOP");
      before.process.signal("SIGTERM");
      await before.process.exited;
      expect(await answers(machine)).toEqual(["web-1"]);
      const after = await startLocal(machine, { args, place: before.place });
      await waitFor(async () => (await pluginsOf(after))[0]?.state === "running", { what: "the plugin to run" });
      for (const end = performance.now() + loadMs; performance.now() < end; await sleep(100))
        expect(await answers(machine)).toEqual(["web-1"]);
      expect(await after.view()).toBe("proxy=alive");

      member.process.signal("SIGCONT");
      await askAgent(member, "tags", "-set", `svc.api=${await startWeb(machine, "moved")}`);
      await waitForAnswers(machine, ["moved"], [proxy, after]);
    });

    it(`${name} serves a member with braces in its name, and skips an instance that refuses connections`, async () => {
      const machine = await Machine.create([program!]);
      const local = await startLocal(machine, { args: [`-service=api:${await machine.sandbox.port()}`] });
      const text = '{{ fail "x" }} {$HOME} "}';
      const args = [`-tag=svc.api=${await startWeb(machine, "odd")}`, `-tag=role=${text}`];
      await machine.sandbox.startAgent({ kind: fastest, name: text, join: [local], args });
      await waitForAnswers(machine, ["odd"], [await startProxy(machine, local), local]);
    });

    it(`${name} serves all instances of a member, except those with the weight 0`, async () => {
      const machine = await Machine.create([program!]);
      const local = await startLocal(machine);
      const member = await machine.sandbox.startAgent({ kind: "ours", name: "web-1", join: [local] });
      for (const [id, weight] of Object.entries({ idle: 0, blue: 1, green: 2 }))
        await askAgent(member, "register", `-id=${id}`, `-weight=${weight}`, `api:${await startWeb(machine, id)}`);
      await waitForAnswers(machine, ["blue", "green"], [await startProxy(machine, local), local]);
    });

    it.skipIf(!hasIpv6)(`${name} reaches an instance at an IPv6 address`, async () => {
      const machine = await Machine.create([program!]);
      const local = await startLocal(machine, {
        listen: [`-bind=[::1]:${await machine.sandbox.port()}`],
        args: [`-service=api:${await startWeb(machine, "six", "::1")}`],
      });
      await waitForAnswers(machine, ["six"], [await startProxy(machine, local), local]);
    });
  });
}

/** Starts the agent next to the proxy. */
function startLocal(machine: Machine, options: Pick<AgentOptions, "args" | "listen" | "place"> = {}): Promise<Agent> {
  return machine.sandbox.startAgent({
    ...options,
    kind: "ours",
    name: "proxy",
    args: [`-data-dir=${join(machine.folder, "data")}`, ...(options.args ?? [])],
    env: { ...machine.env, SERF_RESTART_ON_TERMINATE: "true" },
  });
}

async function startWeb({ sandbox }: Machine, name: string, host?: string): Promise<number> {
  const web = await WebServer.start(name, 0, host);
  sandbox.onClose(() => web.close());
  return web.port;
}

/** Returns the different answers and errors of several requests, one after another. */
async function answers({ port }: Machine): Promise<string[]> {
  const seen = new Set<string>();
  for (let request = 0; request < 8; request++) seen.add(await ask(port).catch(String));
  return [...seen].sort();
}

async function waitForAnswers(
  machine: Machine,
  wanted: readonly string[],
  witnesses: readonly (Agent | RunningProcess)[],
): Promise<void> {
  await waitFor(async () => expect((await answers(machine)).join()).toBe(wanted.join()), {
    what: `answers of ${wanted.join(" and ")}`,
    intervalMs: 200,
    witnesses,
  });
}
