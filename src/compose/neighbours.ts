/**
 * Handles two kinds of containers that may still use the IP address of a replaced container: an nginx of the deployed
 * service itself, and the containers of other projects. proxies.ts finds the project's other proxies.
 */

import { messageOf } from "../base/errors.ts";
import { abridge } from "../base/text/abridge.ts";
import type { Container } from "./container.ts";
import { refuseHazard } from "./hazard.ts";
import { readUpstreams, reloadNginx } from "./nginx.ts";
import type { Project } from "./project.ts";
import { findLostAddresses, hasHostName } from "./proxies.ts";
import { listContainersOf } from "./steps.ts";

const namedContainersMax = 5;
/** In these Docker networks, containers cannot look each other up by name. */
const networksWithoutNames = ["bridge", "host", "none"];

/** Reloads an nginx of the deployed service that sends requests to a replaced container. */
export async function reloadOwnNginx(project: Project): Promise<void> {
  const { config, docker, plan, script } = project;
  const moved = findLostAddresses(project, await docker.list(config.name));
  if (moved.length === 0) return;
  const own = await listContainersOf(project, [...plan.own.keys()]);
  const upstreams = await readUpstreams(docker, own);
  for (const one of own) {
    const isStale = upstreams.get(one.id)!.some((host) => moved.some((server) => hasHostName(server, host)));
    if (!isStale) continue;
    if (await reloadNginx(docker, one)) script.say(`Reloaded nginx in ${one.name}`);
    else refuseHazard(project, `nginx in ${one.name} was not reloaded, and may use a former address. Restart it`);
  }
}

/**
 * Warns if containers of other Compose projects may still use the address of a replaced container. Those projects
 * belong to someone else, so the deploy neither runs commands in their containers nor restarts them.
 */
export function reportOtherProjects(project: Project): Promise<void> {
  // An error in this check must not change the result of the deploy.
  return warnOfOtherProjects(project).catch((error: unknown) =>
    project.script.say(`Warning: it is not known whether other projects hold a former address: ${messageOf(error)}.`),
  );
}

async function warnOfOtherProjects(project: Project): Promise<void> {
  const { allContainers, config, containers, docker, script } = project;
  const foreign = allContainers.filter((one) => !one.isStopped && one.project !== config.name);
  const neighboursOf = (own: readonly Container[]) => {
    const networks = own.flatMap((one) => one.networks).filter((name) => !networksWithoutNames.includes(name));
    return foreign.filter((one) => one.networks.some((name) => networks.includes(name)));
  };
  if (neighboursOf(containers).length === 0) return;
  const moved = findLostAddresses(project, await docker.list(config.name));
  const others = neighboursOf(moved);
  if (others.length === 0) return;
  const otherNetworks = others.flatMap((other) => other.networks);
  const shared = moved.filter((one) => one.networks.some((name) => otherNetworks.includes(name)));
  const composeServices = [...new Set(shared.map(({ composeService }) => composeService))];
  const otherNames = others.map(({ name }) => name);
  script.say(
    `The address of ${composeServices.join(", ")} has changed. Containers of other projects share its network, and may hold the former address: ${abridge(otherNames, namedContainersMax).join(", ")}. If one is a proxy that looks names up only at its start, reload it now. Each deploy can change the address, so send its requests through the balancer.`,
  );
}
