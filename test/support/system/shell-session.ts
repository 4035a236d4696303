/**
 * A shell that runs one command after another, as a user at a terminal would. It has its own network, so the default
 * ports are not those of the machine. All that it starts ends with it.
 */

import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { requirePeer } from "../peers/peers.ts";
import { waitFor } from "../wait-for.ts";

const isRoot = process.getuid?.() === 0;
const ip = requirePeer("ip");
/** Root's commands without an address would find the packaged agent of this machine. */
const hideSocket = isRoot ? "{ [ ! -d /var/lib/serf ] || mount -t tmpfs none /var/lib/serf; }" : "true";
/** An ordinary user has the right to set up the network only until the shell starts. */
const isolation = [
  ...(isRoot ? [] : ["--map-current-user", "--keep-caps"]),
  ...["--net", "--mount", "--pid", "--fork", "--kill-child"],
  ...["sh", "-c", `${ip} link set lo up && ${hideSocket} && exec setpriv --inh-caps=-all "$@"`, "sh"],
];
const mark = "\u0001";

/** False if this user may not create namespaces. Skip the tests that need a session then. */
export function canOpenShellSession(): boolean {
  return ip !== undefined && spawnSync("unshare", [...isolation, "true"]).status === 0;
}

export class ShellSession {
  private readonly shell: ChildProcessWithoutNullStreams;
  private output = "";

  constructor(cwd: string) {
    this.shell = spawn("unshare", [...isolation, "bash", "--norc"], { cwd, env: { ...process.env, LC_ALL: "C" } });
    this.shell.stdout.setEncoding("utf8").on("data", (text: string) => {
      this.output += text;
    });
    this.shell.stdin.write("exec 2>&1\n");
  }

  /** Runs one command, which may span lines, and resolves with what it printed. */
  async run(command: string): Promise<string> {
    this.output = "";
    this.shell.stdin.write(`${command}\nprintf '${mark}'\n`);
    await waitFor(() => this.output.includes(mark) || this.shell.exitCode !== null, {
      what: `the end of "${command}"`,
      deadlineMs: 60_000,
      intervalMs: 10,
      witnesses: [{ describe: () => `--- its output so far:\n${this.output}` }],
    });
    if (!this.output.includes(mark)) throw new Error(`the shell ended at "${command}"\n${this.output}`);
    return this.output.slice(0, this.output.indexOf(mark));
  }

  async close(): Promise<void> {
    if (this.shell.exitCode !== null) return;
    const closed = once(this.shell, "close");
    this.shell.kill("SIGKILL");
    await closed;
  }
}
