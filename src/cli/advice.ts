/** Prints errors together with what to do next. */

import { existsSync } from "node:fs";
import { keyAdvice, refusalOf } from "../base/errors.ts";
import { endsWithDialFailure } from "../base/go/dial-failure.ts";
import { serfErrors } from "../base/go/serf-errors.ts";
import { reportsRefusedJoin } from "../memberlist/sync/join-failure-text.ts";
import { rpcErrors } from "../rpc/commands.ts";
import type { Terminal } from "./command.ts";

/** The beginnings of errors that commands write in HashiCorp Serf's words, and that `fail` adds advice to. */
export const commandErrors = {
  connecting: "Error connecting to Serf agent",
  installingKey: "Error installing key",
  invalidTag: "Invalid tag",
  invalidFormat: "Invalid output format",
  noCoordinate: "Could not find a coordinate for node",
} as const;

/**
 * The command to suggest for starting the agent. If the Debian package is installed, a bare "serf agent" would ignore
 * the operator's key, and listen on all addresses.
 */
const startCommand = existsSync("/usr/lib/systemd/system/serf-ts.service") ? chooseUnitCommand() : "serf agent";

/**
 * The alias `serf` exists only while the unit is enabled. A first installation leaves the unit disabled, so
 * `systemctl start serf` would fail.
 */
function chooseUnitCommand(): string {
  return existsSync("/etc/systemd/system/serf.service") ? "sudo systemctl start serf" : "sudo serf init";
}

/** Advice for a user who names another member in a command that acts only on its own agent. */
export const runOnThatMemberAdvice = "This command acts only on the agent that it connects to. Run it on that member.";

/** The `flagAdvice` of a command that acts only on its own agent: explains why there is no flag -node. */
export function adviseOnNodeFlag(flag: string): string | undefined {
  return flag === "node" ? runOnThatMemberAdvice : undefined;
}

/** Advice for a user who adds "list" or "ls" to a command that lists by default, as in "serf members list". */
export function adviseOnListWord(word: string): string | undefined {
  return word === "list" || word === "ls" ? `Omit "${word}" to list them all.` : undefined;
}

/** The `wordAdvice` of a command with the flag -nodes. */
export function adviseOnNodeCount(word: string): string | undefined {
  return /^\d+$/.test(word) ? `To set the number of nodes, use -nodes ${word}.` : undefined;
}

/** Returns the advice for an error of serf-ts's own that the agent has answered with. */
export function adviseOnRefusal(error: unknown): string | undefined {
  const refusal = refusalOf(error);
  if (refusal === "undeclared-service") return runOnThatMemberAdvice;
  if (refusal === "too-many-held-events")
    return 'Run "serf wait -joined" first. "serf info" shows the state of the join.';
  return undefined;
}

/**
 * The advice for each error message. Advice gets a line of its own, because scripts expect the error messages to be
 * exactly those of HashiCorp Serf.
 */
const advice: readonly (readonly [applies: (error: string) => boolean, advice: string])[] = [
  [reportsRefusedJoin, "Start an agent there first, or add its port to the address."],
  [reportsAbsentAgent, `Is the agent running? Start it with "${startCommand}", or set its address with -rpc-addr.`],
  [
    hasCause(serfErrors.notSupported),
    'The agent runs with a "protocol" below 4, which has no queries. Remove that option, and restart it.',
  ],
  [hasCause(rpcErrors.noPlugins), 'Plugins need "serf agent". For the dashboard alone, run "serf dashboard".'],
  [reportsInvalidKey, keyAdvice],
  [hasCause(rpcErrors.authRequired), "Set the key with -rpc-auth or SERF_RPC_AUTH."],
  [hasCause(rpcErrors.invalidAuthToken), "The agent has another key than the one in -rpc-auth or SERF_RPC_AUTH."],
  [(error) => error.includes(`: ${serfErrors.unknownLogLevel}: `), "Use trace, debug, info, warn or err."],
  [(error) => error.startsWith(`Error: ${commandErrors.invalidTag}: `), "Use key=value."],
  [(error) => error.includes(`: ${commandErrors.invalidFormat} "`), "Use text or json."],
  [(error) => error.startsWith(`${commandErrors.noCoordinate} `), '"serf members" lists the names of all members.'],
];

function hasCause(cause: string): (error: string) => boolean {
  return (error) => error.endsWith(`: ${cause}`);
}

function reportsAbsentAgent(error: string): boolean {
  const isNothingThere = endsWithDialFailure(error, "ECONNREFUSED") || endsWithDialFailure(error, "ENOENT");
  return error.startsWith(commandErrors.connecting) && isNothingThere;
}

function reportsInvalidKey(error: string): boolean {
  const isInvalid = error.includes(serfErrors.illegalBase64) || error.includes(serfErrors.keySize);
  return error.startsWith(`${commandErrors.installingKey}: `) && isInvalid;
}

/** Prints the error to stdout and the advice to stderr. Returns the exit code. */
export function fail(problem: string, terminal: Terminal, hint?: string): number {
  terminal.print(problem);
  if (hint !== undefined) terminal.printError(hint);
  for (const [applies, text] of advice) if (applies(problem)) terminal.printError(text);
  return 1;
}
