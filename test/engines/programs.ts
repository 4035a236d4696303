/** Commands and servers of the tests in this folder. Files and processes that they leave end with `isolate`. */

import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { RunningProcess } from "../support/system/processes.ts";
import { type Witness, waitFor } from "../support/wait-for.ts";

/** The name that the files of deploy/ use. */
export const image = "serf-ts:2.0.0";
export const oldKey = Buffer.alloc(32, 1).toString("base64");
export const newKey = Buffer.alloc(32, 2).toString("base64");
/** The flags of `serf keys`, and of `consul keyring`, that replace the old key. */
export const rotation = [`-install=${newKey}`, `-use=${newKey}`, `-remove=${oldKey}`];

const limits = { maxBuffer: 2 ** 26, timeout: 500_000 };

/** Runs a script in the clone, and returns its output. If it fails, the error has all that it printed. */
export async function sh(script: string): Promise<string> {
  try {
    const { stdout } = await promisify(execFile)("bash", ["-eo", "pipefail", "-c", script], limits);
    return stdout.trim();
  } catch (error) {
    const { message, stdout } = error as Error & { readonly stdout: string };
    throw new Error(`${message}\n${stdout}`);
  }
}

/** Starts a server. The command may have several lines. */
export function launch(command: string): RunningProcess {
  const line = command.replaceAll(/\n */g, " ");
  return new RunningProcess("bash", ["-c", `exec ${line}`], { title: line });
}

/** Repeats a script until it succeeds with an output that matches. */
export function until(script: string, expected: RegExp, ...witnesses: readonly Witness[]): Promise<string> {
  const condition = async () => {
    const output = await sh(script);
    if (!expected.test(output)) throw new Error(output);
    return output;
  };
  return waitFor(condition, { what: `${expected} from ${script}`, deadlineMs: 120_000, intervalMs: 1000, witnesses });
}

/** Writes a temporary file, and returns its path. */
export function jsonFile(name: string, content: object): string {
  const path = join(tmpdir(), `${name}.json`);
  writeFileSync(path, JSON.stringify(content));
  return path;
}

/** `inside` is a command that runs the daemon in other namespaces. `host` is the value for DOCKER_HOST. */
export async function startDocker(name: string, flags: string, inside = "") {
  const host = `unix:///run/${name}.sock`;
  const group = process.env["DOCKER_CGROUP"] ?? "serf-ts-engines";
  const daemon = launch(`${inside} dockerd ${flags} --host ${host} --data-root ${tmpdir()}/docker-${name}
    --exec-root /run/${name} --pidfile /run/${name}.pid --cgroup-parent /${group}`);
  await until(`docker --host ${host} version`, /Server/, daemon);
  return { daemon, host };
}
