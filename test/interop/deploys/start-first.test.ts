/** Start-first deploys with a script that registers its instances, behind a real HAProxy. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { describe, type ExpectStatic, test } from "vitest";
import { connectSerf, type DeployOptions } from "../../../src/client/index.ts";
import { askAgent } from "../../support/agents/ask-agent.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { serfCommand } from "../../support/agents/serf-command.ts";
import { ask, askHeld, Load, WebServer } from "../../support/network/web.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { Sandbox } from "../../support/sandbox.ts";
import { RunningProcess } from "../../support/system/processes.ts";
import { sleep } from "../../support/wait-for.ts";

interface Context {
  readonly expect: ExpectStatic;
  onTestFinished(cleanup: () => Promise<void>): void;
}

/** The port of each version is in a file of its name. The files `before` and `after` run around the cutover. */
const script = `set -e
read -r version
serf register -id "v$version" "shop:$(cat "$version")/" >/dev/null
. ./before
old=$(serf cutover) || { [ $? != 1 ] || serf deregister -id "v$version" shop >/dev/null; exit 1; }
echo "old: $old"
. ./after
for id in $old; do serf deregister -id "$id" shop >/dev/null; done`;

/** One machine that serves version 1. Nothing listens for the version "broken". */
async function startSite({ expect, onTestFinished }: Context) {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.close());
  const [folder, front] = [await sandbox.folder(), await sandbox.port()];
  const write = (name: string, text: string | number) => writeFileSync(`${folder}/${name}`, String(text));
  const webs = await Promise.all(["1", "2"].map((name) => WebServer.start(name)));
  sandbox.onClose(() => Promise.all(webs.map((web) => web.close())));
  for (const { name, port } of webs) write(name, port);
  for (const [name, text] of Object.entries({ broken: await sandbox.port(), before: "", after: "" })) write(name, text);
  const prelude = `cd ${folder}; serf() { "${process.execPath}" "${process.cwd()}/dist/serf.cjs" "$@"; }`;
  const handler = { events: "run:deploy", script: `${prelude}\n${script}`, start_first: ["Shop"] };
  const args = [`-data-dir=${folder}/data`, `-event-handler=${JSON.stringify(handler)}`];
  const place = { bindPort: await sandbox.port(), rpcPort: await sandbox.port() };
  const start = () => sandbox.startAgent({ kind: "ours", name: "web-1", args, place });
  let agent = await start();
  const serf = (...words: string[]) => commandHere(words, { SERF_RPC_ADDR: agent.rpcAddress });
  expect(await serf("plugin", "install", "haproxy", `bind=127.0.0.1:${front}`, "service=shop")).toMatchObject({
    code: 0,
  });
  sandbox.onClose(() => serf("plugin", "remove", "haproxy"));
  const client = await connectSerf({ address: agent.rpcAddress, reconnect: true });
  sandbox.onClose(async () => client.close());
  const deploy = async (version: string, options: DeployOptions = {}) => {
    const [result] = (await client.deploy("shop", version, { nodes: ["web-1"], ...options })).results;
    return `${result!.status}: ${result!.reason}\n${result!.output}`;
  };
  const shown = async () =>
    (await client.services("shop")).map(({ health, id, tags }) => `${id} ${health} ${tags["version"]}`).join(", ");
  expect(await deploy("1")).toBe("ok: \nold: \n");
  expect(await ask(front)).toBe("1");
  const crash = async () => {
    await agent.process.kill();
    agent = await start();
  };
  return {
    agent,
    client,
    crash,
    deploy,
    folder,
    front,
    sandbox,
    serf,
    shown,
    webs: webs as [WebServer, WebServer],
    write,
  };
}

describe.skipIf(requirePeer("haproxy") === undefined).concurrent("start-first", () => {
  test("a member whose agent is killed while the script calls it is reported as lost", async (context) => {
    const { client, crash, folder, write } = await startSite(context);
    write("before", "serf monitor | while read -r line; do touch began; done; false");
    const deployed = client.deploy("shop", "2", { nodes: ["web-1"] });
    await context.expect.poll(() => existsSync(`${folder}/began`)).toBe(true);
    await crash();
    context.expect((await deployed).results).toMatchObject([{ status: "failed", code: "lost" }]);
  });

  test("the old instance is printed only after its last request, and no request fails", async (context) => {
    const { expect } = context;
    const { deploy, folder, front, shown, webs, write } = await startSite(context);
    write("after", "touch printed");
    const slow = askHeld(front);
    await expect.poll(() => webs[0].heldCount).toBe(1);
    const load = new Load(front, 1);
    const onProgress: DeployOptions["onProgress"] = (progress) => {
      if (progress.kind !== "output" || !progress.text.includes("has requests under way")) return;
      write("early", String(existsSync(`${folder}/printed`)));
      webs[0].release();
    };
    expect(await deploy("2", { onProgress })).toMatch(/^ok: \n.*old: v1\n$/s);
    await load.stop();
    expect([await slow, readFileSync(`${folder}/early`, "utf8"), load.failures]).toEqual(["1", "false", []]);
    expect([await shown(), await ask(front)]).toEqual(["v2 up 2", "2"]);
  });

  test("after a broken version, the old instance serves and has its version", async (context) => {
    const { deploy, front, shown } = await startSite(context);
    const result = await deploy("broken", { healthTimeoutMs: 1_000 });
    context.expect(result).toMatch(/^failed: exit status 1\n.*not healthy after 1s: shop\/vbroken fails its check/s);
    context.expect([await shown(), await ask(front)]).toEqual(["v1 up 1", "1"]);
    context.expect(await deploy("1")).toMatch(/^ok: skipped: it has this version/);
  });

  test("a healthy new instance gets no request while another one fails", async (context) => {
    const { deploy, front, write } = await startSite(context);
    write("before", 'serf register -id second "shop:$(cat broken)/"');
    const load = new Load(front, 1);
    const result = await deploy("2", { healthTimeoutMs: 2_000 });
    await load.stop();
    context.expect([result.split(":")[0], Object.keys(load.answers), load.failures]).toEqual(["failed", ["1"], []]);
  });

  test("if a new instance fails during the drain, the old one returns, and all requests end well", async (context) => {
    const { expect } = context;
    const { client, deploy, front, shown, webs, write } = await startSite(context);
    const second = await WebServer.start("second");
    const check = { http: "/", interval: "200ms" };
    write("before", `serf register '${JSON.stringify({ name: "shop", id: "second", port: second.port, check })}'`);
    // It keeps the drain from ending by itself.
    const slowOfOld = askHeld(front);
    await expect.poll(() => webs[0].heldCount).toBe(1);
    let hasEnded = false;
    const deployed = deploy("2", { drainMs: 4_000, drainTimeoutMs: 600_000 }).finally(() => (hasEnded = true));
    await expect.poll(shown).toMatch(/v1 maintenance/);
    await client.setMaintenance("shop", true, { id: "second" });
    await expect.poll(async () => [await ask(front), await ask(front), await ask(front)].join()).toBe("2,2,2");
    const slow = askHeld(front);
    await expect.poll(() => webs[1].heldCount).toBe(1);
    await second.close();
    await expect.poll(() => ask(front)).toBe("1");
    await sleep(5_000);
    expect(hasEnded).toBe(false);
    for (const web of webs) web.release();
    expect([await slowOfOld, await slow, await deployed]).toEqual([
      "1",
      "2",
      expect.stringMatching(/^failed.*cutover has failed: shop\/second/s),
    ]);
  });

  test("if a balancer stops answering during the drain, the cutover fails, and the old instance stays", async (context) => {
    const { expect } = context;
    const { agent, deploy, front, sandbox, shown, webs } = await startSite(context);
    const [lb, otherFront] = [
      await sandbox.startAgent({ kind: "ours", name: "lb", join: [agent] }),
      await sandbox.port(),
    ];
    await askAgent(lb, "plugin", "install", "haproxy", `bind=127.0.0.1:${otherFront}`, "service=shop");
    await expect.poll(() => ask(otherFront)).toBe("1");
    const slow = askHeld(otherFront);
    await expect.poll(() => webs[0].heldCount).toBe(1);
    const deployed = deploy("2", {
      onProgress: (progress) => {
        if (progress.kind !== "output" || !progress.text.includes("on lb has requests under way")) return;
        lb.process.signal("SIGSTOP");
        webs[0].release();
      },
    });
    const result = await deployed.finally(() => lb.process.signal("SIGCONT"));
    expect(result).toMatch(/^failed.*the drain was undone after 30s, because lb has stopped answering/s);
    expect([await slow, await shown(), await ask(front)]).toEqual(["1", "v1 up 1", "1"]);
  }, 120_000);

  test.for([
    ["before", /without "serf cutover"/, "v1 up ?, v2 up ?"],
    ["after", /has left the old instances v1/, "v1 up 1, v2 up ?"],
  ] as const)(
    "a script that succeeds %s the cutover, and stops nothing, has failed",
    async ([file, why, left], context) => {
      const { agent, deploy, shown, write } = await startSite(context);
      write(file, "exit 0");
      context.expect(await deploy("2")).toMatch(why);
      context.expect(agent.process.stderr).not.toContain("MaxListenersExceededWarning");
      await context.expect.poll(shown).toBe(left);
    },
  );

  test.for(["before", "after"])(
    "a script that is killed %s the cutover is finished by a repeat",
    async (file, context) => {
      const { deploy, front, shown, write } = await startSite(context);
      const load = new Load(front, 1);
      write(file, "kill -9 $$");
      context.expect(await deploy("2")).toMatch(/^failed/);
      await context.expect.poll(shown).toBe("v1 up 1, v2 up ?");
      write(file, "");
      context.expect(await deploy("2")).toMatch(/^ok: \n.*old: v1\n$/s);
      await load.stop();
      context.expect([await shown(), load.failures]).toEqual(["v2 up 2", []]);
    },
  );

  test.runIf(process.platform === "linux")("a cutover goes on after a crash of the agent", async (context) => {
    const { crash, deploy, front, shown } = await startSite(context);
    const deployed = deploy("2", { drainMs: 3_000 });
    await context.expect.poll(shown).toBe("v1 maintenance 1, v2 up ?");
    await crash();
    context.expect(await deployed).toMatch(/^ok.*old: v1\n$/s);
    context.expect([await shown(), await ask(front)]).toEqual(["v2 up 2", "2"]);
  });

  test("with a reader that cannot confirm, the drain lasts 10 seconds, and the result says so", async (context) => {
    const { deploy, sandbox, serf } = await startSite(context);
    const installed = await serf("plugin", "install", "dns", `listen=127.0.0.1:${await sandbox.port()}`);
    context.expect(installed).toMatchObject({ code: 0 });
    const beganMs = performance.now();
    context.expect(await deploy("2")).toMatch(/^ok: the drain is not confirmed, because dns on web-1 cannot/);
    context.expect(performance.now() - beganMs).toBeGreaterThan(10_000);
  });

  test("an HAProxy that asks DNS as in the guide fails no request", async (context) => {
    const { deploy, folder, sandbox, serf, write } = await startSite(context);
    const [dns, front] = [await sandbox.port(), await sandbox.port()];
    await serf("plugin", "install", "dns", `listen=127.0.0.1:${dns}`);
    const recipe = /^```haproxy\n(.*?)^```$/ms.exec(readFileSync("src/plugins/built-in/dns/guide.md", "utf8"))![1]!;
    const own = `defaults\nmode http\nfrontend in\nbind 127.0.0.1:${front}\ndefault_backend web\n`;
    write("dns.cfg", own + recipe.replace(":8600", `:${dns}`).replace("_web.", "_shop."));
    const haproxy = new RunningProcess(requirePeer("haproxy")!, ["-db", "-f", `${folder}/dns.cfg`], {
      title: "HAProxy",
    });
    sandbox.onClose(() => haproxy.kill());
    await context.expect.poll(() => ask(front)).toBe("1");
    const load = new Load(front, 1);
    context.expect(await deploy("2", { drainMs: 4_000 })).toMatch(/^ok/);
    await load.stop();
    context.expect([load.failures, await ask(front)]).toEqual([[], "2"]);
  });

  test("a version that fails only HAProxy's own check does not replace the old one", async (context) => {
    const { deploy, front, sandbox, serf, shown, write } = await startSite(context);
    const port = await sandbox.port();
    const server = createServer(({ url }, response) => response.writeHead(url === "/ping" ? 404 : 200).end());
    server.listen(port, "127.0.0.1");
    sandbox.onClose(async () => server.close().closeAllConnections());
    write("3", port);
    await serf("plugin", "configure", "haproxy", "check_path=/ping");
    context.expect(await deploy("3", { healthTimeoutMs: 8_000 })).toMatch(/^failed.*haproxy on web-1 .*its own check/s);
    context.expect([await shown(), await ask(front)]).toEqual(["v1 up 1", "1"]);
    context.expect(await deploy("2")).toMatch(/^ok: \n/);
  });

  test.for(["check", "reload"])(
    "a template whose %s fails keeps the old instance until its repair",
    async (step, context) => {
      const { client, deploy, folder, serf, shown, write } = await startSite(context);
      const text = '{{#each (where alive service="shop")}}to {{endpoint}};{{/each}}';
      const file = { text, destination: `${folder}/site`, [step]: `test ! -s ${folder}/typo` };
      await serf("plugin", "install", "template", "-as", "site", `templates=${JSON.stringify([file])}`);
      await context.expect.poll(async () => (await client.members())[0]!.tags["serf.balancer"]).toBe("/shop");
      write("typo", "yes");
      const result = await deploy("2", { drainMs: 100, healthTimeoutMs: 8_000 });
      context.expect(result).toMatch(/^failed.*site on web-1 lacks .*"serf plugin logs site"/s);
      context.expect(await shown()).toBe("v1 up 1");
      write("typo", "");
      context.expect(await deploy("2", { drainMs: 100 })).toMatch(/^ok/);
    },
  );

  test("a deploy is not ok if a template without servers cannot be rendered", async (context) => {
    const { client, deploy, folder, serf } = await startSite(context);
    await client.deregister("shop", { id: "v1" });
    const file = {
      text: '{{#each (where alive service="shop")}}to {{endpont}};{{/each}}',
      destination: `${folder}/site`,
    };
    await serf("plugin", "install", "template", "-as", "site", `templates=${JSON.stringify([file])}`);
    await deploy("2", { waitHealthy: false });
    const { ok, problem } = await client.deploy("shop", "2", { healthTimeoutMs: 1_000 });
    context.expect([ok, problem]).toEqual([false, context.expect.stringMatching(/site on web-1 lacks .*endpont/)]);
  });

  test("a fixed server in the operator's template only gives a warning", async (context) => {
    const { deploy, folder, front, serf, webs, write } = await startSite(context);
    const { stdout: builtIn } = await serf("plugin", "haproxy", "template");
    write("own.hbs", `${builtIn}\nbackend admin\n  server first 127.0.0.1:${webs[0].port}\n`);
    await serf("plugin", "configure", "haproxy", `template=${folder}/own.hbs`);
    context.expect(await deploy("2")).toMatch(/^ok: haproxy on web-1 has the fixed server \S+ in admin/);
    context.expect(await ask(front)).toBe("2");
  });

  test("a pool by tag that would lose its only server stops the cutover", async (context) => {
    const { deploy, front, serf, webs } = await startSite(context);
    await serf("tags", "-set", "role=web", "-set", `port=${webs[0].port}`);
    await serf("plugin", "remove", "haproxy");
    await serf("plugin", "install", "haproxy", `bind=127.0.0.1:${front}`, "tag=role=web", "start_wait=0s");
    const result = await deploy("2", { healthTimeoutMs: 3_000 });
    context.expect(result).toMatch(/^failed.*haproxy on web-1 has no new instance in the pool/s);
    context.expect(await ask(front)).toBe("1");
  });

  test("a balancer that runs without its plugin stops the cutover, and one that has ended does not", async (context) => {
    const { deploy, front, serf, shown } = await startSite(context);
    await serf("plugin", "disable", "haproxy");
    const orphan = await WebServer.start("orphan", front);
    context
      .expect(await deploy("2"))
      .toMatch(/^failed.*the balancer at port \d+ of web-1 runs, but its plugin does not/s);
    context.expect(await shown()).toBe("v1 up 1");
    await orphan.close();
    context.expect(await deploy("2")).toMatch(/^ok/);
  });

  test("serf cutover outside a deploy prints no ID, and says where it belongs", async (context) => {
    const result = await serfCommand("ours", ["cutover"]);
    context
      .expect(result)
      .toMatchObject({ code: 1, stdout: "", stderr: context.expect.stringContaining("only in the script") });
  });
});
