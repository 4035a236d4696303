/** The command `serf` inside the script of a run. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { commandHere } from "../../support/agents/command-here.ts";
import { serfInShell as serf } from "../../support/agents/serf-command.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

async function configFile(config: object): Promise<string> {
  const path = join(await sandbox.folder(), "agent.json");
  writeFileSync(path, JSON.stringify(config));
  return `-config-file=${path}`;
}

test.skipIf(process.platform === "win32")(
  "serf in a run's script reaches its own agent, and passes its address and key to no other agent",
  async () => {
    const rpcAddress = `127.0.0.1:${await sandbox.port()}`;
    const ofThird = await configFile({ bind: "127.0.0.1:0", node_name: "third", rpc_addr: rpcAddress });
    const [toThird, startThird] = [`-rpc-addr=${rpcAddress}`, `SERF_RPC_ADDR= ${serf} agent ${ofThird} >/dev/null &`];
    const askThird = (env: string) =>
      `${serf} wait ${toThird} -timeout=15s && ${env} ${serf} info ${toThird}; kill $!; wait`;
    const handlers = [
      `-event-handler=run:own=${serf} info; echo "agents inherit $SERF_RPC_ADDR."`,
      `-event-handler=run:third=${startThird} ${askThird("")}`,
      `-event-handler=run:guarded=export SERF_RPC_AUTH=key; ${startThird} ${askThird("SERF_RPC_AUTH=")}`,
    ];
    const a = await sandbox.startAgent({ kind: "ours", name: "a" });
    const args = [await configFile({ rpc_auth: "key" }), ...handlers];
    await sandbox.startAgent({ kind: "ours", name: "b", args, join: [a], env: { SERF_RPC_ADDR: a.rpcAddress } });
    const run = (name: string) => commandHere(["run", `-rpc-addr=${a.rpcAddress}`, "-node=b", name]);
    expect((await run("own")).stdout).toMatch(new RegExp(`\\sname = b\\n.*agents inherit ${a.rpcAddress}\\.`, "s"));
    expect((await run("third")).stdout).toMatch(/\sname = third\n/);
    expect((await run("guarded")).stdout).toContain("Authentication required");
  },
);
