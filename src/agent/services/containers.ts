/** Reads the list of containers from the plugin `docker`, for deploys and `serf doctor`. */

import { setTimeout as sleep } from "node:timers/promises";
import { untilAborted } from "../../api-helpers/abort.ts";
import { messageOf } from "../../base/errors.ts";
import type { HostPorts } from "../../platform/host-ports.ts";
import type { PluginActionOutput } from "../../rpc/plugin-actions.ts";
import { type AgentPlugins, instancesOfPlugin } from "../rpc/served-agent.ts";

/** The time limit for the plugin's answer. The plugin itself allows Docker 5 seconds for each of its requests. */
const answerMsMax = 15_000;
const pollMs = 50;
const namedMax = 3;

interface ListedContainer {
  readonly name: string;
  readonly services: readonly string[];
  readonly problems: readonly string[];
  readonly url_problem?: string;
  readonly host_ports?: readonly HostPorts[];
}

/** Why the instances of a service may be missing or incomplete. Each text is empty if there is no such problem. */
export interface SourceProblems {
  readonly problem: string;
  /** An invalid label `serf.url` of a container. */
  readonly urlProblem: string;
}

/**
 * Makes the plugin read the containers anew, because Docker's events can lag behind a script. Without an answer, the
 * known containers stay in use. Resolves to the problems that can concern the service. Never rejects.
 */
export async function readContainers(
  plugins: AgentPlugins | undefined,
  service: string,
  signal = AbortSignal.timeout(answerMsMax),
): Promise<SourceProblems> {
  const mayConcern = ({ services }: ListedContainer) => services.length === 0 || services.includes(service);
  const { containers, failures } = await listContainers(plugins, signal);
  const concerned = containers.filter(mayConcern);
  const named = concerned.flatMap(({ name, problems }) => problems.map((problem) => `container ${name}: ${problem}`));
  const mislabelled = concerned.find(({ url_problem }) => url_problem !== undefined);
  return {
    problem: [...named, ...failures].slice(0, namedMax).join("; "),
    urlProblem: mislabelled ? `container ${mislabelled.name}: ${mislabelled.url_problem}` : "",
  };
}

/** Asks each `docker` plugin instance for its containers. `failures` names the plugin instances without an answer. */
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

/** Whether the plugin is still starting, as after a crash of the agent. The containers are unknown until it runs. */
async function isStarting(plugins: AgentPlugins, name: string): Promise<boolean> {
  const listed = (await plugins.perform("list", {})) as PluginActionOutput<"list">;
  return listed.plugins.some(
    ({ instance, state }) => instance === name && (state === "loading" || state === "starting"),
  );
}
