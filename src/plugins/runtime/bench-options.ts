/** The setup of a test bench for plugins, and its defaults. */

import { SerfError } from "../../base/errors.ts";
import { readByKeys } from "../../base/options/keyed-options.ts";
import { type OptionDeclarations, type ResolvedOptions, resolveOptions } from "../../base/options/options.ts";
import type {
  Plugin,
  PluginApi,
  PluginMember,
  PluginQueryOptions,
  PluginQueryResult,
  PluginServiceOptions,
  ProcessResult,
  RpcAccess,
  RunOptions,
} from "../plugin.ts";

/** A member in a test. Omitted fields get defaults. */
export type BenchMember = Partial<PluginMember> & {
  readonly name: string;
  /** All instances of the member, such as `{ name: "shop", port: 8000 }`. They are up, unless `health` differs. */
  readonly services?: readonly PluginServiceOptions[];
};

/** The setup of a bench. */
export interface PluginBenchOptions<D extends OptionDeclarations> {
  /** The options as `context.options` has them. Omitted options have their defaults. */
  readonly options?: Partial<ResolvedOptions<D>>;
  /** The options by key, as in a file of the plugin directory. They replace `options`. */
  readonly fileOptions?: Readonly<Record<string, unknown>>;
  /** The name of the plugin instance. Default: the plugin's name. */
  readonly instance?: string;
  /** The other members. Default: none. */
  readonly members?: readonly BenchMember[];
  /** The name of this node, which is always a member. Default: "self". */
  readonly self?: string;
  /** The default is "virtual": time only passes by `advance`. */
  readonly time?: "virtual" | "real";
  /**
   * Fakes the result of `processes.run` and `processes.shell`. If this returns undefined, the real program runs.
   * `processes.start` always starts the real program.
   */
  readonly run?: (command: readonly string[], options: RunOptions) => Partial<ProcessResult> | undefined;
  /** Returns the result of a query that the plugin sends. Default: no acknowledgements and no responses. */
  readonly ask?: (name: string, payload: Uint8Array, options: PluginQueryOptions) => Partial<PluginQueryResult>;
  /** @internal Simulates a TCP connection attempt. Default: only this node's agent and balancer accept. */
  readonly connect?: (address: string, port: number) => "accepted" | "refused" | "silent";
  /** The agent that `agent.rpcAccess` returns. Default: none, and the call rejects. */
  readonly rpcAccess?: RpcAccess;
  /** The functions of the plugins in `buildsOn`, by plugin. */
  readonly uses?: Readonly<Record<string, PluginApi>>;
}

/** Returns the plugin's options with their defaults. Throws if an agent would refuse them. */
export function resolvePluginOptions(
  plugin: Plugin,
  { options = {}, fileOptions }: PluginBenchOptions<OptionDeclarations>,
) {
  const resolved =
    fileOptions === undefined ? resolveOptions(plugin.options, options) : readFileOptions(plugin, fileOptions);
  const problem = plugin.checkOptions?.(resolved);
  if (problem !== undefined) throw new SerfError("PLUGIN_INVALID", problem);
  return resolved;
}

function readFileOptions(plugin: Plugin, fileOptions: Readonly<Record<string, unknown>>) {
  const read = readByKeys(plugin.options, fileOptions);
  if ("problem" in read) throw new SerfError("PLUGIN_INVALID", read.problem);
  return read.value as ResolvedOptions<OptionDeclarations>;
}

export function completeMember({ services, ...member }: BenchMember): PluginMember {
  const instances = services?.map(({ address, health = "up", id, name, port, tags, weight }) => {
    return { service: name, id: id ?? name, port, verdict: health, address, weight, tags };
  });
  return { address: "10.0.0.1", port: 7946, status: "alive", tags: {}, ...member, ...(instances && { instances }) };
}
