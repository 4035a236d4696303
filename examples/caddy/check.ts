/**
 * Runs the plugin's tests. Then makes start-first deploys on two members behind Caddy, and restarts each agent, all under
 * load: 2 deploys, or 20 with `--all`. It runs in a network of its own, which has the setting that the README recommends.
 */

import assert from "node:assert/strict";
import { type ChildProcess, execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, watch, writeFileSync } from "node:fs";
import { createServer, get, type IncomingMessage, type Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { requirePrograms, skip } from "../shared/programs.ts";
import { packPlugin } from "./build.ts";

const migration = "/proc/sys/net/ipv4/tcp_migrate_req";
const deploys = process.argv.includes("--all") ? 20 : 2;
if (!process.argv.includes("--in-own-network")) {
  requirePrograms("caddy", "ip", "unshare");
  const unshare = ["--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];
  if (spawnSync("unshare", [...unshare, "true"]).status !== 0) skip("This example needs root or user namespaces.");
  if (!existsSync(migration)) skip("This example needs Linux 5.14 or later.");
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1), "--in-own-network"];
  const setUp = `ip link set lo up && echo 1 >${migration} && "$@"`;
  process.exit(spawnSync("unshare", [...unshare, "sh", "-c", setUp, "sh", ...again], { stdio: "inherit" }).status ?? 1);
}

const command = fileURLToPath(new URL("../../dist/serf.cjs", import.meta.url));
const folder = mkdtempSync(join(tmpdir(), "serf-ts-caddy-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
const env = { PATH: process.env["PATH"], HOME: folder, npm_config_offline: "true" };
const run = async (...words: string[]) => (await promisify(execFile)(process.execPath, words, { env })).stdout;
const serf = (...words: string[]) => run(command, ...words);

const tarball = await packPlugin(folder);
await run("--test", join(folder, "dist/index.test.js"));

// Each version has a port of its own. To stop an old version, the script creates a file of its name.
const addresses = { lb: "127.0.0.1", "web-1": "127.0.0.2", "web-2": "127.0.0.3" };
const script = `set -e; read -r version; serf() { "${process.execPath}" "${command}" "$@"; }
serf register -id "v$version" "shop:$((9000 + version))/"
old=$(serf cutover)
for id in $old; do touch "${folder}/$SERF_SELF_NAME $id"; serf deregister -id "$id" shop; done`;
const config = {
  restart_on_terminate: true,
  event_handlers: [{ events: "run:deploy", script, start_first: ["shop"] }],
};
writeFileSync(join(folder, "serf.json"), JSON.stringify(config));
const agents = new Map<string, ChildProcess>();
const versions = new Map<string, Server>();
watch(folder, (_, name) => versions.get(name!)?.close().closeAllConnections());

async function startAgent(name: string, address: string): Promise<void> {
  const flags = [`-node=${name}`, `-bind=${address}`, `-rpc-addr=${address}:7373`, `-data-dir=${folder}/${name}`];
  const seeds = Object.values(addresses).map((seed) => `-retry-join=${seed}`);
  const words = [command, "agent", ...flags, ...seeds, `-config-file=${folder}/serf.json`];
  agents.set(name, spawn(process.execPath, words, { env, stdio: "ignore" }));
  await serf("wait", `-rpc-addr=${address}:7373`, "-timeout=60s");
}

async function deploy(version: number): Promise<void> {
  for (const name of ["web-1", "web-2"] as const) {
    const server = createServer(({ url }, response) => {
      setTimeout(() => response.end(`${version}`), url === "/slow" ? 25_000 : 5);
    });
    versions.set(`${name} v${version}`, server.listen(9000 + version, addresses[name]));
  }
  const { results } = JSON.parse(
    await serf("deploy", "-node=web-1", "-node=web-2", "-format=json", "shop", `${version}`),
  );
  assert.deepEqual(
    results.map(({ reason, status }: Record<string, string>) => `${status} ${reason}`),
    ["ok ", "ok "],
  );
}

async function ask(path: string): Promise<string> {
  const request = get({ host: "127.0.0.1", port: 8080, path, agent: false });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return `${response.statusCode} ${await text(response)}`;
}

spawn("caddy", ["run"], { cwd: folder, env, stdio: "ignore" });
for (const [name, address] of Object.entries(addresses)) await startAgent(name, address);
await serf("wait", "-members=3");
await deploy(1);
assert.match(await serf("plugin", "install", tarball, "service=shop"), /caddy is running: 2 servers in 1 pool/);

const failures: string[] = [];
let [count, isOver] = [0, false];
const visitors = Array.from({ length: 4 }, async () => {
  for (; !isOver; count++, await sleep(20)) {
    const answer = await ask("/").catch(String);
    if (!answer.startsWith("200 ")) failures.push(answer);
  }
});
const slow = ask("/slow").catch(String);
for (let version = 2; version <= deploys + 1; version++) await deploy(version);
for (const [name, address] of Object.entries(addresses)) {
  agents.get(name)!.kill("SIGTERM");
  await once(agents.get(name)!, "exit");
  await sleep(3_000);
  await startAgent(name, address);
  await serf("wait", "-service=shop", "-members=2");
  await sleep(3_000);
}
isOver = true;
await Promise.all(visitors);
console.log(`${deploys} deploys and 3 restarts: ${failures.length} of ${count} requests failed`);
assert.deepEqual(failures, []);
assert.deepEqual([await slow, await ask("/")], ["200 1", `200 ${deploys + 1}`]);
assert.match(await serf("services", "-detailed"), /caddy/);
// The end of the namespace ends the agents and Caddy.
process.exit(0);
