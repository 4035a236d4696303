/** Collects the problems that an agent's plugins report, for `serf doctor`. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Fault } from "../../rpc/examination.ts";
import type { PluginActionOutput } from "../../rpc/plugin-actions.ts";
import type { AgentPlugins } from "../rpc/served-agent.ts";

type Instance = PluginActionOutput<"list">["plugins"][number];

const pollMs = 100;
const keptNamesMax = 8;

/** Returns the faults of the plugins. Waits up to `patienceMs` for those that still start, as after a restart. */
export async function findPluginFaults(
  plugins: Pick<AgentPlugins, "perform"> | undefined,
  isTrusted: boolean,
  patienceMs: number,
): Promise<Fault[]> {
  const read = async () =>
    ((await plugins?.perform("list", {})) as PluginActionOutput<"list"> | undefined)?.plugins ?? [];
  const isStarting = ({ state, problem }: Instance) => problem === "" && (state === "starting" || state === "waiting");
  const endMs = performance.now() + patienceMs;
  let list = await read();
  while (list.some(isStarting) && performance.now() < endMs) list = await sleep(pollMs).then(read);
  const keeping = list.flatMap(({ instance, kept = [] }) => {
    const names = `${kept.slice(0, keptNamesMax).join(", ")}${kept.length > keptNamesMax ? " and more" : ""}`;
    return kept.length === 0 ? [] : { kind: "pool-kept", detail: `${instance} keeps ${names}` };
  });
  const failing = list.filter(hasProblem).map(({ instance, plugin, state, problem }) => ({
    kind: reportsCheck({ plugin, state }) ? "check-failed" : "plugin-failed",
    detail: describePluginFault(instance, state, isTrusted ? problem : ""),
    plugin: { instance, state },
  }));
  return [...keeping, ...failing];
}

/** Returns a text such as "haproxy (waiting): PROBLEM". `problem` can be empty. */
function describePluginFault(instance: string, state: string, problem: string): string {
  return `${instance} (${state === "running" ? "reports a problem" : state})${problem && `: ${problem}`}`;
}

export function hasProblem({ state, problem }: Instance): boolean {
  return state === "failed" || (state !== "disabled" && problem !== "");
}

/** Whether this is a running plugin `check`, whose `problem` describes a failing check, not a fault of the plugin. */
export function reportsCheck({ plugin, state }: Pick<Instance, "plugin" | "state">): boolean {
  return plugin === "check" && state === "running";
}
