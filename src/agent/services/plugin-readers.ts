/** The plugins of this agent that send requests to instances, and what they do with some endpoints. */

import { untilAborted } from "../../api/abort.ts";
import { messageOf } from "../../base/errors.ts";
import type { PluginActionOutput, PluginInstanceView } from "../../rpc/plugin-actions.ts";
import { readerAnswerMsMax } from "../../services/readers/route-channel.ts";
import { type Reader, type RouteQuestion, textLengthMax } from "../../services/readers/routes.ts";
import type { AgentPlugins } from "../rpc/served-agent.ts";

const balancers = ["haproxy", "nginx"];
/** By plugin: why it cannot know where requests go. */
const blindReaders: ReadonlyMap<string, string> = new Map([
  ["dns", "clients keep its answers for their TTL"],
  ["template", "another program reads its files"],
]);

/** See `OwnReaders.find`. */
export async function findPluginReaders(plugins: AgentPlugins | undefined, question: RouteQuestion) {
  const listed = (await plugins?.perform("list", {})) as PluginActionOutput<"list"> | undefined;
  const readers = listed?.plugins.filter(isReader) ?? [];
  return readers.length === 0 ? undefined : () => Promise.all(readers.map((one) => askPlugin(plugins!, one, question)));
}

/** A balancer starts the plugin `template` for itself, and that instance writes no file. */
function isReader({ from, plugin, startedFor, state }: PluginInstanceView): boolean {
  const isBuiltInReader = from === "" && (balancers.includes(plugin) || blindReaders.has(plugin));
  return isBuiltInReader && state !== "disabled" && startedFor.length === 0;
}

async function askPlugin(plugins: AgentPlugins, view: PluginInstanceView, question: RouteQuestion): Promise<Reader> {
  const { instance: name } = view;
  const without = (state: Reader["state"], problem: string) => ({ name, state, problem: cut(problem), routes: [] });
  const whyBlind = blindReaders.get(view.plugin);
  if (whyBlind !== undefined) return without("blind", whyBlind);
  if (view.state === "failed") return without("blind", `the plugin has failed: ${view.problem}`);
  const call = () => plugins.perform("call", { name, ...actionOf(question) });
  const limit = AbortSignal.timeout(readerAnswerMsMax);
  try {
    const { result } = (await untilAborted(limit, call)) as { result: { json: Omit<Reader, "name"> } };
    return { ...result.json, name, problem: cut(result.json.problem) };
  } catch (error) {
    return without("silent", limit.aborted ? "the plugin is busy or blocked" : messageOf(error));
  }
}

function actionOf({ draining, endpoints, services }: RouteQuestion) {
  if (draining.length === 0) return { action: "reach", words: endpoints };
  return { action: "routes", words: [...endpoints, ...(services.length === 0 ? draining : [])] };
}

function cut(text: string): string {
  return text.slice(0, textLengthMax);
}
