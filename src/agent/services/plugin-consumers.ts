/** Finds this agent's plugins that are consumers, and asks them whether they send requests to given endpoints. */

import { untilAborted } from "../../api-helpers/abort.ts";
import { type Endpoint, parseEndpoint } from "../../base/address.ts";
import { messageOf, SerfError } from "../../base/errors.ts";
import { areOwnPortsClosed, ownAddresses } from "../../host/network/own-ports.ts";
import { type ProblemCode, readProblemCode } from "../../platform/consumer-problem.ts";
import type { PluginActionOutput, PluginInstanceView } from "../../rpc/plugin-actions.ts";
import { type AnnouncedBalancer, mayHaveService } from "../../services/consumers/balancer-tag.ts";
import { consumerAnswerMsMax } from "../../services/consumers/route-channel.ts";
import {
  allServersArgument,
  type Consumer,
  isConsumer,
  type PluginRoutes,
  type RouteQuestion,
  textLengthMax,
} from "../../services/consumers/routes.ts";
import { isLocalAddress } from "../../services/instance-list.ts";
import type { AgentPlugins } from "../rpc/served-agent.ts";
import { mayRun } from "./absent-balancers.ts";

const withheld = "to see the problem, run sudo serf plugin list on that machine";

interface OwnBalancers {
  readonly self: Endpoint;
  /** The balancers that this node announces, by the name of their plugin instance. */
  readonly balancers: ReadonlyMap<string, AnnouncedBalancer>;
  /** The names of the plugin instances that are neither disabled nor failed. */
  readonly running: readonly string[];
}

/** Resolves to a function that asks this node's consumers, or to undefined if it has none. See `OwnConsumers.find`. */
export async function findPluginConsumers(
  plugins: AgentPlugins | undefined,
  given: Omit<OwnBalancers, "running">,
  question: RouteQuestion,
  mayBeStranger = false,
) {
  const listed = (await plugins?.perform("list", {})) as PluginActionOutput<"list"> | undefined;
  const all = listed?.plugins.filter(isConsumerPlugin) ?? [];
  const running = all.flatMap(({ instance, state }) => (state === "disabled" || state === "failed" ? [] : instance));
  const own = { ...given, running };
  const consumers: PluginInstanceView[] = [];
  for (const one of all)
    if (one.state !== "disabled" || (await mayStillServe(own, one.instance, question))) consumers.push(one);
  if (consumers.length === 0) return undefined;
  const ask = async (one: PluginInstanceView): Promise<Consumer[]> => {
    const { staleFile, ...answer } = await askPlugin(plugins!, own, one, question, mayBeStranger);
    const { frontend = "" } = own.balancers.get(one.instance) ?? {};
    const identity = { name: one.instance, isBalancer: one.consumer === "balancer" };
    const consumer = { ...answer, ...identity, ...(isOnOtherMachine(frontend) && { standbyAt: frontend }) };
    // A balancer's file may list other servers than the running balancer uses. A reload would bring those servers back,
    // so the file counts as a second consumer, like a template's file.
    return staleFile
      ? [consumer, { ...identity, state: "known", problem: answer.problem, routes: [], files: staleFile }]
      : [consumer];
  };
  return async () => (await Promise.all(consumers.map(ask))).flat();
}

/** Whether the frontend has an address that this machine lacks. */
function isOnOtherMachine(frontend: string): boolean {
  const address = parseEndpoint(frontend)?.address;
  return address !== undefined && !isLocalAddress(address) && !ownAddresses().includes(address);
}

/** Whether a plugin instance is a consumer. A `template` that a balancer starts is not, because it writes no file. */
function isConsumerPlugin({ consumer, startedFor }: PluginInstanceView): boolean {
  return consumer !== undefined && startedFor.length === 0;
}

/** Whether a stopped plugin's balancer may still accept clients. False if a running plugin uses the same frontend. */
async function mayStillServe(own: OwnBalancers, name: string, { services }: RouteQuestion) {
  const announced = own.balancers.get(name);
  if (announced === undefined || !mayHaveService(announced, services)) return false;
  const { frontend } = announced;
  return !frontendsInUse(own).includes(frontend) && mayRun(announced, own.self, own.self);
}

/**
 * Whether no server, such as nginx, seems to use the files of a disabled template, because the ports in those files are
 * closed. That is not certain: the server may listen on a port that the files do not name.
 */
async function seemsUnused(own: OwnBalancers, { ports }: AnnouncedBalancer): Promise<boolean> {
  const isFree = (port: number) => !frontendsInUse(own).some((frontend) => frontend.endsWith(`:${port}`));
  return ports !== undefined && areOwnPortsClosed(ports.filter(isFree));
}

function frontendsInUse({ balancers, running }: OwnBalancers): string[] {
  return running.flatMap((name) => balancers.get(name)?.frontend || []);
}

/**
 * Asks one plugin for its routes. A plugin that gives no answer is reported as "silent", which stops a deploy. If such
 * a plugin cannot lose requests, it is reported as "blind" instead, which lets the deploy continue.
 */
async function askPlugin(
  plugins: AgentPlugins,
  own: OwnBalancers,
  view: PluginInstanceView,
  question: RouteQuestion,
  mayBeStranger: boolean,
): Promise<PluginRoutes> {
  const { instance: name } = view;
  // The message of a plugin's fault can quote its files or a command's output. A message with a code of its own is
  // always sent, because members of 1.1.0 act on its words.
  const shown = (message: string, code: ProblemCode = "other") =>
    mayBeStranger && view.problem !== "" && message !== "" && code === "other" ? withheld : message;
  const without = (state: Consumer["state"], code: ProblemCode, problem: string) => ({
    state,
    code,
    problem: truncateMiddle(problem),
    routes: [],
  });
  if (view.consumer === "dns") return without("blind", "dns", "clients keep its answers for their TTL");
  const announced = own.balancers.get(name);
  const mayServeAskedServices = announced ? mayHaveService(announced, question.services) : view.consumer === "balancer";
  if (view.state === "disabled" && announced && (await seemsUnused(own, announced)))
    return without("blind", "plugin-disabled", "the plugin is disabled, and no program has the ports of its files");
  if (view.state === "disabled")
    return without(
      "silent",
      "plugin-disabled",
      "the plugin is disabled, and its balancer runs. Enable or remove the plugin, or stop the balancer",
    );
  if (view.state === "failed")
    return without(
      (await mayStillServe(own, name, question)) ? "silent" : "blind",
      "plugin-failed",
      `the plugin has failed: ${shown(view.problem)}`,
    );
  const call = () => plugins.perform("call", { name, ...actionOf(question) });
  const limit = AbortSignal.timeout(consumerAnswerMsMax);
  try {
    const { result } = (await untilAborted(limit, call)) as { result: { json: PluginRoutes } };
    const code = readProblemCode(result.json.code);
    const problem = truncateMiddle(shown(result.json.problem, code));
    const answer = { ...result.json, problem, ...(result.json.state !== "known" && { code }) };
    // One invalid answer would make other members discard the answers of all consumers on this node.
    if (!isConsumer({ ...answer, name })) throw new Error("its answer is invalid");
    return answer;
  } catch (error) {
    const code = error instanceof SerfError && error.code === "NOT_RUNNING" ? "plugin-off" : "other";
    return without(
      mayServeAskedServices ? "silent" : "blind",
      code,
      limit.aborted ? "the plugin is busy or blocked" : shown(messageOf(error), code),
    );
  }
}

function actionOf({ draining, endpoints, isSurvey, services }: RouteQuestion) {
  if (draining.length === 0)
    return { action: "reach", words: isSurvey ? [allServersArgument, ...endpoints] : endpoints };
  return { action: "routes", words: [...endpoints, ...(services.length === 0 ? draining : [])] };
}

/** Cuts the middle out of a long text. It keeps the end, where the output of a program usually has the cause. */
function truncateMiddle(text: string): string {
  const half = textLengthMax / 2;
  return text.length <= textLengthMax ? text : `${text.slice(0, half - 1)}…${text.slice(-half)}`;
}
