/** `npm run bench -- outages [--write]`: the requests that fail while a healthy backend is reachable. Needs root. */

import { readFileSync, writeFileSync } from "node:fs";
import { cpus } from "node:os";
import { parseArgs } from "node:util";
import { whyNoPools } from "../test/faults/available.ts";
import { Clients } from "../test/faults/pools/clients.ts";
import { Sandbox } from "../test/support/sandbox.ts";
import { sleep, waitFor } from "../test/support/wait-for.ts";
import { replaceSection } from "./experiments/section.ts";
import { type Agent, type System, systems } from "./outages/systems.ts";

const page = "docs/dev/PERFORMANCE.md";
const runs = 3;
const requests = 1_200;
const perSecond = 20;
const faultAfterMs = 5_000;

type Fault = (balancer: Agent, backends: readonly Agent[], system: System) => Promise<unknown>;

const faults: Readonly<Record<string, Fault>> = {
  "a backend loses power": (_, [backend]) => backend!.server.losePower(),
  "gossip is blocked at the balancer": ({ server }, _, { gossipPorts }) => server.block(gossipPorts),
  "the agents of all backends restart": (_, backends) => Promise.all(backends.map((agent) => agent.restart())),
  "the seed's agent restarts": (balancer) => balancer.restart(),
};

const { values } = parseArgs({ options: { write: { type: "boolean", default: false } } });
const obstacle = await whyNoPools();
if (obstacle !== undefined) {
  console.error(obstacle);
  process.exit(1);
}

const installed = systems.filter(({ isInstalled }) => isInstalled);
const rows = [
  ["", ...installed.map(({ title }) => title)],
  ["---", ...installed.map(() => "---")],
];
for (const [title, fault] of Object.entries(faults)) {
  console.error(`bench:outages: ${title} ...`);
  const cells = installed.map(async (system) => {
    const counts = await Promise.all(Array.from({ length: runs }, () => countFailures(system, fault)));
    counts.sort((a, b) => a - b);
    return counts[0] === counts.at(-1) ? `${counts[0]}` : `${counts[1]} (${counts[0]} to ${counts.at(-1)})`;
  });
  rows.push([title, ...(await Promise.all(cells))]);
}
const machine = `Node ${process.versions.node}, ${cpus().length} x ${cpus()[0]?.model}`;
const table = rows.map((row) => `| ${row.join(" | ")} |`).join("\n");
const text = `\`npm run bench -- outages\`, ${new Date().toISOString().slice(0, 10)}, ${machine}:\n\n${table}`;
console.log(text);
if (values.write) writeFileSync(page, replaceSection(readFileSync(page, "utf8"), "bench:outages", text));

async function countFailures(system: System, fault: Fault): Promise<number> {
  const sandbox = new Sandbox();
  try {
    const agents = await system.start(sandbox);
    const [balancer, ...backends] = agents as [Agent, ...Agent[]];
    const warming = new Clients(balancer.server, ["haproxy"], 5, 0);
    const witnesses = agents.flatMap(({ server }) => server.programs);
    const isReady = () => backends.every(({ server }) => warming.isServedBy(server.name, 0));
    await waitFor(isReady, { what: `three backends with ${system.title}`, witnesses, deadlineMs: 120_000 });
    // The other sites of this row start meanwhile.
    await sleep(15_000);
    await warming.stop();
    const clients = new Clients(balancer.server, ["haproxy"], perSecond, 0);
    await Promise.all([
      sleep(faultAfterMs).then(() => fault(balancer, backends, system)),
      sleep(3_000 + (1_000 * requests) / perSecond),
    ]);
    await clients.stop();
    const first = clients.requests.toSorted((a, b) => a.beganMs - b.beganMs).slice(0, requests);
    if (first.length < requests) throw new Error(`the machine is too busy: only ${first.length} requests were sent`);
    return first.filter(({ problem }) => problem !== undefined).length;
  } finally {
    await sandbox.close();
  }
}
