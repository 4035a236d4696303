/**
 * `npm run bench -- handlers [--write]`: the time from a command, or from the death of an agent, until the last agent
 * runs its event handler. The loss of power needs root. Without it, the agents run on loopback.
 */

import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { type Agent, waitForView } from "../test/support/agents/agent.ts";
import type { Kind } from "../test/support/agents/serf-command.ts";
import { median } from "../test/support/measuring/median.ts";
import { type HostNetwork, whyNoNetworks } from "../test/support/network/netns.ts";
import { requirePeer } from "../test/support/peers/peers.ts";
import { Sandbox } from "../test/support/sandbox.ts";
import { sleep, waitFor } from "../test/support/wait-for.ts";
import { describeRun } from "./cluster/report.ts";
import { replaceSection } from "./experiments/section.ts";
import { formatTable, type Row } from "./support/table.ts";

const names = ["one", "two", "three", "four", "five"];
const events = 11;
/** Longer than agents hold events back. */
const quietMs = 1_500;

const titles = {
  event: "`serf event`",
  kill: "`kill -9` of an agent",
  powerLoss: "a machine loses power",
};
type Profile = "lan" | "local";
type Cause = keyof typeof titles;

async function main(): Promise<void> {
  const { values } = parseArgs({ options: { write: { type: "boolean" }, help: { type: "boolean", short: "h" } } });
  if (values.help) return console.log("npm run bench -- handlers [--write]");
  if (requirePeer("serf") === undefined)
    throw new Error("HashiCorp Serf is missing, so there is nothing to compare with");
  const obstacle = await whyNoNetworks();
  if (obstacle !== undefined) console.error(`The loss of power is not measured: ${obstacle}`);
  const rows = [...(await compare("lan", obstacle === undefined)), ...(await compare("local", obstacle === undefined))];
  const report = `\`npm run bench -- handlers\`, ${describeRun()}:\n\n${formatTable(rows)}`;
  console.log(report);
  const page = new URL("../docs/dev/PERFORMANCE.md", import.meta.url);
  if (values.write) await writeFile(page, replaceSection(await readFile(page, "utf8"), "bench:handlers", report));
}

async function compare(profile: Profile, hasNetwork: boolean): Promise<Row[]> {
  const ours = await measure("ours", profile, hasNetwork);
  const theirs = await measure("debian", profile, hasNetwork);
  const causes = (Object.keys(titles) as Cause[]).filter((cause) => ours[cause].length > 0);
  return causes.flatMap((cause) =>
    Object.entries({ median, slowest }).map(
      ([name, pick]): Row => ({
        what: `${profile}: ${titles[cause]}, ${name} of ${ours[cause].length}`,
        unit: "ms",
        ours: pick(ours[cause]),
        reference: pick(theirs[cause]),
      }),
    ),
  );
}

async function measure(kind: Kind, profile: Profile, hasNetwork: boolean): Promise<Record<Cause, number[]>> {
  const sandbox = new Sandbox();
  const delays: Record<Cause, number[]> = { event: [], kill: [], powerLoss: [] };
  const note = (cause: Cause, delayMs: number) => {
    delays[cause].push(delayMs);
    console.error(`${kind}: ${titles[cause]}: ${Math.round(delayMs)} ms`);
  };
  try {
    const cluster = await HandlerCluster.start(
      kind,
      profile,
      sandbox,
      hasNetwork ? await sandbox.network() : undefined,
    );
    for (let count = 0; count < events; count++) note("event", await cluster.sendEvent());
    // Each once: an agent that was killed and is back at once is given more time before it counts as failed again.
    for (const name of names.slice(1)) note("kill", await cluster.fail(name, "kill"));
    if (hasNetwork) for (const name of names.slice(1)) note("powerLoss", await cluster.fail(name, "powerLoss"));
    return delays;
  } finally {
    await sandbox.close();
  }
}

/** Agents whose handlers write down when they run. */
class HandlerCluster {
  private readonly agents = new Map<string, Agent>();
  private readonly kind: Kind;
  private readonly profile: Profile;
  private readonly sandbox: Sandbox;
  private readonly folder: string;
  private readonly network: HostNetwork | undefined;

  private constructor(
    kind: Kind,
    profile: Profile,
    sandbox: Sandbox,
    folder: string,
    network: HostNetwork | undefined,
  ) {
    this.kind = kind;
    this.profile = profile;
    this.sandbox = sandbox;
    this.folder = folder;
    this.network = network;
  }

  static async start(
    kind: Kind,
    profile: Profile,
    sandbox: Sandbox,
    network: HostNetwork | undefined,
  ): Promise<HandlerCluster> {
    const cluster = new HandlerCluster(kind, profile, sandbox, await sandbox.folder(), network);
    await network?.addHosts(names.length);
    for (const name of names) await cluster.startAgent(name);
    await cluster.settle();
    return cluster;
  }

  /** Returns after how many milliseconds the last handler ran. */
  async sendEvent(): Promise<number> {
    const sentAtMs = Date.now();
    await this.agents.get(names[0]!)!.command(["event", "-coalesce=false", "deploy", "v1"], this.kind);
    const delayMs = (await this.lastRunAtMs("user", names, sentAtMs)) - sentAtMs;
    await sleep(quietMs);
    return delayMs;
  }

  /** The same for an agent that is killed, and then started again. */
  async fail(name: string, cause: "kill" | "powerLoss"): Promise<number> {
    const agent = this.agents.get(name)!;
    const others = names.filter((other) => other !== name);
    if (cause === "powerLoss") await this.network?.cut([this.network.hosts[names.indexOf(name)]!], this.network.hosts);
    const killedAtMs = Date.now();
    await agent.kill();
    const delayMs = (await this.lastRunAtMs("member-failed", others, killedAtMs)) - killedAtMs;
    await this.network?.heal();
    await this.startAgent(name, agent.place);
    await this.settle();
    return delayMs;
  }

  private async startAgent(name: string, place?: Agent["place"]): Promise<void> {
    const founder = this.agents.get(names[0]!);
    const handler = (event: string) => `-event-handler=${event}=date +%s%N >>${this.fileOf(event, name)}`;
    const agent = await this.sandbox.startAgent({
      kind: this.kind,
      name,
      profile: this.profile,
      join: founder === undefined ? [] : [founder],
      args: [handler("user"), handler("member-failed")],
      ...(this.network && { host: this.network.hosts[names.indexOf(name)]! }),
      ...(place && { place }),
    });
    this.agents.set(name, agent);
  }

  private async settle(): Promise<void> {
    await waitForView([...this.agents.values()], Object.fromEntries(names.map((name) => [name, "alive"])));
    await sleep(quietMs);
  }

  private lastRunAtMs(event: string, agents: readonly string[], sinceMs: number): Promise<number> {
    return waitFor(
      async () => {
        const runs = await Promise.all(agents.map((name) => this.lastRunOf(event, name)));
        return runs.every((atMs) => atMs >= sinceMs) && Math.max(...runs);
      },
      { what: `${agents.length} handlers of ${event}`, deadlineMs: 60_000 },
    );
  }

  private async lastRunOf(event: string, name: string): Promise<number> {
    const lines = (await readFile(this.fileOf(event, name), "utf8")).trimEnd().split("\n");
    return Number(lines.at(-1)) / 1e6;
  }

  private fileOf(event: string, name: string): string {
    return join(this.folder, `${name}.${event}`);
  }
}

function slowest(values: readonly number[]): number {
  return Math.max(...values);
}

await main();
