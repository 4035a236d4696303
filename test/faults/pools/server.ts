/** A machine with a network namespace and a small disk of its own, and the programs on it. */

import { mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { HostNetwork, NetworkHost } from "../../support/network/netns.ts";
import type { Sandbox } from "../../support/sandbox.ts";
import { withMounts } from "../../support/system/mounts.ts";
import { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";

const diskMib = 16;

export class Server {
  readonly name: string;
  readonly host: NetworkHost;
  /** Where its programs see its disk. */
  readonly disk: string;
  readonly programs: RunningProcess[] = [];
  isOff = false;
  private readonly holder: RunningProcess;
  private readonly network: HostNetwork;

  private constructor(name: string, network: HostNetwork, host: NetworkHost, disk: string) {
    this.name = name;
    this.network = network;
    this.host = host;
    this.disk = disk;
    const mount = withMounts(`mount -t tmpfs -o size=${diskMib}m,mode=755 none ${disk} && echo mounted`);
    const [program = "", ...args] = [...host.exec, ...mount, "sleep", "infinity"];
    this.holder = new RunningProcess(program, args, { title: `the disk of ${name}` });
  }

  static async add(sandbox: Sandbox, network: HostNetwork, name: string): Promise<Server> {
    const server = new Server(name, network, await network.addHost({ families: "ipv4" }), await sandbox.folder());
    sandbox.onClose(() => server.killAll().then(() => server.holder.kill()));
    await waitFor(() => server.holder.stdout !== "", { what: `the disk of ${name}`, witnesses: [server.holder] });
    return server;
  }

  /** The path of a file of its disk for this process. */
  outside(file: string): string {
    return `/proc/${this.holder.pid}/root${join(this.disk, file)}`;
  }

  /** Returns the path for its programs. */
  write(file: string, content: string): string {
    mkdirSync(dirname(this.outside(file)), { recursive: true });
    writeFileSync(this.outside(file), content);
    return join(this.disk, file);
  }

  start(command: readonly string[], env: Readonly<Record<string, string>> = {}): RunningProcess {
    const program = this.launch(command, env);
    this.programs.push(program);
    return program;
  }

  /** Resolves to the output. Rejects if the command fails. */
  async run(command: readonly string[]): Promise<string> {
    const program = this.launch(["timeout", "60", ...command]);
    if ((await program.exited) !== 0) throw new Error(program.describe());
    return program.stdout;
  }

  async startBackend(downloadSeconds: number, port = 8000): Promise<RunningProcess> {
    const backend = this.start([
      process.execPath,
      join(import.meta.dirname, "backend.mjs"),
      this.name,
      `${downloadSeconds}`,
      this.disk,
      `${port}`,
    ]);
    await waitFor(() => backend.stdout !== "", { what: `the backend ${this.name}`, witnesses: [backend] });
    return backend;
  }

  async losePower(): Promise<void> {
    this.isOff = true;
    await this.network.unplug(this.host);
    await this.killAll();
  }

  powerOn(): Promise<void> {
    this.isOff = false;
    return this.network.plugIn(this.host);
  }

  /** Drops all packets from and to these ports. Resolves to a function that ends it. */
  async block(ports: string): Promise<() => Promise<unknown>> {
    const { host, network } = this;
    await network.block(host, ports);
    return async () => {
      const lost = await network.packetsLost();
      await network.heal();
      if (lost === 0) throw new Error(`the firewall of ${this.name} has dropped nothing`);
    };
  }

  /** Returns a function that makes room again. */
  fillDisk(): () => void {
    try {
      this.write("ballast", "x".repeat(diskMib * 2 ** 20));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOSPC") return () => rmSync(this.outside("ballast"));
      throw error;
    }
    throw new Error(`the disk of ${this.name} is not full`);
  }

  /** Whether this process is in the machine's network namespace. */
  runs(pid: number): boolean {
    try {
      return statSync(`/proc/${pid}/ns/net`).ino === statSync(`/run/netns/${this.host.namespace}`).ino;
    } catch {
      return false;
    }
  }

  /** Also ends the workers of balancers, and the daemons that scripts have started. */
  private async killAll(): Promise<void> {
    const ended = this.programs.map((program) => program.kill());
    const killRest = () => {
      const rest = readdirSync("/proc")
        .map(Number)
        .filter((pid) => pid > 0 && pid !== this.holder.pid && this.runs(pid));
      for (const pid of rest) process.kill(pid, "SIGKILL");
      return rest.length === 0;
    };
    await waitFor(killRest, { what: `the end of all processes of ${this.name}` });
    await Promise.all(ended);
  }

  private launch(command: readonly string[], env: Readonly<Record<string, string>> = {}): RunningProcess {
    const args = ["--target", `${this.holder.pid}`, "--net", "--mount", "setsid", ...command];
    return new RunningProcess("nsenter", args, { title: `${this.name}: ${command.join(" ")}`, env });
  }
}
