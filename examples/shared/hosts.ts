/**
 * Hosts for examples on machines without a container engine. Each host is a network namespace with one address, a host
 * name, processes and an /etc/resolv.conf of its own. They share the files of this machine. A switch connects them, and
 * nothing else.
 *
 * `requireHosts` checks what they need. All processes end with this program. If it was killed, the next
 * one removes its network namespaces.
 */

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { requirePrograms, skip } from "./programs.ts";

const namePattern = /^serf-ts-(\d+)-/;
const linesKept = 200;

export interface HostOptions {
  /** The name server of its /etc/resolv.conf. Default: none. */
  readonly nameServer?: string;
  /** Default: the next that was never used. */
  readonly address?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/** Ends the example as skipped if the machine cannot run hosts, or lacks one of these programs. */
export async function requireHosts(...programs: readonly string[]): Promise<void> {
  if (process.platform !== "linux") skip("This example needs network namespaces, which only Linux has.");
  requirePrograms("ip", "unshare", "setpriv", "nsenter", "mount", "hostname", ...programs);
  if (process.getuid?.() !== 0) skip("This example needs root for its network namespaces. Run it with sudo.");
  try {
    const hosts = await Hosts.create("10.78.0");
    await (await hosts.start("trial", ["true"])).ended;
    await hosts.close();
  } catch (error) {
    skip(`This machine cannot create network namespaces: ${String(error).trim().split("\n").at(-1)}`);
  }
}

/** The hosts of one example. */
export class Hosts {
  private readonly id = `serf-ts-${process.pid}-${randomBytes(3).toString("hex")}`;
  private readonly prefix: string;
  private readonly running = new Map<string, Host>();
  private readonly namespaces = new Set<string>();
  private lastNumber = 10;

  private constructor(prefix: string) {
    this.prefix = prefix;
  }

  /** `prefix` begins all addresses, such as "10.78.0". Other networks may use the same. */
  static async create(prefix: string): Promise<Hosts> {
    await removeStale();
    const hosts = new Hosts(prefix);
    await hosts.addNamespace(hosts.switch);
    await ip("-n", hosts.switch, "link", "add", "switch", "type", "bridge");
    await ip("-n", hosts.switch, "link", "set", "switch", "up");
    return hosts;
  }

  /** Makes a host and runs a command in it as its first process. */
  async start(name: string, command: readonly string[], options: HostOptions = {}): Promise<Host> {
    if (this.running.has(name)) throw new Error(`${name} runs already`);
    this.lastNumber += 1;
    const number = this.lastNumber;
    const address = options.address ?? `${this.prefix}.${number}`;
    const namespace = `${this.id}-${name}-${number}`;
    await this.addNamespace(namespace);
    const port = `port${number}`;
    await ip("-n", this.switch, "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", namespace);
    await ip("-n", this.switch, "link", "set", port, "master", "switch", "up");
    for (const command of [
      "link set lo up",
      `address add ${address}/24 dev eth0`,
      "link set eth0 up",
      `route add default via ${this.prefix}.1`,
    ])
      await ip("-n", namespace, ...command.split(" "));
    const resolver = options.nameServer === undefined ? "" : `nameserver ${options.nameServer}\n`;
    await writeFile(resolverFile(namespace), resolver, { flag: "wx" });
    const host = new Host({ name, address, namespace, command, env: options.env ?? {} });
    this.running.set(name, host);
    void host.ended.then(() => this.running.delete(name));
    return host;
  }

  host(name: string): Host {
    const host = this.running.get(name);
    if (host === undefined) throw new Error(`there is no ${name}; there are: ${this.names.join(", ")}`);
    return host;
  }

  get names(): readonly string[] {
    return [...this.running.keys()];
  }

  /** Stops a host as `docker stop` does, and removes it. */
  async stop(name: string): Promise<void> {
    await this.host(name).stop();
  }

  /** Removes everything, at once. */
  async close(): Promise<void> {
    await Promise.all([...this.running.values()].map((host) => host.kill()));
    await Promise.all([...this.namespaces].map(removeNamespace));
  }

  private get switch(): string {
    return `${this.id}-switch`;
  }

  private async addNamespace(name: string): Promise<void> {
    this.namespaces.add(name);
    await ip("netns", "add", name);
  }
}

interface HostPlan {
  readonly name: string;
  readonly address: string;
  readonly namespace: string;
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

export class Host {
  readonly name: string;
  readonly address: string;
  /** Resolves when its processes have ended and it is removed. */
  readonly ended: Promise<void>;
  /** The last lines that its first process printed. */
  readonly lines: string[] = [];
  onLine: (line: string) => void = () => undefined;
  private readonly child: ChildProcess;

  constructor({ name, address, namespace, command, env }: HostPlan) {
    this.name = name;
    this.address = address;
    // If this program dies, `unshare` is killed, then the host's first process, and with it all others.
    const shell = 'hostname "$0" && exec "$@"';
    // `ip netns exec` gives its command mounts of its own.
    const withResolver = ["sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"', resolverFile(namespace)];
    const inside = [
      ...withResolver,
      "unshare",
      "--uts",
      "--pid",
      "--fork",
      "--kill-child",
      "--mount-proc",
      "sh",
      "-c",
      shell,
      name,
      ...command,
    ];
    this.child = spawn("setpriv", ["--pdeathsig", "KILL", "ip", "netns", "exec", namespace, ...inside], {
      env: { ...process.env, ...env },
      stdio: ["ignore", "pipe", "pipe"],
      // Ctrl-C only reaches this program, which stops the hosts in order.
      detached: true,
    });
    let rest = "";
    for (const stream of [this.child.stdout, this.child.stderr])
      stream?.setEncoding("utf8").on("data", (text: string) => {
        const lines = `${rest}${text}`.split("\n");
        rest = lines.pop() ?? "";
        for (const line of lines) this.keep(line);
      });
    this.ended = once(this.child, "exit").then(() => removeNamespace(namespace));
  }

  /** Runs a command in it, to its end, and returns what it prints. Rejects for an exit code. */
  async run(program: string, ...args: readonly string[]): Promise<string> {
    const first = await eventually(
      `the first process of ${this.name}`,
      async () => (await this.firstProcess()) ?? false,
    );
    const target = ["--target", `${first}`, "--net", "--uts", "--pid", "--mount", "--wd"];
    const { stdout } = await promisify(execFile)("nsenter", [...target, program, ...args], { timeout: 30_000 });
    return stdout;
  }

  /** SIGTERM to its first process; SIGKILL to all after 20 seconds. */
  async stop(): Promise<void> {
    const first = await this.firstProcess();
    if (first === undefined) return this.kill();
    const late = setTimeout(() => this.child.kill("SIGKILL"), 20_000);
    process.kill(first, "SIGTERM");
    await this.ended.finally(() => clearTimeout(late));
  }

  /** Kills all its processes at once. */
  async kill(): Promise<void> {
    this.child.kill("SIGKILL");
    await this.ended;
  }

  /** Undefined until it has started. */
  private async firstProcess(): Promise<number | undefined> {
    const { pid } = this.child;
    // Until then, its child is `mount`.
    if ((await readFile(`/proc/${pid}/comm`, "utf8").catch(() => "")) !== "unshare\n") return undefined;
    const children = await readFile(`/proc/${pid}/task/${pid}/children`, "utf8").catch(() => "");
    const first = Number(children.trim().split(" ")[0]);
    return first > 0 ? first : undefined;
  }

  private keep(line: string): void {
    this.lines.push(line);
    if (this.lines.length > linesKept) this.lines.shift();
    this.onLine(line);
  }
}

/** Repeats the condition until it neither throws nor returns false. After the deadline, rejects with its last error. */
export async function eventually<T>(what: string, condition: () => T | Promise<T>, deadlineMs = 60_000): Promise<T> {
  const giveUpAtMs = performance.now() + deadlineMs;
  for (;;) {
    let last: unknown = "the condition is false";
    try {
      const value = await condition();
      if (value !== false) return value;
    } catch (error) {
      last = error;
    }
    if (performance.now() > giveUpAtMs) throw new Error(`Waited ${deadlineMs} ms for ${what}: ${String(last)}`);
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

async function ip(...args: readonly string[]): Promise<void> {
  await promisify(execFile)("ip", args);
}

function resolverFile(namespace: string): string {
  return join(tmpdir(), `${namespace}.resolv.conf`);
}

async function removeNamespace(name: string): Promise<void> {
  await ip("netns", "delete", name).catch(() => undefined);
  await rm(resolverFile(name), { force: true });
}

/** Removes the network namespaces of programs that were killed. */
async function removeStale(): Promise<void> {
  for (const name of await readdir("/run/netns").catch(() => [])) {
    const pid = namePattern.exec(name)?.[1];
    if (pid !== undefined && !isRunning(Number(pid))) await removeNamespace(name);
  }
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
