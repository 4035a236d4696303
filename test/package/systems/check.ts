/** What must work on Linux, macOS and Windows. It needs only Node, and `dist` in its working directory. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { resolve } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { createNodeHost, createSerf } from "../../../src/index.ts";
import { waitFor } from "../../support/wait-for.ts";

const isWindows = process.platform === "win32";
const quoted = (file: string) => `"${resolve(file)}"`;
const node = (file: string) => `"${process.execPath}" ${quoted(file)}`;
const read = (file: string) => readFileSync(file, "utf8");
let started = 0;
let agent: ReturnType<typeof start>;

function start(...args: readonly string[]) {
  const file = `output-${++started}`;
  const output = openSync(file, "a");
  const child = spawn(process.execPath, ["dist/serf.cjs", ...args], { stdio: ["ignore", output, output] });
  closeSync(output);
  return { child, describe: () => read(file), exited: once(child, "exit").then(([code]) => code as number) };
}

/** Returns the output of a command, followed by its exit code. */
async function serf(...args: readonly string[]): Promise<string> {
  const command = start(...args);
  const code = await command.exited;
  return `${command.describe()}exit ${code}`;
}

async function install(...args: readonly string[]): Promise<void> {
  assert.match(await serf("plugin", "install", ...args), /exit 0$/);
}

function until(look: () => string | Promise<string>, pattern: RegExp): Promise<void> {
  return waitFor(async () => assert.match(await look(), pattern), {
    what: `${pattern}`,
    intervalMs: 500,
    witnesses: [agent],
  });
}

async function freeAddress(): Promise<string> {
  const host = await createNodeHost({ bindAddress: "127.0.0.1", bindPort: 0 });
  await host.close();
  return `127.0.0.1:${host.transport.bound.port}`;
}

before(async () => {
  process.env["SERF_RPC_ADDR"] = await freeAddress();
  writeFileSync(
    "echo.cjs",
    'fs = require("fs"); fs.writeSync(1, process.env.SERF_SELF_NAME + " got " + fs.readFileSync(0));',
  );
  writeFileSync("exists.cjs", 'process.exit(require("fs").existsSync(process.argv[2]) ? 0 : 2);');
  writeFileSync("slow.cjs", "setTimeout(() => {}, 20000);");
  const handlers = [
    `query:echo=${node("echo.cjs")}`,
    `run:echo=${node("echo.cjs")}`,
    "run:fail=exit 3",
    `run:slow=${node("slow.cjs")}`,
    `user=${node("echo.cjs")} > ${quoted("event.txt")}`,
  ];
  const files = { snapshot_path: resolve("snapshot"), tags_file: resolve("tags"), plugin_dir: resolve("plugins") };
  writeFileSync(
    "serf.json",
    JSON.stringify({ node_name: "a", bind: "127.0.0.1:0", event_handlers: handlers, ...files }),
  );
  agent = start("agent", `-config-file=${resolve("serf.json")}`);
  assert.equal(await serf("wait"), "exit 0", agent.describe());
});

after(() => void agent.child.kill());

test(`two unnamed nodes form a cluster (${process.platform}, Node ${process.version})`, async (context) => {
  const first = await createSerf({ bind: "0.0.0.0:0" });
  context.after(() => first.shutdown());
  const second = await createSerf({ bind: "0.0.0.0:0", join: [`127.0.0.1:${first.localMember.port}`] });
  context.after(() => second.shutdown());
  assert.notEqual(second.localMember.name, first.localMember.name);
  await second.joined;
  await Promise.all([first.once("user"), second.userEvent("hello")]);
  await assert.rejects(createSerf({ bind: `0.0.0.0:${first.localMember.port}` }), { code: "ADDRESS_IN_USE" });
});

test("handlers with quoted paths get events and answer queries", async () => {
  assert.match(await serf("query", "-timeout=30s", "echo", "hi"), /a got hi/);
  await serf("event", "deploy", "v1");
  await until(() => read("event.txt"), /a got v1/);
});

test("serf run reports output, failure and timeout", async () => {
  assert.match(await serf("run", "echo", "v2"), /a got v2.*exit 0$/s);
  assert.match(await serf("run", "fail"), /exit status 3.*exit 1$/s);
  assert.match(await serf("run", "-timeout=1s", "slow"), /1 timeout.*exit 1$/s);
});

test("the dashboard serves its page and the members", async () => {
  const address = await freeAddress();
  // `fetch` cannot connect under Wine 8.
  const page = (path: string) => once(get(`http://${address}${path}`), "response").then(([body]) => text(body));
  await install("dashboard", `listen=${address}`);
  await until(() => page("/v1/members"), /"name": ?"a"/);
  assert.match(await page("/"), /<html/);
});

test("template checks, writes and replaces a file, and reloads", async () => {
  writeFileSync("list.hbs", "{{#each members}}{{name}} {{json tags}}{{/each}}");
  const commands = { check: `${node("exists.cjs")} {{file}}`, reload: `echo done> ${quoted("reloaded")}` };
  await install(
    "template",
    `templates=${JSON.stringify([{ source: resolve("list.hbs"), destination: resolve("list"), ...commands }])}`,
  );
  await until(() => read("reloaded"), /done/);
  await serf("tags", "-set", "role=web");
  await until(() => read("list"), /^a .*web/);
});

test("hosts, monitoring and dns list the members", async () => {
  writeFileSync("hosts", "127.0.0.1 localhost\r\n");
  await install("hosts", `file=${resolve("hosts")}`);
  await until(() => read("hosts"), /127\.0\.0\.1\s+a\b/);
  await install("monitoring", `prometheus_file=${resolve("targets.json")}`);
  await until(() => read("targets.json"), /127\.0\.0\.1/);
  const address = await freeAddress();
  await install("dns", `listen=${address}`);
  const resolver = new Resolver();
  resolver.setServers([address]);
  assert.deepEqual(await resolver.resolve4("a.node.serf"), ["127.0.0.1"]);
});

test("check follows the exit code of a command", async () => {
  const check = { command: `${node("exists.cjs")} ${quoted("healthy")}`, interval: "2s", timeout: "20s" };
  await install("check", `checks=${JSON.stringify(check)}`);
  await until(() => serf("members"), /check=down/);
  writeFileSync("healthy", "");
  await until(() => serf("members"), /check=up/);
  await serf("plugin", "remove", "check");
});

test("a plugin is installed from a relative path", async () => {
  mkdirSync("mine");
  writeFileSync(
    "mine/index.mjs",
    'import { definePlugin } from "serf-ts/plugins";\nexport const plugin = definePlugin({ name: "mine", description: "Does nothing", options: {}, start: () => ({}) });',
  );
  await install(isWindows ? ".\\mine" : "./mine");
});

test("plugins that need signals refuse Windows", { skip: !isWindows }, async () => {
  for (const name of ["haproxy", "nginx", "process"])
    assert.match(await serf("plugin", "install", name), /which Windows lacks.*exit 1$/s);
});

test("the agent leaves, has written its files, and has logged no unexpected error", async () => {
  await serf("leave");
  assert.equal(await agent.exited, 0);
  assert.match(read("snapshot") + read("tags"), /leave.*web/s);
  assert.doesNotMatch(agent.describe(), /\[ERR\](?! agent: Run )/);
});
