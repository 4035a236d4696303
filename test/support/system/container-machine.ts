/** A machine with a real Docker or Podman of its own. The script `container-machine` describes it. */

import { execFile, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { whyNoNetworks } from "../network/netns.ts";
import { requirePeer } from "../peers/peers.ts";
import type { Sandbox } from "../sandbox.ts";
import { waitFor } from "../wait-for.ts";
import { RunningProcess } from "./processes.ts";

export type ContainerMachine = Awaited<ReturnType<typeof startContainerMachine>>;

export function isInPath(program: string): boolean {
  return spawnSync("sh", ["-c", `command -v ${program}`]).status === 0;
}

/** Docker is optional, also in CI. `npm test -- engines` requires it. */
export async function canRunEngine(engine: "docker" | "podman"): Promise<boolean> {
  if (process.getuid?.() !== 0 || (await whyNoNetworks()) !== undefined) return false;
  return engine === "podman"
    ? requirePeer("podman") !== undefined
    : ["dockerd", "docker", "containerd"].every(isInPath);
}

/** The result can be the `host` of an agent. */
export async function startContainerMachine(sandbox: Sandbox, engine: "docker" | "podman") {
  const words = [engine, "sh", "-c", 'echo "$HOME"; sleep infinity'];
  const script = new RunningProcess(join(import.meta.dirname, "container-machine"), words, { title: engine });
  const stop = () => {
    script.signal("SIGTERM");
    return script.exited;
  };
  sandbox.onClose(stop);
  await waitFor(() => script.stdout.endsWith("\n"), {
    what: `${engine} to start`,
    deadlineMs: 90_000,
    witnesses: [script],
  });
  const childOf = (pid: number) => Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"), 10);
  const home = script.stdout.trim();
  const enter = ["--net", "--mount", "--pid", `--target=${childOf(childOf(script.pid))}`];
  // No variable may lead a command to the user's own engine.
  const inside = [...enter, "env", "-i", "-C", home, `HOME=${home}`, `PATH=/run/bin:${process.env["PATH"]}`];
  return {
    /** Ends all its processes. Call it before closing a sandbox that has agents there. */
    stop,
    address: "10.65.0.1",
    /** The words that run a program there, in its home folder and with an empty environment. */
    exec: ["nsenter", ...inside],
    /** Runs a script there, and returns its output. Rejects if it fails. */
    async sh(text: string): Promise<string> {
      const { stdout } = await promisify(execFile)("nsenter", [...inside, "bash", "-ec", text]).catch((error) => {
        throw new Error(`${error.message}${error.stdout}`);
      });
      return stdout.trim();
    },
  };
}
