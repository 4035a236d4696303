/** Runs the blocks of docs/guides/INTEGRATIONS.md as written, with other ports and folders. */

import { readFileSync } from "node:fs";
import { mkdir, symlink, writeFile } from "node:fs/promises";
import { networkInterfaces } from "node:os";
import { basename, delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { onTestFinished } from "vitest";
import type { Agent, AgentOptions } from "../../support/agents/agent.ts";
import type { CommandResult } from "../../support/agents/serf-command.ts";
import { Sandbox } from "../../support/sandbox.ts";
import { RunningProcess } from "../../support/system/processes.ts";

const page = readFileSync(new URL("../../../docs/guides/INTEGRATIONS.md", import.meta.url), "utf8");
const serf = fileURLToPath(new URL("../../../dist/serf.cjs", import.meta.url));

export const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === "::1"));

/** Returns the two blocks under a heading: the first prepares, and the second runs the program. */
export function recipeOf(heading: string): { readonly prepare: string; readonly run: string } {
  const section = page.split(/^## /m).find((text) => text.startsWith(`${heading}\n`)) ?? "";
  const [prepare, run, ...more] = [...section.matchAll(/^```sh\n(.*?)^```/gms)].map(([, block]) => block);
  if (prepare === undefined || run === undefined || more.length > 0)
    throw new Error(`expected two blocks of sh under "${heading}"`);
  return { prepare, run };
}

/** A folder that replaces `/etc` and the home, with `serf` and other programs in the path. It ends with the test. */
export class Machine {
  readonly sandbox: Sandbox;
  readonly folder: string;
  /** Replaces 8080. */
  readonly port: number;
  /** Replaces 2019. */
  private readonly adminPort: number;

  private constructor(sandbox: Sandbox, folder: string, port: number, adminPort: number) {
    this.sandbox = sandbox;
    this.folder = folder;
    this.port = port;
    this.adminPort = adminPort;
  }

  static async create(programs: readonly string[]): Promise<Machine> {
    const sandbox = new Sandbox();
    onTestFinished(() => sandbox.close());
    const folder = await sandbox.folder();
    const bin = join(folder, "bin");
    await mkdir(bin);
    await writeFile(join(bin, "serf"), `#!/bin/sh\nexec '${process.execPath}' '${serf}' "$@"\n`, { mode: 0o755 });
    for (const program of programs) await symlink(program, join(bin, basename(program)));
    return new Machine(sandbox, folder, await sandbox.port(), await sandbox.port());
  }

  get env(): Record<string, string> {
    return {
      PATH: `${join(this.folder, "bin")}${delimiter}${process.env["PATH"]}`,
      HOME: this.folder,
      XDG_CONFIG_HOME: this.folder,
      XDG_DATA_HOME: this.folder,
      LC_ALL: "C.UTF-8",
    };
  }

  /** Starts a block of one command, which runs until the test ends. */
  start(block: string): RunningProcess {
    return this.spawn(`exec ${block}`, {});
  }

  /** Runs a block to its end, or to its first failure, with `agent` as the local agent. */
  async run(block: string, agent: Pick<Agent, "rpcAddress">): Promise<CommandResult> {
    const shell = this.spawn(block, { SERF_RPC_ADDR: agent.rpcAddress });
    return { code: await shell.exited, stdout: shell.stdout, stderr: shell.stderr };
  }

  private spawn(block: string, env: Readonly<Record<string, string>>): RunningProcess {
    const script = block
      .replaceAll(/:(8080|2019)/g, (printed) => `:${printed === ":8080" ? this.port : this.adminPort}`)
      .replaceAll("/etc/", `${this.folder}/`);
    const shell = new RunningProcess("bash", ["-ec", `unset "\${!ANSIBLE_@}"; cd\n${script}`], {
      title: script.split("\n", 1).join(),
      env: { ...this.env, ...env },
    });
    this.sandbox.onClose(() => shell.kill());
    return shell;
  }
}

/** Starts a member with the service `api`. Its check fails while the returned file exists. */
export async function startInstance(
  { sandbox }: Machine,
  options: Pick<AgentOptions, "name" | "join"> & { readonly port: number },
): Promise<{ readonly agent: Agent; readonly brokenFile: string }> {
  const folder = await sandbox.folder();
  const [brokenFile, config] = [join(folder, "broken"), join(folder, "serf.json")];
  const check = { command: `test ! -e '${brokenFile}'`, interval: "500ms", rise: 1, fall: 1, timeout: "10s" };
  await writeFile(config, JSON.stringify({ services: [{ name: "api", port: options.port, check }] }));
  return {
    agent: await sandbox.startAgent({ ...options, kind: "ours", args: [`-config-file=${config}`] }),
    brokenFile,
  };
}
