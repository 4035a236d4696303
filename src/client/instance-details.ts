/** Collects the facts that explain whether an instance gets requests: its checks, and its state in each balancer. */

import type { ListedInstance } from "../base/cluster/service-instance.ts";
import { messageOf } from "../base/errors.ts";
import type { CheckView } from "../rpc/checks.ts";
import { rpcErrors } from "../rpc/commands.ts";
import { buildRouteQuestion, buildSurveyQuestion } from "../services/consumers/balancer-states.ts";
import type { BalancerView } from "../services/consumers/balancer-view.ts";
import { describeNote, type Pool, viewPools } from "../services/consumers/pool-view.ts";
import { endpointsMax, type MemberRoutes } from "../services/consumers/routes.ts";
import { type ServiceProvider, servicesOf } from "../services/instances.ts";
import { type PoolHealth, PoolSurvey } from "../services/status/pool-survey.ts";
import type { SerfClient } from "./client.ts";

export interface DetailedInstance extends ListedInstance {
  /** The instance's own check, and the failing checks of its whole node. */
  readonly checks: readonly CheckView[];
  readonly balancers: readonly BalancerView[];
  /** The output files of templates, if a file lists the instance or should list it. `pool` is the file's path. */
  readonly files: readonly BalancerView[];
}

export interface InstanceDetails {
  readonly services: readonly DetailedInstance[];
  /** One sentence for each member or balancer that could not answer. */
  readonly problems: readonly string[];
  /** Members and plugins that cannot confirm whether they send requests to the instances, such as "dns on lb-1". */
  readonly unconfirmed: readonly string[];
}

/**
 * The most members that are asked for their checks, because each member needs its own request. Members with an
 * unavailable instance are asked first.
 */
const membersMax = 100;

/**
 * Adds the checks and the balancers to each instance. Needs a serf-ts agent, which asks all members for that data.
 * With `isForScreen`, `unconfirmed` omits the failed members that had no balancer. Scripts get the whole list.
 */
export async function fetchInstanceDetails(
  client: SerfClient,
  instances: readonly ListedInstance[],
  { isForScreen = false } = {},
): Promise<InstanceDetails> {
  const problems: string[] = [];
  const recordProblem = (error: unknown) => void problems.push(messageOf(error));
  const checks = new Map<string, readonly CheckView[]>();
  const alive = instances.filter(({ health }) => health !== "failed" && health !== "unchecked");
  const nodes = [
    ...new Set(alive.toSorted((a, b) => Number(a.available) - Number(b.available)).map(({ node }) => node)),
  ];
  if (nodes.length > membersMax) problems.push(`Only the checks of ${membersMax} members are shown. Name a service`);
  for (const node of nodes.slice(0, membersMax))
    checks.set(node, (await client.checks(node).catch(recordProblem)) ?? []);
  const answers = await askAllConsumers(client, instances).catch(recordProblem);
  const { pools, unknown } = viewPools(answers ?? [], instances);
  const balancers = viewsByInstance(pools.filter(({ kind }) => kind !== "file"));
  const files = viewsByInstance(pools.filter(({ kind }) => kind === "file"));
  const services = instances.map((one) => ({
    ...one,
    checks: (checks.get(one.node) ?? []).filter((check) => isCheckOfInstance(check, one)),
    balancers: balancers.get(one) ?? [],
    files: files.get(one) ?? [],
  }));
  const unconfirmed = unknown
    .filter(({ hasNoBalancer, kind }) => kind !== "off" && !(hasNoBalancer && isForScreen))
    .map(({ member, consumer }) => (consumer === "" ? member : `${consumer} on ${member}`));
  if (answers === undefined || instances.length > endpointsMax) unconfirmed.push("the local agent");
  const stale = unknown.filter(({ kind, consumer }) => kind === "stale" && consumer === "").map(describeNote);
  return { services, problems: [...problems, ...(answers ?? []).flatMap(problemsIn), ...stale], unconfirmed };
}

/**
 * Asks all members where their consumers route these instances' requests. Make this the client's last call, because
 * HashiCorp Serf closes the connection.
 */
export async function askAllConsumers(
  client: SerfClient,
  instances: readonly ListedInstance[],
): Promise<readonly MemberRoutes[]> {
  const question = buildRouteQuestion(instances);
  if (question.endpoints.length === 0) return [];
  try {
    return await client.routes(question, []);
  } catch (cause) {
    const why = messageOf(cause) === rpcErrors.unsupportedCommand ? "it is HashiCorp Serf" : messageOf(cause);
    throw new Error(`the agent cannot ask the balancers: ${why}`, { cause });
  }
}

/** Asks all members for the pools of their balancers. Resolves to undefined if the agent cannot ask them. */
export async function surveyPools(
  client: SerfClient,
  members: readonly ServiceProvider[],
): Promise<readonly PoolHealth[] | undefined> {
  const answers = await client.routes(buildSurveyQuestion(members.flatMap(servicesOf)), []).catch(() => undefined);
  return answers && new PoolSurvey().record(answers, members).health;
}

function isCheckOfInstance({ service, id = service, state }: CheckView, one: ListedInstance): boolean {
  return service === "" ? state === "down" : service === one.service && id === one.id;
}

function viewsByInstance(pools: readonly Pool[]) {
  const views = new Map<ListedInstance, BalancerView[]>();
  for (const { member, consumer, servers } of pools)
    for (const { endpoint, front, instances, service, use, ...route } of servers)
      for (const one of instances)
        views.set(one, [...(views.get(one) ?? []), { member, balancer: consumer, ...route }]);
  return views;
}

/**
 * Returns the problems in a member's answer that are worth showing. Two cases are normal and left out: DNS and
 * templates never know their routes, and a member of HashiCorp Serf that cannot answer may have no balancer at all.
 */
function problemsIn(answer: MemberRoutes): string[] {
  const { member } = answer;
  if ("absence" in answer) return answer.absence === "silent" ? [`${member} has not answered: ${answer.problem}`] : [];
  return answer.readers.flatMap(({ files, name, problem, state }) =>
    state !== "blind" && files === undefined && problem ? `${name} on ${member}: ${problem}` : [],
  );
}
