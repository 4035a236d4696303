/** One node of the cluster that is upgraded: its files and ports stay, and its program changes. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { commandHere } from "../support/agents/command-here.ts";
import { loopback } from "../support/network/loopback.ts";
import type { Sandbox } from "../support/sandbox.ts";
import { RunningProcess } from "../support/system/processes.ts";
import { type Witness, waitFor } from "../support/wait-for.ts";

export class Machine implements Witness {
  readonly name: string;
  readonly address: string;
  /** Every agent that has run here, oldest first. */
  readonly agents: RunningProcess[] = [];
  private readonly rpcFlag: string;
  private readonly folder: string;
  private readonly sandbox: Sandbox;
  private program = "";

  static async create(name: string, sandbox: Sandbox): Promise<Machine> {
    return new Machine(name, sandbox, await sandbox.folder(), await sandbox.port(), await sandbox.port());
  }

  private constructor(name: string, sandbox: Sandbox, folder: string, port: number, rpcPort: number) {
    this.name = name;
    this.sandbox = sandbox;
    this.folder = folder;
    this.address = `${loopback}:${port}`;
    this.rpcFlag = `-rpc-addr=${loopback}:${rpcPort}`;
  }

  pathOf(file: string): string {
    return join(this.folder, file);
  }

  write(file: string, text: string): void {
    writeFileSync(this.pathOf(file), text, { mode: 0o600 });
  }

  /** A missing file has no lines. */
  linesOf(file: string): string[] {
    return existsSync(this.pathOf(file)) ? readFileSync(this.pathOf(file), "utf8").split("\n").slice(0, -1) : [];
  }

  /** Starts the agent of the build in `folder`, and waits until it answers. */
  async start(folder: string, flags: readonly string[]): Promise<void> {
    this.program = join(folder, "dist/serf.cjs");
    const agent = this.spawn(["agent", `-node=${this.name}`, `-bind=${this.address}`, this.rpcFlag, ...flags]);
    this.agents.push(agent);
    await waitFor(() => agent.exit !== undefined || agent.output.includes("Log data will now stream in"), {
      what: `${this.name} to start`,
      witnesses: [agent],
    });
    expect(agent.exit, agent.describe()).toBeUndefined();
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    const agent = this.agents.at(-1)!;
    expect(agent.exit, agent.describe()).toBeUndefined();
    agent.signal(signal);
    await agent.exited;
  }

  /** Runs a command of the installed build, which must succeed. Returns its output. */
  async run(name: string, ...words: readonly string[]): Promise<string> {
    const command = this.spawn([name, this.rpcFlag, ...words]);
    expect(await command.exited, command.describe()).toBe(0);
    return command.stdout;
  }

  /** Starts a command of the installed build. */
  launch(name: string, ...words: readonly string[]): RunningProcess {
    return this.spawn([name, this.rpcFlag, ...words]);
  }

  /** Runs a command of the build in `folder`, which may fail. */
  async attempt(folder: string, name: string, ...words: readonly string[]): Promise<string> {
    const command = this.spawn([name, this.rpcFlag, ...words], join(folder, "dist/serf.cjs"));
    return `exit ${await command.exited}\n${command.output}`;
  }

  /** Like `attempt`, but keeps the two streams apart. */
  async attemptApart(folder: string, name: string, ...words: readonly string[]) {
    const command = this.spawn([name, this.rpcFlag, ...words], join(folder, "dist/serf.cjs"));
    return { code: await command.exited, stdout: command.stdout, stderr: command.stderr };
  }

  /** Like `run`, but with today's command in this process, which is much faster. */
  async ask(name: string, ...words: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await commandHere([name, this.rpcFlag, ...words]);
    expect(code, `${this.name}: serf ${name} ${words.join(" ")}\n${stdout}${stderr}`).toBe(0);
    return stdout;
  }

  describe(): string {
    return this.agents.at(-1)?.describe() ?? "";
  }

  private spawn(words: readonly string[], program = this.program): RunningProcess {
    const title = `${program} ${words.join(" ")}`;
    const started = new RunningProcess(process.execPath, [program, ...words], { title });
    this.sandbox.onClose(() => started.kill());
    return started;
  }
}
