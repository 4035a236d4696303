/** How long a command takes, from its start to its end, as a person at a prompt waits for it. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { median } from "../../test/support/measuring/median.ts";
import { requirePeer } from "../../test/support/peers/peers.ts";
import type { Sandbox } from "../../test/support/sandbox.ts";
import { atMost, type Row } from "../support/table.ts";

const runs = 30;
const root = fileURLToPath(new URL("../..", import.meta.url));
/** Measured where `npm run build:bin` has built it. */
const standalone = `${root}/out/serf`;

export async function benchStartup(sandbox: Sandbox): Promise<Row[]> {
  const agent = await sandbox.startAgent({ kind: "debian", name: "startup" });
  const members = ["members", `-rpc-addr=${agent.rpcAddress}`];
  // In turn, not one after the other, so that a busy moment of the machine falls on all alike.
  const commands: readonly (readonly [string, readonly string[]])[] = [
    [process.execPath, ["-e", "0"]],
    [process.execPath, [`${root}/dist/serf.cjs`, ...members]],
    [`${root}/serf`, members],
    [requirePeer("serf")!, members],
    ...(existsSync(standalone) ? [[standalone, members] as const] : []),
  ];
  const times: number[][] = commands.map(() => []);
  for (let run = 0; run < runs + 2; run++) {
    for (const [index, [command, parameters]] of commands.entries()) {
      const elapsedMs = await timeOf(command, parameters);
      if (run >= 2) times[index]?.push(elapsedMs);
    }
  }
  const [bare = 0, ours = 0, launched = 0, debian = 0, alone] = times.map(median);
  return [
    { what: "`node -e 0`, wall time", unit: "ms", ours: bare },
    {
      what: "`serf members`, wall time",
      unit: "ms",
      ours,
      reference: debian,
      aim: atMost(ours, 1.4 * bare, "at most 1.4x `node -e 0`"),
    },
    { what: "`./serf members`, the launcher with it", unit: "ms", ours: launched },
    ...(alone === undefined ? [] : [standaloneRow(alone, debian)]),
  ];
}

function standaloneRow(ours: number, reference: number): Row {
  const what = "`out/serf members`, the standalone executable";
  return { what, unit: "ms", ours, reference, aim: atMost(ours, 15, "at most 15 ms") };
}

/** Must not block, because this process reads the log of the agent, which stops when that pipe is full. */
async function timeOf(command: string, parameters: readonly string[]): Promise<number> {
  const startedAt = performance.now();
  const [status] = await once(spawn(command, parameters, { stdio: "ignore" }), "exit");
  if (status !== 0) throw new Error(`${command} ${parameters.join(" ")} ended with ${status}`);
  return performance.now() - startedAt;
}
