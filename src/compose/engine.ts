/** Starts the program `docker`. Tests put a fake engine in its place. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { addAbortSignal } from "node:stream";
import { text } from "node:stream/consumers";

export type Environment = Readonly<Record<string, string | undefined>>;

interface EngineCall {
  readonly folder: string;
  readonly environment: Environment;
  /** If given, it gets each line of output as it comes, and the result's `stdout` and `stderr` are "". */
  readonly onLine?: (line: string) => void;
  readonly signal?: AbortSignal | undefined;
}

export type Engine = (
  args: readonly string[],
  call: EngineCall,
) => Promise<{ code: number; stdout: string; stderr: string }>;

export const realEngine: Engine = async (args, { environment, folder, onLine, signal }) => {
  const env = { ...environment, PWD: folder };
  const child = spawn("docker", args, { cwd: folder, env, signal, stdio: ["ignore", "pipe", "pipe"] });
  const ended = once(child, "close").catch(explainSpawnError);
  // An abort also closes the pipes. If `docker` is a wrapper script, the abort does not kill the real command, whose
  // open pipes would keep this process alive.
  const read = async (pipe: typeof child.stdout) => {
    if (onLine === undefined) return text(signal ? addAbortSignal(signal, pipe) : pipe);
    for await (const line of createInterface({ input: pipe, crlfDelay: Infinity })) onLine(line);
    return "";
  };
  const [stdout, stderr, [code]] = await Promise.all([read(child.stdout), read(child.stderr), ended]);
  return { code, stdout, stderr };
};

function explainSpawnError(error: NodeJS.ErrnoException): never {
  throw error.code === "ENOENT" ? new Error("docker is not in the agent's PATH. Install Docker with Compose") : error;
}
