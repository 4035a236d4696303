/** Where the commands of the README run: a container engine, or network namespaces with a `docker` that imitates one. */

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { type ContainerEngine, openEngine } from "../shared/containers.ts";
import { requireHosts } from "../shared/hosts.ts";
import { requirePrograms, skip } from "../shared/programs.ts";

export interface Machine extends Pick<ContainerEngine, "title" | "run" | "shell" | "close"> {
  /** Network namespaces do not imitate a registry. */
  readonly hasRegistry: boolean;
}

const scripts = fileURLToPath(new URL("namespaces", import.meta.url));

/** Ends the example as skipped if this computer can do neither. */
export async function openMachine(): Promise<Machine> {
  requirePrograms("bash", "curl", "awk", "xargs");
  const engine = await openEngine();
  return engine === undefined ? openNamespaces() : { ...engine, hasRegistry: true };
}

async function openNamespaces(): Promise<Machine> {
  await requireHosts("haproxy", "nginx", "socat", "pgrep", "setsid");
  // The namespaces and all that runs in them end with this program.
  const unshare = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const holder = spawn("setpriv", ["--pdeathsig", "KILL", ...unshare, `${scripts}/start`], {
    stdio: ["ignore", "pipe", "pipe"],
    detached: true,
  });
  let complaint = "";
  holder.stderr.on("data", (text) => {
    complaint += text;
  });
  const ended = once(holder, "close").catch((error: Error) => {
    complaint = error.message;
  });
  await Promise.race([once(holder.stdout, "data"), ended]);
  const children = await readFile(`/proc/${holder.pid}/task/${holder.pid}/children`, "utf8").catch(() => "");
  if (children === "") skip(`This machine cannot create network namespaces: ${complaint.trim()}`);
  const inside = ["--target", children.trim(), "--net", "--mount", "--pid", "--wd"];
  const env = { ...process.env, PATH: `${scripts}:${process.env["PATH"]}` };
  return {
    title: "network namespaces",
    hasRegistry: false,
    async run(program, ...args) {
      const { stdout } = await promisify(execFile)("nsenter", [...inside, program, ...args], { env });
      return stdout.trimEnd();
    },
    async shell(command) {
      const words = command === undefined ? ["bash"] : ["bash", "-c", command];
      await once(spawn("nsenter", [...inside, ...words], { env, stdio: "inherit" }), "close");
    },
    async close() {
      holder.kill("SIGKILL");
      await ended;
    },
  };
}
