/** All that the set-up commands do outside their own process, apart from files. Tests replace it by a fake. */

import type { Readable, Writable } from "node:stream";
import type { Endpoint } from "../../base/address.ts";
import type { SerfClient } from "../../client/client.ts";
import type { Interfaces } from "../../host/network/advertised-address.ts";
import { SetupError } from "./progress.ts";

export interface ProgramOptions {
  /** The text for standard input. Secrets travel only this way. */
  readonly input?: string;
  /** Runs the program as the user `serf`, with a fixed environment and without a terminal. */
  readonly asAgentUser?: true;
  /** Only with `asAgentUser`: further variables, and a longer time limit. */
  readonly variables?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
  /** Files of root, in place of standard input and standard output. */
  readonly inputPath?: string;
  readonly outputPath?: string;
}

export interface ProgramResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface UserIds {
  readonly uid: number;
  readonly gid: number;
}

/** How to reach an agent, as its configuration says. */
export interface AgentAccess {
  readonly rpcAddress: string;
  readonly rpcAuthKey: string;
}

export type Agent = Pick<
  SerfClient,
  "close" | "deregister" | "listKeys" | "members" | "plugin" | "services" | "setMaintenance" | "stats"
>;

export interface Server {
  /** Turns a path such as "/etc/serf" into the path to open. */
  path(absolute: string): string;
  readonly isRoot: boolean;
  /** How long to wait for the agent, for a join and for a site's URL. */
  readonly patienceMs: number;
  /** How long a site stays in maintenance before its containers stop. */
  readonly drainMs: number;
  hasProgram(name: string): boolean;
  /** Runs a program without a shell. The name "serf" means this program. */
  run(command: readonly string[], options?: ProgramOptions): Promise<ProgramResult>;
  /** Runs a command such as `serf deploy` in this process, and shows its output. Resolves to its exit code. */
  runSerfCommand(words: readonly string[], access: AgentAccess): Promise<number>;
  connect(access: AgentAccess, signal: AbortSignal): Promise<Agent>;
  listInterfaces(): Interfaces;
  /** Resolves to the address from which this machine would send to `to`, or to undefined if it has no route. */
  findRouteSource(to: Endpoint): Promise<string | undefined>;
  acceptsConnections(endpoint: Endpoint): Promise<boolean>;
  /** Resolves to the addresses of a host name, or to none. */
  lookUp(host: string): Promise<readonly string[]>;
  /** Reads standard input to its end. On a terminal, it shows `prompt`, and reads one entry without echo. */
  readStandardInput(prompt: string, bytesMax: number): Promise<Uint8Array | undefined>;
  openStandardInput(): Readable;
  /** Returns undefined if standard output is a terminal. */
  openStandardOutput(): Writable | undefined;
}

/** Runs a program, and resolves to its standard output. If it fails, rejects with its messages and `remedy`. */
export async function runOrFail(
  server: Server,
  command: readonly string[],
  { remedy = "Correct that, and repeat the command.", ...options }: ProgramOptions & { readonly remedy?: string } = {},
): Promise<string> {
  const { code, stdout, stderr } = await server.run(command, options);
  if (code === 0) return stdout;
  const lines = [`"${command.slice(0, 2).join(" ")}" failed with exit code ${code}.`, stdout.trim(), stderr.trim()];
  throw new SetupError(lines.filter(Boolean).join("\n"), remedy);
}
