/** The `serf` command lines that do the same as the page. */

import { toExactExpression } from "../../base/cluster/whole-expression.ts";
import { shellQuote } from "../../base/text/shell-quote.ts";
import type { RollbackStep } from "../shared/run.ts";

const rpcAddressDefault = "127.0.0.1:7373";

export interface EventToSend {
  readonly name: string;
  readonly payload: string;
  readonly coalesce: boolean;
}

export interface QueryToSend {
  readonly name: string;
  readonly payload: string;
  /** Only these members answer; empty: all. */
  readonly nodes: readonly string[];
  /** "role=web": a regular expression for each tag. */
  readonly tags: readonly string[];
  /** "5s"; empty: a time that fits the size of the cluster. */
  readonly timeout: string;
}

export interface RunToStart extends QueryToSend {
  /** "2" or "25%"; empty: all at once. */
  readonly batch: string;
  /** The time between two batches, such as "1m". */
  readonly pause?: string;
  readonly waitHealthy: boolean;
  /** If true, `name` is the service and `payload` is the version. */
  readonly isDeploy?: boolean;
  /** The deploy is a step of a rollback. The page starts only its dry run. */
  readonly isRollback?: boolean;
  /** The handler that a deploy runs. */
  readonly handler?: string;
}

export function eventCommand({ coalesce, name, payload }: EventToSend, rpcAddress: string): string {
  return commandLine(["event", ...rpcFlag(rpcAddress), ...(coalesce ? [] : ["-coalesce=false"])], [name, payload]);
}

export function queryCommand(query: QueryToSend, rpcAddress: string): string {
  return commandLine(["query", ...targetFlags(query, rpcAddress)], [query.name, query.payload]);
}

export function toRollbackDeploy({ handler, nodes, service, version }: RollbackStep): RunToStart {
  const defaults = { tags: [], timeout: "", batch: "", waitHealthy: false, isDeploy: true, isRollback: true };
  return { ...defaults, name: service, payload: version, nodes: nodes.map(toExactExpression), handler };
}

export function rollbackCommand(service: string, rpcAddress: string): string {
  return commandLine(["rollback", ...rpcFlag(rpcAddress)], [service]);
}

function handlerFlag(handler = "deploy"): readonly string[] {
  return handler === "deploy" || !/^[\w.-]+$/.test(handler) ? [] : [`-handler=${handler}`];
}

export function runCommand(run: RunToStart, rpcAddress: string): string {
  const flags = [
    ...(run.batch === "" ? [] : [`-batch=${run.batch}`]),
    ...(run.pause ? [`-pause=${run.pause}`] : []),
    ...(run.waitHealthy ? ["-wait-healthy"] : []),
  ];
  return commandLine(
    [run.isDeploy ? "deploy" : "run", ...targetFlags(run, rpcAddress), ...flags, ...handlerFlag(run.handler)],
    [run.name, run.payload],
  );
}

function targetFlags({ nodes, tags, timeout }: QueryToSend, rpcAddress: string): readonly string[] {
  return [
    ...rpcFlag(rpcAddress),
    ...(timeout === "" ? [] : [`-timeout=${timeout}`]),
    ...nodes.map((node) => `-node=${node}`),
    ...tags.map((tag) => `-tag=${tag}`),
  ];
}

export function forceLeaveCommand(name: string, rpcAddress: string, prune = false): string {
  return commandLine(["force-leave", ...rpcFlag(rpcAddress), ...(prune ? ["-prune"] : [])], [name]);
}

export function tagsCommand(tag: string, value: string, rpcAddress: string): string {
  return commandLine(["tags", ...rpcFlag(rpcAddress), "-set", `${tag}=${value}`], []);
}

/** A command that declares an example service. HashiCorp Serf has no `register`, but its tags can do the same. */
export function registerCommand(rpcAddress: string, isHashiCorp: boolean): string {
  return isHashiCorp
    ? commandLine(["tags", ...rpcFlag(rpcAddress), "-set=svc.api=9000"], [])
    : commandLine(["register", ...rpcFlag(rpcAddress)], ["api:9000"]);
}

export function balancerCommand(service: string, rpcAddress: string): string {
  const pools = JSON.stringify([{ name: service, service, bind: "127.0.0.1:8080" }]);
  return `${commandLine(["plugin", "install", ...rpcFlag(rpcAddress)], ["haproxy"])} pools=${shellQuote(pools)}`;
}

function rpcFlag(address: string): readonly string[] {
  return address === rpcAddressDefault || address === "" ? [] : [`-rpc-addr=${address}`];
}

/** Builds a quoted command line. If a name or payload begins with a dash, `--` keeps it from being read as a flag. */
function commandLine(flags: readonly string[], args: readonly string[]): string {
  const given = args.at(-1) === "" ? args.slice(0, -1) : args;
  const separator = given.some((arg) => arg.startsWith("-")) ? ["--"] : [];
  return ["serf", ...flags, ...separator, ...given].map(shellQuote).join(" ");
}
