/** Deploys behind a real HAProxy and nginx, whose plugins confirm the drains. */

import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { chmod, writeFile } from "node:fs/promises";
import { createServer, type ServerResponse } from "node:http";
import { describe, expect, test } from "vitest";
import { connectSerf } from "../../../src/client/index.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { serfCommand } from "../../support/agents/serf-command.ts";
import { WebServer } from "../../support/network/web.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { Sandbox } from "../../support/sandbox.ts";

type Finish = (cleanup: () => Promise<void>) => void;

/** Two members have the shop, and the first has the balancer too. A request for "/slow" ends when the test ends it. */
async function startSite(onFinished: Finish, plugin: string, optionsIn: (folder: string) => Promise<string[]>) {
  const sandbox = new Sandbox();
  onFinished(() => sandbox.close());
  const [folder, front] = [await sandbox.folder(), await sandbox.port()];
  await chmod(folder, 0o755);
  const open = new Map<string, ServerResponse>();
  const startMember = async (name: string, join: Awaited<ReturnType<Sandbox["startAgent"]>>[]) => {
    const port = await sandbox.port();
    const server = createServer(({ url }, response) =>
      url === "/slow" ? open.set(name, response) : response.end(name),
    );
    server.listen(port, "127.0.0.1");
    sandbox.onClose(async () => server.close().closeAllConnections());
    const args = [
      `-service=shop:${port}/`,
      "-tag=role=web",
      `-tag=port=${port}`,
      `-event-handler=run:deploy=touch ${folder}/${name}`,
    ];
    return sandbox.startAgent({ kind: "ours", name, profile: "lan", args, join });
  };
  const first = await startMember("web-1", []);
  await startMember("web-2", [first]);
  const options = [`bind=127.0.0.1:${front}`, ...(await optionsIn(folder))];
  const serf = (...args: string[]) => serfCommand("ours", args, { SERF_RPC_ADDR: first.rpcAddress });
  expect(await serf("wait", "-service=shop", "-members=2")).toMatchObject({ code: 0 });
  expect(await serf("plugin", "install", plugin, ...options)).toMatchObject({ code: 0 });
  // A child nginx would outlive the killed agent.
  sandbox.onClose(() => serf("plugin", "remove", plugin));
  const client = await connectSerf({ address: first.rpcAddress });
  sandbox.onClose(async () => client.close());
  const get = async (path: string) => (await fetch(`http://127.0.0.1:${front}${path}`)).text();
  const served = async () => [...new Set([await get("/"), await get("/"), await get("/"), await get("/")])].sort();
  await expect.poll(served).toEqual(["web-1", "web-2"]);
  return { client, folder, get, open, serf, served, hasRun: (name: string) => existsSync(`${folder}/${name}`) };
}

describe.concurrent("confirmed drains", () => {
  for (const [plugin, pool] of [
    ["haproxy", "service=shop"],
    ["haproxy", "tag=role=web"],
    ["nginx", "service=shop"],
  ] as const) {
    const title = `a deploy behind ${plugin} with ${pool} waits for a long request, and is confirmed`;
    test.skipIf(requirePeer(plugin) === undefined)(title, async ({ expect, onTestFinished }) => {
      const { client, get, hasRun, open } = await startSite(onTestFinished, plugin, async () => [pool]);
      const slow = get("/slow");
      await expect.poll(() => open.size).toBe(1);
      const [[node, response]] = [...open] as [[string, ServerResponse]];
      const report = await client.deploy("shop", "2", {
        nodes: [node],
        drainMs: 50,
        drainTimeoutMs: 60_000,
        onNotice: (notice) => {
          if (notice.kind === "waiting" && notice.reason.includes("has requests under way"))
            response.end(hasRun(node) ? "after the script" : "before the script");
        },
      });
      expect([report.ok, report.drains]).toMatchObject([true, [{ state: "confirmed", cutRequests: 0 }]]);
      expect(await slow).toBe("before the script");
    });
  }

  const title = "a deploy stops before its script if nginx cannot take the instance out, or if its plugin is disabled";
  test.skipIf(requirePeer("nginx") === undefined)(title, async ({ expect, onTestFinished }) => {
    const { client, folder, hasRun, serf, served } = await startSite(onTestFinished, "nginx", async (place) => {
      const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
      const http = `access_log off; ${paths.join(" ")} include *.site;`;
      await writeFile(`${place}/main`, `daemon off; pid nginx.pid; error_log error.log; events {} http { ${http} }`);
      const words = ["-p", place, "-c", `${place}/main`];
      const service = spawn(requirePeer("nginx")!, words, { stdio: "ignore" });
      onTestFinished(() => void service.kill());
      await expect.poll(() => existsSync(`${place}/nginx.pid`)).toBe(true);
      return ["service=shop", "run=service", `config=${place}/serf.site`, `reload=nginx ${words.join(" ")} -s reload`];
    });
    await writeFile(`${folder}/other.site`, "server { lisen 81; }");
    const { drains, ok, results } = await client.deploy("shop", "2", { drainMs: 50 });
    expect([ok, hasRun("web-1"), hasRun("web-2")]).toEqual([false, false, false]);
    expect(drains).toMatchObject([{ state: "undone", readers: [{ member: "web-1", reader: "nginx" }] }]);
    expect(results[0]!.reason).toMatch(/nginx on web-1 still routes to .*lisen.*"serf plugin logs nginx" on web-1/s);
    await expect.poll(async () => (await client.services("shop")).map(({ health }) => health)).toEqual(["up", "up"]);
    expect(await served()).toEqual(["web-1", "web-2"]);

    await serf("plugin", "disable", "nginx");
    const disabled = await client.deploy("shop", "2", { drainMs: 50, healthTimeoutMs: 1_000 });
    expect([disabled.results[0]!.reason, hasRun("web-1")]).toEqual([expect.stringContaining("is disabled"), false]);
    await serf("plugin", "remove", "nginx");
    expect((await serf("members")).stdout).not.toContain("serf.balancer");
  });
});

test.skipIf(requirePeer("haproxy") === undefined)(
  "maintenance warns if HAProxy cannot reach the only healthy instance that is left",
  async ({ onTestFinished }) => {
    const sandbox = new Sandbox();
    onTestFinished(() => sandbox.close());
    const web = await WebServer.start("web");
    sandbox.onClose(() => web.close());
    const args = [`-service=${JSON.stringify({ name: "shop", port: web.port, check: { command: "true" } })}`];
    const first = await sandbox.startAgent({ kind: "ours", name: "web-1", args });
    await sandbox.startAgent({ kind: "ours", name: "web-2", args, join: [first] });
    const screen = { write: () => {}, onKey: () => () => {} };
    const serf = (...words: string[]) => commandHere(words, { SERF_RPC_ADDR: first.rpcAddress }, screen);
    expect(await serf("wait", "-service=shop", "-members=2")).toMatchObject({ code: 0 });
    const options = [`bind=127.0.0.1:${await sandbox.port()}`, "service=shop"];
    expect(await serf("plugin", "install", "haproxy", ...options)).toMatchObject({ code: 0 });
    sandbox.onClose(() => serf("plugin", "remove", "haproxy"));
    const warnings = async () => (await serf("maint", "-enable")).stderr.match(/^Warning: .*/gm) ?? [];
    expect(await warnings()).toEqual([]);
    await web.close();
    await expect.poll(warnings).toEqual([expect.stringContaining("shop has no instance left")]);
    expect((await serf("services")).stdout).toMatch(/shop +web-2 .* up/);
  },
);
