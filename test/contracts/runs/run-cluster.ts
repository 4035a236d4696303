/** Agents in this process for tests of runs, with real sockets and real scripts. */

import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { type Agent, type AgentOptions, createAgent } from "../../../src/agent/index.ts";
import { connectSerf, type RunReport } from "../../../src/client/index.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { leaseQuietAddress } from "../../support/network/quiet-address.ts";
import { waitFor } from "../../support/wait-for.ts";

/** Ends when the test creates the file "go", or is over. */
export const gate = 'while [ -d "$PWD" ] && [ ! -e go ]; do sleep 0.05; done';
export const statuses = ({ results }: RunReport) => results.map(({ status }) => status).join(" ");

/** Starts web-1, web-2 … with the script as their handler "job". It runs in a folder that they share: FOLDER. */
export async function start(script: string, members: readonly Partial<AgentOptions>[] = [{}, {}, {}], limits = {}) {
  const folder = mkdtempSync(join(tmpdir(), "serf-ts-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  const handler = JSON.stringify({
    events: "run:job",
    script: `cd ${folder} || exit; ${script}`,
    ...limits,
  }).replaceAll("FOLDER", folder);
  const agents: Agent[] = [];
  const log: string[] = [];
  const launch = async (index: number, changes: Partial<AgentOptions> = {}): Promise<void> => {
    const given = { ...members[index], ...changes };
    // Data directories are given by their names in the folder.
    const options = given.dataDir ? { ...given, dataDir: join(folder, given.dataDir) } : given;
    const startJoin = agents
      .filter((_, at) => at !== index)
      .slice(0, 1)
      .map(({ bound }) => `127.0.0.1:${bound.port}`);
    const bind = await leaseQuietAddress();
    const common = { nodeName: `web-${index + 1}`, bind, rpcAddress: "127.0.0.1:0", startJoin };
    const agent = await createAgent(
      {
        ...common,
        eventHandlers: [handler],
        ...options,
        services: options.services?.map((one) => one.replace("FOLDER", folder)) ?? [],
      },
      { printLine: (line) => log.push(line) },
    );
    onTestFinished(() => agent.shutdown());
    agents[index] = agent;
  };
  for (const index of members.keys()) await launch(index);
  await waitFor(() => agents[0]!.members().length === agents.length, { what: "all members" });
  const address = agents[0]!.rpcAddress;
  const client = await connectSerf({ address, reconnect: true });
  onTestFinished(() => client.close());
  const path = (name: string) => join(folder, name);
  return {
    agents,
    launch,
    /** The new agent has the same addresses. */
    restart: async (index: number, meanwhile: () => unknown = () => {}) => {
      const { bound, rpcAddress } = agents[index]!;
      await agents[index]!.shutdown();
      await meanwhile();
      await launch(index, { bind: `127.0.0.1:${bound.port}`, rpcAddress });
    },
    client,
    log,
    path,
    serf: (...args: string[]) => commandHere(["run", ...args], { SERF_RPC_ADDR: address }),
    openGate: () => writeFileSync(path("go"), ""),
    untilFile: (name: string) => waitFor(() => existsSync(path(name)), { what: `the file ${name}` }),
  };
}
