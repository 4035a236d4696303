// `npm run bench -- footprint`: the memory of agents with plugins, after two minutes. Needs Linux and haproxy.
//
//   idle   no plugins
//   usual  docker (a fake engine with 3 containers), haproxy and dashboard, at rest
//   churn  haproxy, dns and dashboard, while 4 of 200 instances are replaced each second

import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { connectSerf } from "../src/client/index.ts";
import { FakeEngine } from "../test/support/fakes/container-engine.ts";
import { loopback } from "../test/support/network/loopback.ts";
import { inSandbox, type Sandbox } from "../test/support/sandbox.ts";
import { waitFor } from "../test/support/wait-for.ts";
import { residentMB } from "./support/process-figures.ts";

const durationMs = 120_000;
const changeEveryMs = 250;
const instanceCount = 200;

await inSandbox(async (sandbox) => {
  const engine = new FakeEngine(`${await sandbox.folder()}/engine.sock`);
  for (const name of ["a", "b", "c"]) engine.add(name, { "serf.service": "web:8000" });
  await engine.start();
  sandbox.onClose(() => engine.stop());

  const owner = await startAgent(sandbox, "owner", {});
  await owner.client.register(...Array.from({ length: instanceCount }, (_, index) => instance(index)));
  const docker = { socket: engine.socket };
  const dns = { listen: [`${loopback}:${await sandbox.port()}`] };
  const agents = {
    idle: await startAgent(sandbox, "idle", {}),
    usual: await startAgent(sandbox, "usual", { ...(await balancer(sandbox)), docker }),
    churn: await startAgent(sandbox, "churn", { ...(await balancer(sandbox)), dns }, `-join=${owner.address}`),
  };

  let changes = 0;
  for (const endMs = performance.now() + durationMs; performance.now() < endMs; changes++) {
    const added = owner.client.register(instance(instanceCount + changes));
    await Promise.all([added, owner.client.deregister("web", { id: `web-${changes}` }), sleep(changeEveryMs)]);
  }
  for (const [name, { pid }] of Object.entries(agents)) {
    const ownMB = (Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) * 1024) / 1e6;
    console.log(`${name}: ${residentMB(pid).toFixed(0)} MB, of which ${ownMB.toFixed(0)} MB are not shared`);
  }
  // A busy machine makes fewer changes.
  console.log(`Node ${process.versions.node}, ${((1_000 * changes) / durationMs).toFixed(1)} changes a second`);
  // A plugin that has failed would look small.
  for (const { awaitPlugins } of Object.values(agents)) await awaitPlugins();
});

function instance(index: number) {
  return { name: "web", id: `web-${index}`, port: 20_000 + index };
}

async function balancer(sandbox: Sandbox) {
  return {
    haproxy: { bind: [`${loopback}:${await sandbox.port()}`], service: "web", check: false },
    dashboard: { listen: `${loopback}:${await sandbox.port()}` },
  };
}

async function startAgent(sandbox: Sandbox, name: string, plugins: Record<string, object>, ...flags: string[]) {
  const [pluginFolder, data] = [await sandbox.folder(), await sandbox.folder()];
  for (const [plugin, options] of Object.entries(plugins))
    writeFileSync(`${pluginFolder}/${plugin}.json`, JSON.stringify({ plugin, enabled: true, options }));
  const args = [`-plugin-dir=${pluginFolder}`, `-data-dir=${data}`, "-log-level=info", ...flags];
  const key = Buffer.alloc(32, 1).toString("base64");
  const agent = await sandbox.startAgent({ kind: "ours", name, key, profile: "lan", args });
  const client = await connectSerf({ address: agent.rpcAddress });
  sandbox.onClose(async () => client.close());
  const allRun = async () => {
    const listed = (await client.plugin("list", {})).plugins;
    const running = listed.filter(({ restarts, state }) => state === "running" && restarts === 0);
    return Object.keys(plugins).every((wanted) => running.some(({ plugin }) => plugin === wanted));
  };
  const awaitPlugins = () => waitFor(allRun, { what: `the plugins of ${name} to run` });
  await awaitPlugins();
  return { address: agent.address, pid: agent.process.pid, client, awaitPlugins };
}
