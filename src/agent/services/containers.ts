/** What a deploy and the doctor learn from the plugin `docker`. */

import { setTimeout as sleep } from "node:timers/promises";
import { untilAborted } from "../../api/abort.ts";
import { messageOf } from "../../base/errors.ts";
import type { PluginActionOutput } from "../../rpc/plugin-actions.ts";
import { type AgentPlugins, instancesOfPlugin } from "../rpc/served-agent.ts";

/** The plugin gives the engine 5 seconds for each of its requests. */
const answerMsMax = 15_000;
const pollMs = 50;
const namedMax = 3;

interface ListedContainer {
  readonly name: string;
  readonly services: readonly string[];
  readonly problems: readonly string[];
  /** Docker chooses its port among all free ones. */
  readonly any_port?: boolean;
}

/**
 * Reads the containers anew, because Docker's events can lag behind a script. Without an answer, the known ones count.
 * Resolves to the problems that can concern the service, or to "". Never rejects.
 */
export async function readContainers(
  plugins: AgentPlugins | undefined,
  service: string,
  signal = AbortSignal.timeout(answerMsMax),
): Promise<string> {
  const mayConcern = ({ services }: ListedContainer) => services.length === 0 || services.includes(service);
  const { containers, failures } = await listContainers(plugins, signal);
  const named = containers
    .filter(mayConcern)
    .flatMap(({ name, problems }) => problems.map((problem) => `container ${name}: ${problem}`));
  return [...named, ...failures].slice(0, namedMax).join("; ");
}

/** Asks each instance of the plugin. `failures` names those that have not answered. */
export async function listContainers(plugins: AgentPlugins | undefined, signal: AbortSignal) {
  const containers: ListedContainer[] = [];
  const failures: string[] = [];
  for (const name of plugins === undefined ? [] : await instancesOfPlugin(plugins, "docker").catch(() => [])) {
    try {
      const ask = async () => {
        while (!signal.aborted && (await isStarting(plugins!, name))) await sleep(pollMs);
        return plugins!.perform("call", { name, action: "list", words: [] });
      };
      const { result } = (await untilAborted(signal, ask)) as { result: { json: readonly ListedContainer[] } };
      containers.push(...result.json);
    } catch (error) {
      failures.push(`plugin ${name}: ${messageOf(error)}`);
    }
  }
  return { containers, failures };
}

/** After a crash of the agent, the containers are unknown until the plugin runs. */
async function isStarting(plugins: AgentPlugins, name: string): Promise<boolean> {
  const listed = (await plugins.perform("list", {})) as PluginActionOutput<"list">;
  return listed.plugins.some(
    ({ instance, state }) => instance === name && (state === "loading" || state === "starting"),
  );
}
