/** Deploys a site on this machine, and has the agent confirm the result. */

import type { ListedInstance } from "../../../base/cluster/service-instance.ts";
import { unknownVersion, versionTag } from "../../../base/cluster/services.ts";
import { toExactExpression } from "../../../base/cluster/whole-expression.ts";
import { readUnitConfig } from "../agent-unit.ts";
import { SetupError } from "../progress.ts";
import { waitForAgent } from "../running-agent.ts";
import type { Server } from "../server.ts";
import type { RootSetup } from "../setup.ts";
import { askOwnAgent, runSerf } from "./machine.ts";
import type { Site } from "./site-spec.ts";

/** Resolves to the site's instances in the whole cluster, without those of a failed first deploy on `node`. */
export async function listInstances(setup: RootSetup, name: string, node: string): Promise<ListedInstance[]> {
  const instances = await askOwnAgent(setup, (agent) => agent.services(name));
  return instances.filter((one) => one.node !== node || one.tags[versionTag] !== unknownVersion);
}

/** Returns the other machines that have the site, and that have not failed. */
export function listOtherMachines(instances: readonly ListedInstance[], node: string): string[] {
  return [...new Set(instances.filter((one) => one.node !== node && one.health !== "failed").map((one) => one.node))];
}

export function describeImport(name: string, machines: readonly string[]): string[] {
  return machines.map((machine) => `  serf site export ${name} | ssh ${machine} serf site import -`);
}

/** `remedy` says what the operator can correct after a failure. */
export async function deployHere(setup: RootSetup, site: Site, node: string, remedy: string): Promise<void> {
  const { server, progress } = setup;
  progress.begin(`Deploying ${site.name} ${site.version}`);
  progress.noteChange(`started a deploy of ${site.name}`);
  // The deploy of an interrupted try goes on, and can finish while this try replaces the site's files. Without -force,
  // this deploy would then be skipped, and the container would keep the earlier variables.
  if (await runSerf(setup, "deploy", `-node=${toExactExpression(node)}`, "-force", site.name, site.version)) return;
  if (await lacksNetworks(server))
    throw new SetupError(
      "the deploy has failed, and Docker has no addresses left for another network. By default, it has about 30.",
      'Run "docker network prune", or set "default-address-pools" in /etc/docker/daemon.json and restart Docker. Then repeat the command.',
    );
  throw new SetupError("the deploy has failed.", remedy);
}

async function lacksNetworks(server: Server): Promise<boolean> {
  const name = `serf-probe-${process.pid}`;
  const { code, stderr } = await server.run(["docker", "network", "create", name]);
  if (code === 0) await server.run(["docker", "network", "rm", name]);
  return stderr.includes("address pool");
}

/** A deploy can succeed without a result for the URL, so ask the agent what its request has got. */
export async function confirmHttps(setup: RootSetup, { name, host, url }: Site): Promise<void> {
  const answers = (one: ListedInstance) =>
    one.serving && one.url?.startsWith(`https://${host}/`) && one.urlResult && one.urlResult.state !== "fails";
  const problem = await waitForAgent(setup.server, readUnitConfig(setup).options, async (agent) =>
    (await agent.services(name)).some(answers) ? undefined : `${name} is deployed, but ${url} does not answer.`,
  );
  if (problem !== undefined)
    throw new SetupError(problem, `"serf doctor" and "serf services -detailed ${name}" show why.`);
}
