/** The plugins of this agent that send requests to instances, and what they do with some endpoints. */

import { untilAborted } from "../../api/abort.ts";
import type { Endpoint } from "../../base/address.ts";
import { messageOf } from "../../base/errors.ts";
import type { PluginActionOutput, PluginInstanceView } from "../../rpc/plugin-actions.ts";
import { type AnnouncedBalancer, mayHaveService } from "../../services/consumers/balancer-tag.ts";
import { consumerAnswerMsMax } from "../../services/consumers/route-channel.ts";
import { type Consumer, type RouteQuestion, surveyWord, textLengthMax } from "../../services/consumers/routes.ts";
import type { AgentPlugins } from "../rpc/served-agent.ts";
import { mayRun } from "./absent-balancers.ts";

const balancerPlugins = ["haproxy", "nginx"];
const consumingPlugins = [...balancerPlugins, "dns", "template"];

interface OwnBalancers {
  readonly self: Endpoint;
  /** By the instance of their plugin. */
  readonly balancers: ReadonlyMap<string, AnnouncedBalancer>;
}

/** See `OwnConsumers.find`. */
export async function findPluginConsumers(
  plugins: AgentPlugins | undefined,
  own: OwnBalancers,
  question: RouteQuestion,
) {
  const listed = (await plugins?.perform("list", {})) as PluginActionOutput<"list"> | undefined;
  const consumers: PluginInstanceView[] = [];
  for (const one of listed?.plugins.filter(isConsumer) ?? [])
    if (one.state !== "disabled" || (await hasLeftServers(own, one.instance, question))) consumers.push(one);
  if (consumers.length === 0) return undefined;
  const ask = async (one: PluginInstanceView): Promise<Consumer> => ({
    ...(await askPlugin(plugins!, own, one, question)),
    isBalancer: balancerPlugins.includes(one.plugin),
  });
  return () => Promise.all(consumers.map(ask));
}

/**
 * Whether a plugin instance is a consumer. The `template` that a balancer starts for itself is not: it writes no file.
 */
function isConsumer({ from, plugin, startedFor }: PluginInstanceView): boolean {
  const isBuiltInConsumer = from === "" && consumingPlugins.includes(plugin);
  return isBuiltInConsumer && startedFor.length === 0;
}

/** Whether the balancer of a plugin that does not run still takes clients. Another plugin may have taken its address. */
async function hasLeftServers({ balancers, self }: OwnBalancers, name: string, { services }: RouteQuestion) {
  const announced = balancers.get(name);
  if (announced === undefined || !mayHaveService(announced, services)) return false;
  const { frontend } = announced;
  const isReplaced =
    frontend !== "" && [...balancers].some(([other, one]) => other !== name && one.frontend === frontend);
  return !isReplaced && mayRun(announced, self, self);
}

/** A "silent" consumer stops a deploy. So a plugin without an answer is only "blind" if it cannot lose requests. */
async function askPlugin(
  plugins: AgentPlugins,
  own: OwnBalancers,
  view: PluginInstanceView,
  question: RouteQuestion,
): Promise<Consumer> {
  const { instance: name } = view;
  const without = (state: Consumer["state"], problem: string) => ({ name, state, problem: cut(problem), routes: [] });
  if (view.plugin === "dns") return without("blind", "clients keep its answers for their TTL");
  const announced = own.balancers.get(name);
  const isRelated = announced ? mayHaveService(announced, question.services) : view.plugin !== "template";
  if (view.state === "disabled")
    return without("silent", "the plugin is disabled, and its balancer runs. Enable the plugin, or stop the balancer");
  if (view.state === "failed")
    return without(
      (await hasLeftServers(own, name, question)) ? "silent" : "blind",
      `the plugin has failed: ${view.problem}`,
    );
  const call = () => plugins.perform("call", { name, ...actionOf(question) });
  const limit = AbortSignal.timeout(consumerAnswerMsMax);
  try {
    const { result } = (await untilAborted(limit, call)) as { result: { json: Omit<Consumer, "name"> } };
    return { ...result.json, name, problem: cut(result.json.problem) };
  } catch (error) {
    return without(isRelated ? "silent" : "blind", limit.aborted ? "the plugin is busy or blocked" : messageOf(error));
  }
}

function actionOf({ draining, endpoints, isSurvey, services }: RouteQuestion) {
  if (draining.length === 0) return { action: "reach", words: isSurvey ? [surveyWord, ...endpoints] : endpoints };
  return { action: "routes", words: [...endpoints, ...(services.length === 0 ? draining : [])] };
}

/** Cuts the middle out of a long text. It keeps the end, where the output of a program usually has the cause. */
function cut(text: string): string {
  const half = textLengthMax / 2;
  return text.length <= textLengthMax ? text : `${text.slice(0, half - 1)}…${text.slice(-half)}`;
}
