/**
 * `npm run bench -- releases`: the CPU that one change among 10,000 instances costs an agent with the `dns` plugin,
 * beside the last release. Each of 100 members has 100 services. In the second part, each has had 50 releases.
 */

import { writeFileSync } from "node:fs";
import { formatEndpoint } from "../src/base/address.ts";
import { LocalCluster } from "../src/local-cluster/local-cluster.ts";
import { withRegistered } from "../src/services/own/sources.ts";
import { formatReplaced } from "../src/services/releases/release.ts";
import { buildRelease, releases } from "../test/releases/builds.ts";
import { loopback } from "../test/support/network/loopback.ts";
import { inSandbox, type Sandbox } from "../test/support/sandbox.ts";
import { sleep, waitFor } from "../test/support/wait-for.ts";
import { askByUdp, questionFor } from "./services/dns-client.ts";
import { cpuMs } from "./support/process-figures.ts";
import { markdownTable } from "./support/table.ts";

const size = 100;
const changes = 100;
const last = releases.at(-1)!;
const builds = [undefined, [process.execPath, `${buildRelease(last)}/dist/serf.cjs`]];

const names = Array.from({ length: size }, (_, at) => `site-${at}`);
const declarations = names.map((name, at) => JSON.stringify({ name, port: 8_000 + at, tags: { version: "1.50" } }));
const past = Array.from({ length: 50 }, (_, at) => ({ id: `${at}`.padStart(12, "a"), version: `1.${49 - at}` }));
const records = names.map((service) => ({
  ...{ service, version: "1.50", isInDoubt: false, overrides: [], handler: "deploy", port: 0, isConfigured: false },
  release: {
    ...{ id: "b".repeat(12), version: "1.50", handler: "deploy", timeoutMs: 0, healthTimeoutMs: 60_000 },
    ...{ isRollback: false, previous: "1.49", missed: [], replaces: formatReplaced(past) },
  },
}));

const rows: string[][] = [];
for (const hasReleases of [false, true]) {
  const costs = await inSandbox((sandbox) => measure(sandbox, hasReleases));
  rows.push([hasReleases ? "with releases" : "without releases", ...costs.map((ms) => `${ms.toFixed(1)} ms`)]);
}
console.log(markdownTable(["CPU for one change", "serf-ts", last.version], rows));

/** Both builds follow the same cluster at the same time. Resolves to the CPU of each for one change. */
async function measure(sandbox: Sandbox, hasReleases: boolean): Promise<number[]> {
  const any = { address: loopback, port: 0 };
  const cluster = new LocalCluster({ nodes: size, rpcNodes: 0, bind: any, rpc: any, profile: "lan", tags: {} });
  await cluster.start();
  sandbox.onClose(() => cluster.stop());
  for (const { agent } of cluster.nodes)
    agent.ownTags.changeInstances((sources) => ({
      ...withRegistered(sources, declarations),
      deployed: hasReleases ? records : [],
    }));
  await cluster.join();

  const readers = await Promise.all(
    builds.map(async (command, at) => {
      const [plugins, port] = [await sandbox.folder(), await sandbox.port()];
      const options = { listen: [`${loopback}:${port}`] };
      writeFileSync(`${plugins}/dns.json`, JSON.stringify({ plugin: "dns", enabled: true, options }));
      const args = [`-plugin-dir=${plugins}`, "-log-level=info", `-join=${formatEndpoint(cluster.nodes[0]!.endpoint)}`];
      const { process } = await sandbox.startAgent({
        kind: "ours",
        name: `reader-${at}`,
        profile: "lan",
        args,
        command,
      });
      return { pid: process.pid, port };
    }),
  );
  const change = async (count: number) => {
    const added = JSON.stringify({ name: `new-${count}`, port: 80, address: "127.1.0.1" });
    cluster.nodes[count % size]!.agent.ownTags.changeInstances((sources) => withRegistered(sources, [added]));
    const question = questionFor(`new-${count}.service.serf`, "A");
    await sleep(300);
    for (const { port } of readers)
      await waitFor(async () => (await askByUdp(port, question).catch(() => 0)) === 1, { what: "the new instance" });
  };
  await sleep(5_000);
  for (let count = 0; count < 20; count++) await change(count);
  const before = readers.map(({ pid }) => cpuMs(pid));
  for (let count = 20; count < 20 + changes; count++) await change(count);
  return readers.map(({ pid }, at) => (cpuMs(pid) - before[at]!) / changes);
}
