/** Restarts real agents one after another under a stream of user events, and counts the starts of their handlers. */

import { mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { Sandbox } from "../sandbox.ts";
import { sleep } from "../wait-for.ts";
import { type Agent, type AgentOptions, waitForView } from "./agent.ts";
import { commandHere } from "./command-here.ts";

const eventIntervalMs = 40;
/** How long an agent is away, and how long all agents run before the next one stops. */
const pauseMs = 1_000;
/** The handlers have finished when none has started for this time. A push/pull of the profile comes within it. */
const quietMs = 35_000;

type Build = Pick<AgentOptions, "kind" | "command">;

/** An agent with the settings of the Debian package. Its handler notes each payload, and then sleeps. */
export class PackagedAgent {
  agent!: Agent;
  isUp = false;
  readonly folder: string;
  private readonly sandbox: Sandbox;
  private readonly options: Build & { readonly name: string };

  constructor(sandbox: Sandbox, parent: string, options: Build & { readonly name: string }) {
    this.sandbox = sandbox;
    this.folder = join(parent, options.name);
    this.options = options;
  }

  async start(seeds: readonly Agent[] = [], script = `cat >>${this.folder}/handled; sleep 0.05`): Promise<void> {
    await mkdir(this.folder, { recursive: true });
    const dataDir = this.options.kind === "debian" ? [] : [`-data-dir=${this.folder}/data`];
    this.agent = await this.sandbox.startAgent({
      ...this.options,
      ...(this.agent && { place: this.agent.place }),
      join: seeds,
      args: [...dataDir, `-snapshot=${this.folder}/snapshot`, "-rejoin", `-event-handler=user=${script}`],
      env: { SERF_RESTART_ON_TERMINATE: "true" },
    });
    this.isUp = true;
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    this.isUp = false;
    this.agent.process.signal(signal);
    await this.agent.process.exited;
  }

  /** Returns whether the agent has accepted the event. */
  async send(payload: string): Promise<boolean> {
    const { code } = await commandHere([
      "event",
      `-rpc-addr=${this.agent.rpcAddress}`,
      "-coalesce=false",
      "job",
      payload,
    ]);
    return code === 0;
  }

  async handled(): Promise<string[]> {
    const text = await readFile(`${this.folder}/handled`, "utf8").catch(() => "");
    return text.split("\n").slice(0, -1);
  }
}

export async function startPackaged(sandbox: Sandbox, builds: readonly Build[]): Promise<PackagedAgent[]> {
  const folder = await sandbox.folder();
  const all = builds.map((build, index) => new PackagedAgent(sandbox, folder, { ...build, name: `node-${index + 1}` }));
  for (const one of all) await one.start(one === all[0] ? [] : [all[0]!.agent]);
  await waitForView(
    all.map(({ agent }) => agent),
    Object.fromEntries(all.map(({ agent }) => [agent.name, "alive"])),
  );
  return all;
}

/**
 * Returns the number of accepted events, and for each agent how many of them its handler missed or got twice. The
 * handlers are slower than the stream. Each of the `senders` also accepts an event right before its stop.
 */
export async function restartUnderEvents(all: readonly PackagedAgent[], senders = all, awaited = all) {
  const accepted: string[] = [];
  let count = 0;
  const send = async (sender: PackagedAgent) => {
    const payload = String(++count);
    if (await sender.send(payload)) accepted.push(payload);
  };
  let isStreaming = true;
  const stream = async () => {
    for (let turn = 0; isStreaming; turn++) {
      const up = senders.filter(({ isUp }) => isUp);
      await Promise.all([up.length > 0 && send(up[turn % up.length]!), sleep(eventIntervalMs)]);
    }
  };
  const streamed = stream();
  for (const one of all) {
    await sleep(pauseMs);
    if (senders.includes(one)) await send(one);
    await one.stop();
    await sleep(pauseMs);
    await one.start();
  }
  isStreaming = false;
  await streamed;
  const countFaults = async (one: PackagedAgent) => {
    const handled = await one.handled();
    const distinct = new Set(handled);
    return { lost: accepted.filter((payload) => !distinct.has(payload)).length, twice: handled.length - distinct.size };
  };
  for (let last = "", sinceMs = 0; ; await sleep(500)) {
    const faults = await Promise.all(all.map(countFaults));
    if (JSON.stringify(faults) !== last) [last, sinceMs] = [JSON.stringify(faults), Date.now()];
    const isComplete = awaited.every((one) => faults[all.indexOf(one)]!.lost === 0);
    if (Date.now() - sinceMs > (isComplete ? pauseMs : quietMs)) return { accepted: accepted.length, faults };
  }
}
