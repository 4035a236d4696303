/** `npm run bench -- services [PART...]`: instances of services, beside Consul if it is installed. */

import assert from "node:assert/strict";
import { cpus } from "node:os";
import { inSandbox } from "../test/support/sandbox.ts";
import { isOwnNetwork, runInOwnNetwork } from "./cluster/network.ts";
import { findConsul } from "./services/consul.ts";
import { parts } from "./services/parts.ts";
import { serfTs } from "./services/serf.ts";
import { markdownTable } from "./support/table.ts";

const chosen = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(parts);
assert.ok(
  chosen.every((name) => Object.hasOwn(parts, name)),
  `The parts are: ${Object.keys(parts).join(", ")}`,
);
process.exitCode = (isOwnNetwork() ? undefined : await runInOwnNetwork()) ?? (await main());

async function main(): Promise<number> {
  const systems = [serfTs, ...findConsul()];
  const rows = new Map<string, string[]>();
  for (const name of chosen) {
    for (const [column, system] of systems.entries()) {
      const report = (what: string, result: string): void => {
        console.error(`${system.title}: ${what}: ${result}`);
        if (!rows.has(what)) rows.set(what, [what, ...systems.map(() => "")]);
        rows.get(what)![column + 1] = result;
      };
      await inSandbox((sandbox) => parts[name]!(sandbox, system, report));
    }
  }
  console.log(`\nNode ${process.versions.node}, ${cpus().length} x ${cpus()[0]?.model}:\n`);
  console.log(markdownTable(["", ...systems.map(({ title }) => title)], [...rows.values()]));
  return 0;
}
