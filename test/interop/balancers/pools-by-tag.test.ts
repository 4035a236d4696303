/** A run with a drain, and a pool of a real HAProxy that selects members without services by a tag. */

import { describe, expect, onTestFinished, test } from "vitest";
import { askAgent } from "../../support/agents/ask-agent.ts";
import { ask, WebServer } from "../../support/network/web.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { Sandbox } from "../../support/sandbox.ts";

const program = requirePeer("haproxy");

/** Starts the balancer "lb", and the members "a" and "b" with the tag `app=shop`. */
async function startSite(...options: string[]) {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.close());
  const lb = await sandbox.startAgent({ kind: "ours", name: "lb", args: [`-plugin-dir=${await sandbox.folder()}`] });
  // An agent that is killed leaves its HAProxy running.
  sandbox.onClose(() => lb.leave());
  const startMember = async (name: string) => {
    const server = await WebServer.start(name);
    sandbox.onClose(() => server.close());
    const tags = ["-tag=app=shop", `-tag=name=${name}`, `-tag=port=${server.port}`];
    const args = [...tags, "-event-handler=run:x=true"];
    return { server, agent: await sandbox.startAgent({ kind: "ours", name, args, join: [lb] }) };
  };
  const [a, b] = [await startMember("a"), await startMember("b")];
  const serf = async (...words: string[]) => {
    const { code, stdout, stderr } = await askAgent(lb, ...words);
    return `${code} ${stdout}${stderr}`;
  };
  const port = await sandbox.port();
  const ownServer = await WebServer.start("lb");
  sandbox.onClose(() => ownServer.close());
  await serf("wait", "-members=3");
  const own = [`program=${program}`, `bind=127.0.0.1:${port}`, `port=${ownServer.port}`, "start_wait=0s"];
  expect(await serf("plugin", "install", "haproxy", ...own, ...options)).toMatch(/^0 /);
  return {
    port,
    run: (...flags: string[]) => serf("run", "-drain=200ms", "-health-timeout=8s", ...flags, "x"),
    async stopApplication(name: "a" | "b") {
      const { server } = { a, b }[name];
      const endpoint = `127.0.0.1:${server.port}`;
      await server.close();
      await expect.poll(() => serf("plugin", "haproxy", "routes", endpoint), { timeout: 30_000 }).toMatch(/routed +no/);
    },
    async startMaintenanceOfB() {
      await askAgent(b.agent, "maint", "-enable");
      await expect.poll(() => serf("plugin", "haproxy", "render")).not.toContain("server b ");
    },
  };
}

describe.runIf(program !== undefined)("a run with a drain", () => {
  test("keeps the last member of a pool by tag, unless -min-available is 0", async () => {
    const site = await startSite("tag=app=shop");
    expect(await site.run("-tag=app=shop", "-batch=1")).toMatch(/^0 /);
    await site.startMaintenanceOfB();
    expect(await site.run("-node=a")).toMatch(/^1 .*without a, the pool haproxy of haproxy on lb would have 0/s);
    expect(await ask(site.port)).toMatch(/^a/);
    expect(await site.run("-node=a", "-min-available=0")).toMatch(/^0 /);
  });

  test("does not count a member whose application fails HAProxy's check, and lets a run repair it", async () => {
    const site = await startSite("tag=app=shop");
    await site.stopApplication("b");
    expect(await site.run("-node=a")).toMatch(/^1 .*would have 0.*\(not serving: b\)/s);
    expect(await site.run("-node=b")).toMatch(/^0 /);
    await site.stopApplication("a");
    expect(await site.run("-tag=app=shop", "-batch=1")).toMatch(/^0 /);
  });

  test("does not count a member that it has just put back, until HAProxy's check has passed", async () => {
    const site = await startSite("tag=app=shop");
    await site.stopApplication("b");
    expect(await site.run("-tag=app=shop", "-batch=1")).toMatch(/^1 .*without a, .*\(not serving: b\)/s);
  });

  test("counts the members of a pool without a check", async () => {
    const site = await startSite("tag=app=shop", "check=false");
    expect(await site.run("-tag=app=shop", "-batch=1")).toMatch(/^0 /);
  });

  test.each([
    ["one member", ["tag=name=a"]],
    ["all members", []],
  ])("goes on if the pool has %s", async (_, options) => {
    const site = await startSite(...options);
    await site.startMaintenanceOfB();
    expect(await site.run("-node=a")).toMatch(/^0 /);
  });
});
