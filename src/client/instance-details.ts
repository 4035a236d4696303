/** Collects why instances get requests or not: the result of each check, and what each balancer does with them. */

import { formatEndpoint } from "../base/address.ts";
import type { ListedInstance } from "../base/cluster/service-instance.ts";
import { messageOf } from "../base/errors.ts";
import type { CheckView } from "../rpc/checks.ts";
import { rpcErrors } from "../rpc/commands.ts";
import { hasPort } from "../services/instances.ts";
import type { BalancerView } from "../services/readers/balancer-view.ts";
import { endpointsMax, type MemberRoutes } from "../services/readers/routes.ts";
import type { SerfClient } from "./client.ts";

export interface DetailedInstance extends ListedInstance {
  /** Its own check, and the failing checks of its whole node. */
  readonly checks: readonly CheckView[];
  readonly balancers: readonly BalancerView[];
}

export interface InstanceDetails {
  readonly services: readonly DetailedInstance[];
  /** Members and balancers that could not answer, each in a sentence. */
  readonly problems: readonly string[];
}

/** Each member takes one request of the client. Beyond this, only members with an unavailable instance are asked. */
const membersMax = 100;

/** The agent must be serf-ts. It asks all members for their balancers. */
export async function readDetails(client: SerfClient, instances: readonly ListedInstance[]): Promise<InstanceDetails> {
  const problems: string[] = [];
  const noteProblem = (error: unknown) => void problems.push(messageOf(error));
  const checks = new Map<string, readonly CheckView[]>();
  const alive = instances.filter(({ health }) => health !== "failed" && health !== "unchecked");
  const nodes = [
    ...new Set(alive.toSorted((a, b) => Number(a.available) - Number(b.available)).map(({ node }) => node)),
  ];
  if (nodes.length > membersMax) problems.push(`Only the checks of ${membersMax} members are shown. Name a service`);
  for (const node of nodes.slice(0, membersMax)) checks.set(node, (await client.checks(node).catch(noteProblem)) ?? []);
  const answers = (await askBalancers(client, instances).catch(noteProblem)) ?? [];
  const views = viewsByEndpoint(answers);
  const services = instances.map((one) => ({
    ...one,
    checks: (checks.get(one.node) ?? []).filter((check) => concerns(check, one)),
    balancers: (views.get(formatEndpoint(one)) ?? []).flatMap(({ service, view }) =>
      ["", one.service].includes(service) ? view : [],
    ),
  }));
  return { services, problems: [...problems, ...answers.flatMap(problemsIn)] };
}

/** Asks all members. Call it as the last use of the client: an agent before 0.6.0 closes the connection. */
export async function askBalancers(
  client: SerfClient,
  instances: readonly ListedInstance[],
): Promise<readonly MemberRoutes[]> {
  const endpoints = [...new Set(instances.filter(hasPort).map(formatEndpoint))].slice(0, endpointsMax);
  if (endpoints.length === 0) return [];
  try {
    return await client.routes({ endpoints, services: [], draining: [] }, []);
  } catch (cause) {
    const why = messageOf(cause) === rpcErrors.unsupportedCommand ? "it needs serf-ts 0.6.0" : messageOf(cause);
    throw new Error(`the agent cannot ask the balancers: ${why}`, { cause });
  }
}

function concerns({ service, id = service, state }: CheckView, one: ListedInstance): boolean {
  return service === "" ? state === "down" : service === one.service && id === one.id;
}

function viewsByEndpoint(answers: readonly MemberRoutes[]) {
  const views = new Map<string, { service: string; view: BalancerView }[]>();
  for (const answer of answers)
    for (const { name, routes } of "readers" in answer ? answer.readers : [])
      for (const { endpoint, front: _, service, ...route } of routes) {
        if (!views.has(endpoint)) views.set(endpoint, []);
        views.get(endpoint)!.push({ service, view: { member: answer.member, balancer: name, ...route } });
      }
  return views;
}

/** DNS and templates never know their routes, and older members may have no balancer. Neither is news. */
function problemsIn(answer: MemberRoutes): string[] {
  const { member } = answer;
  if ("absence" in answer) return answer.absence === "silent" ? [`${member} has not answered: ${answer.problem}`] : [];
  return answer.readers.flatMap(({ name, problem, state }) =>
    state !== "blind" && problem ? `${name} on ${member}: ${problem}` : [],
  );
}
