/** The machines of this example: containers, or network namespaces on computers without a container engine. */

import { fileURLToPath } from "node:url";
import { type ContainerEngine, openEngine } from "../shared/containers.ts";
import { requirePrograms } from "../shared/programs.ts";
import { openNamespaces } from "./namespaces.ts";

export interface Machines {
  readonly title: string;
  /** Undefined in network namespaces. */
  readonly engine?: ContainerEngine;
  /** Runs a command as the first process of a new machine, or of a stopped machine of that name. */
  start(name: string, command: readonly string[]): Promise<void>;
  /** Sends SIGTERM to the first process and waits for its end. */
  stop(name: string): Promise<void>;
  /** Ends all processes at once. */
  kill(name: string): Promise<void>;
  /** Runs a command on a machine and returns its output. */
  run(name: string, ...command: string[]): Promise<string>;
  /** Runs curl where the ports of `ha` are on localhost. */
  curl(...words: string[]): Promise<string>;
  /** The output of the first process. */
  logs(name: string): Promise<string>;
  close(): Promise<void>;
}

export const ports = { web: 80, statistics: 1936 } as const;

export async function openMachines(): Promise<Machines> {
  requirePrograms("curl");
  const engine = await openEngine();
  if (engine === undefined) return openNamespaces();
  const path = (relative: string) => fileURLToPath(new URL(relative, import.meta.url));
  await engine.build("serf-ts", path("../.."));
  await engine.build("lab", path("."));
  const created = new Set<string>();
  return {
    title: engine.title,
    engine,
    async start(name, command) {
      if (created.has(name)) await engine.docker("start", name);
      else await engine.docker(...runWords(name), ...command);
      created.add(name);
    },
    stop: async (name) => void (await engine.docker("stop", name)),
    kill: async (name) => void (await engine.docker("kill", name)),
    run: (name, ...command) => engine.docker("exec", name, ...command),
    curl: (...words) => engine.run("curl", ...words),
    logs: (name) => engine.docker("logs", name),
    close: () => engine.close(),
  };
}

function runWords(name: string): readonly string[] {
  const published = name === "ha" ? Object.values(ports).flatMap((port) => ["-p", `${port}:${port}`]) : [];
  return ["run", "-d", "--name", name, "-h", name, ...published, "lab"];
}
