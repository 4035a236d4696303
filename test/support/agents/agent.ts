/** One running `serf agent`, of either kind, seen from outside: its command line, its output, and what it says over RPC. */

import { loopback } from "../network/loopback.ts";
import type { NetworkHost } from "../network/netns.ts";
import { requirePeer } from "../peers/peers.ts";
import { untilIdle } from "../system/idle.ts";
import type { Exit, RunningProcess } from "../system/processes.ts";
import { type Witness, waitFor } from "../wait-for.ts";
import { commandHere } from "./command-here.ts";
import { withoutFalseTimeout } from "./false-timeout.ts";
import { type CommandResult, type Kind, serfCommand, startCommand } from "./serf-command.ts";

export interface AgentPlace {
  readonly bindPort: number;
  readonly rpcPort: number;
}

export interface AgentOptions {
  readonly kind: Kind;
  readonly name: string;
  /** Further arguments, after those that every agent gets. */
  readonly args?: readonly string[];
  /** The encryption key in base64. */
  readonly key?: string | undefined;
  /** Agents to join, with `-join`. */
  readonly join?: readonly Agent[];
  readonly profile?: "local" | "lan" | "wan";
  /** The ports of an agent that ran before; new ones when left out. */
  readonly place?: AgentPlace;
  /** Runs it there instead of on loopback. */
  readonly host?: Pick<NetworkHost, "exec" | "address">;
  /** How it is told where to listen, such as `-iface=eth0` or nothing at all; `-bind` with its address when left out. */
  readonly listen?: readonly string[];
  /** Another program of this kind, such as a release. */
  readonly command?: readonly string[] | undefined;
  /** Variables besides those of this process. */
  readonly env?: Readonly<Record<string, string>>;
}

export interface MemberView {
  readonly name: string;
  readonly addr: string;
  readonly port: number;
  readonly tags: Readonly<Record<string, string>>;
  readonly status: string;
  readonly protocol: Readonly<Record<string, number>>;
}

const startDeadlineMs = 30_000;

export class Agent implements Witness {
  readonly kind: Kind;
  readonly name: string;
  readonly place: AgentPlace;
  readonly process: RunningProcess;
  private readonly host: Pick<NetworkHost, "exec" | "address"> | undefined;

  constructor(options: AgentOptions, place: AgentPlace) {
    this.kind = options.kind;
    this.name = options.name;
    this.place = place;
    this.host = options.host;
    const args = [
      "agent",
      `-node=${options.name}`,
      ...(options.listen ?? [`-bind=${this.address}`]),
      `-rpc-addr=${loopback}:${place.rpcPort}`,
      `-profile=${options.profile ?? "local"}`,
      "-log-level=debug",
    ];
    if (options.key !== undefined) args.push(`-encrypt=${options.key}`);
    for (const agent of options.join ?? []) args.push(`-join=${agent.address}`);
    this.process = startCommand(
      options.kind,
      [...args, ...(options.args ?? [])],
      options.env,
      this.host?.exec,
      options.command,
    );
  }

  get address(): string {
    return `${this.host?.address ?? loopback}:${this.place.bindPort}`;
  }

  /** Whether this process can reach its RPC address. Only a process there can, if it runs on a host of its own. */
  get isNear(): boolean {
    return this.host === undefined;
  }

  get rpcAddress(): string {
    return `${loopback}:${this.place.rpcPort}`;
  }

  get log(): string {
    const { output } = this.process;
    // After a signal, HashiCorp's agent exits with or without this line, by chance.
    const isRacy = this.kind === "debian" && output.includes("Caught signal");
    return isRacy ? output.replace(/^.* Serf shutdown detected, quitting\n/m, "") : output;
  }

  /** Waits until it runs, with its `-join` done, or until it has ended: true if it runs. */
  async isRunning(): Promise<boolean> {
    await waitFor(() => this.process.exit !== undefined || this.log.includes("Log data will now stream in"), {
      what: `${this.name} to start`,
      deadlineMs: startDeadlineMs,
      intervalMs: 20,
      witnesses: [this],
    });
    if (this.kind === "debian") await untilIdle(this.process.pid);
    return this.process.exit === undefined;
  }

  /** Runs a command against this agent, by Debian's command line unless said otherwise: it starts some thirty times faster than Node. */
  async command(
    args: readonly string[],
    kind: Kind = requirePeer("serf") === undefined ? "ours" : "debian",
  ): Promise<CommandResult> {
    const [name = "", ...rest] = args;
    const result = await serfCommand(kind, [name, `-rpc-addr=${this.rpcAddress}`, ...rest], {}, this.host?.exec);
    return withoutFalseTimeout(this.kind, result);
  }

  async members(): Promise<readonly MemberView[]> {
    const args = ["members", "-format=json"];
    const { code, stdout, stderr } = await (this.isNear
      ? commandHere([...args, `-rpc-addr=${this.rpcAddress}`])
      : this.command(args));
    if (code !== 0) throw new Error(`serf members on ${this.name}: ${code} ${stdout}${stderr}`);
    return (JSON.parse(stdout) as { members: MemberView[] | null }).members ?? [];
  }

  /** "alive", "leaving", "left", "failed", or undefined for a member it does not list. */
  async statusOf(name: string): Promise<string | undefined> {
    return (await this.members()).find((member) => member.name === name)?.status;
  }

  /** Its members as one line to compare: `a=alive b=failed`, by name. */
  async view(): Promise<string> {
    return (await this.members())
      .map(({ name, status }) => `${name}=${status}`)
      .sort()
      .join(" ");
  }

  /** Asks it to leave gracefully, as Ctrl-C does, and waits for its end. */
  async leave(): Promise<Exit> {
    this.process.signal("SIGINT");
    return this.process.exited;
  }

  /** Ends it without a word to anybody. */
  kill(): Promise<void> {
    return this.process.kill();
  }

  describe(): string {
    return this.process.describe();
  }
}

/** Waits until each of these agents sees just these statuses: `{ a: "alive", b: "failed" }`. */
export async function waitForView(
  agents: readonly Agent[],
  statuses: Readonly<Record<string, string>>,
  // Among more than three, the gossip of HashiCorp Serf can miss a member. Its first push/pull comes within 60 s.
  deadlineMs = Object.keys(statuses).length > 3 ? 75_000 : 30_000,
): Promise<void> {
  const wanted = Object.entries(statuses)
    .map(([name, status]) => `${name}=${status}`)
    .sort()
    .join(" ");
  await waitFor(
    async () => {
      for (const agent of agents) {
        const view = await agent.view();
        if (view !== wanted) throw new Error(`${agent.name} sees ${view}`);
      }
    },
    {
      what: `all of ${agents.map(({ name }) => name).join(" ")} to see ${wanted}`,
      deadlineMs,
      // On hosts of their own, each look takes a process.
      intervalMs: agents.some(({ isNear }) => !isNear) ? 500 : 100,
      witnesses: agents,
    },
  );
}
