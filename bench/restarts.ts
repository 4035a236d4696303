/** `npm run bench -- restarts [--write]`: the user events that handlers miss in a rolling restart of all agents. */

import { readFile, writeFile } from "node:fs/promises";
import { parseArgs } from "node:util";
import { restartUnderEvents, startPackaged } from "../test/support/agents/rolling-restart.ts";
import type { Kind } from "../test/support/agents/serf-command.ts";
import { requirePeer } from "../test/support/peers/peers.ts";
import { Sandbox } from "../test/support/sandbox.ts";
import { describeRun } from "./cluster/report.ts";
import { replaceSection } from "./experiments/section.ts";
import { formatTable, type Row } from "./support/table.ts";

const agentCount = 5;

async function main(): Promise<void> {
  const { values } = parseArgs({ options: { write: { type: "boolean" }, help: { type: "boolean", short: "h" } } });
  if (values.help) return console.log("npm run bench -- restarts [--write]");
  if (requirePeer("serf") === undefined)
    throw new Error("HashiCorp Serf is missing, so there is nothing to compare with");
  const ours = await measure("ours");
  const theirs = await measure("debian");
  const titles = { due: "starts of handlers that are due", lost: "missed", twice: "repeated" };
  const rows = (["due", "lost", "twice"] as const).map(
    (key): Row => ({ what: titles[key], unit: "", ours: ours[key], reference: theirs[key] }),
  );
  const report = `\`npm run bench -- restarts\`, ${describeRun()}:\n\n${formatTable(rows)}`;
  console.log(report);
  const page = new URL("../docs/dev/PERFORMANCE.md", import.meta.url);
  if (values.write) await writeFile(page, replaceSection(await readFile(page, "utf8"), "bench:restarts", report));
}

async function measure(kind: Kind) {
  console.error(`${kind}: restarting ${agentCount} agents`);
  const sandbox = new Sandbox();
  try {
    const { accepted, faults } = await restartUnderEvents(
      await startPackaged(sandbox, Array(agentCount).fill({ kind })),
    );
    const sum = (key: "lost" | "twice") => faults.reduce((total, one) => total + one[key], 0);
    return { due: accepted * agentCount, lost: sum("lost"), twice: sum("twice") };
  } finally {
    await sandbox.close();
  }
}

await main();
