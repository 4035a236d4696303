/** `serf site remove`: takes a site off this machine. Each step skips what is already gone. */

import { existsSync, lstatSync, readdirSync } from "node:fs";
import { readUnitConfig } from "../agent-unit.ts";
import { SetupError } from "../progress.ts";
import { waitForAgent } from "../running-agent.ts";
import { runOrFail } from "../server.ts";
import type { RootSetup } from "../setup.ts";
import type { SiteFolder } from "../site-folder/listing.ts";
import { findSiteFolder } from "../site-folder/tasks.ts";
import { removeCiKeys } from "./allow-ci.ts";
import { deleteCertificate, readCertificate } from "./certificates.ts";
import { beginMaintenance, endMaintenance, listContainers } from "./containers.ts";
import { listInstances, listOtherMachines } from "./deploy.ts";
import { dockerOf, listProjectResources, moveAway, removedFolder, saveDeploySettings } from "./local-site.ts";
import { askOwnAgent, awaitAgent } from "./machine.ts";
import { Balancer } from "./pools.ts";

export async function removeSite(setup: RootSetup, name: string, { deleteData }: { readonly deleteData: boolean }) {
  const { server, progress } = setup;
  const self = await awaitAgent(setup);
  const balancer = await Balancer.read(setup);
  const folder = await findSiteFolder(server, name);
  const isConfigured = Object.hasOwn(readUnitConfig(setup).options.sites, name);
  const hasPool = balancer.findPool(name) !== undefined;
  if (folder === undefined && !isConfigured && !hasPool && !readCertificate(server, name))
    return reportMissingSite(setup, name, deleteData);
  const others = listOtherMachines(await listInstances(setup, name, self.name), self.name);
  if (hasPool && others.length > 0)
    throw new SetupError(
      `${name} also runs on ${others.join(", ")}, and would lose its visitors there.`,
      `Run "serf site remove ${name}" there first.`,
    );

  await removeCiKeys(setup, name);
  const volumes = await retireContainers(setup, name, folder, self.name);
  if (await balancer.drop(name))
    progress.warn(`the certificate ${name} stays, because HAProxy's configuration names it.`);
  else await deleteCertificate(setup, name);
  if (isConfigured) await saveDeploySettings(setup, name, undefined);
  if (deleteData && volumes.length > 0) {
    await dockerOf(server).read(["volume", "rm", "--", ...volumes]);
    progress.noteChange(`deleted the volumes of ${name}`);
  }
  // The folder goes last, because a repeat finds the site's volumes by it.
  const path = server.path(`/srv/${name}`);
  const isLink = lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink();
  const moved = folder && moveAway(setup, name);
  if (moved && deleteData) await runOrFail(server, ["rm", "-rf", "--one-file-system", "--", moved]);
  const kept = [
    ...(folder && isLink ? [`Its files stay in ${folder.realPath}.`] : []),
    ...(moved && !isLink && !deleteData ? [`Its files are now in ${moved}.`] : []),
    ...(volumes.length > 0 && !deleteData
      ? [`Its volumes stay. To delete them, run: docker volume rm ${volumes.join(" ")}`]
      : []),
  ];
  progress.printResult(`Removed ${name} from this machine${deleteData ? ", and deleted its data" : ""}.`, ...kept);
}

/** Removes the site's containers and networks without an alert. Resolves to the volumes that stay. */
export async function retireContainers(setup: RootSetup, name: string, folder: SiteFolder | undefined, node: string) {
  const { server, progress } = setup;
  const docker = dockerOf(server);
  const { own, holders, projects } = await listContainers(setup, name, folder);
  const listOwn = async () =>
    (await askOwnAgent(setup, (agent) => agent.services(name))).filter((one) => one.node === node);
  if ((await listOwn()).length > 0) await beginMaintenance(setup, name, "removal");
  if (own.length > 0) {
    progress.begin(`Removing the containers of ${name}`);
    progress.noteChange(`removed containers of ${name}`);
    await docker.read(["stop", ...own.map(({ id }) => id)]);
    await docker.read(["rm", ...own.map(({ id }) => id)]);
  }
  if (holders.length > 0) await docker.read(["rm", "--volumes", ...holders.map(({ id }) => id)]);
  const listAll = async (kind: "volume" | "network") =>
    (await Array.fromAsync(projects, (project) => listProjectResources(server, kind, project))).flat();
  // A container of another site may use the network too. The network then stays.
  for (const network of await listAll("network")) await server.run(["docker", "network", "rm", network]);
  const problem = await waitForAgent(server, readUnitConfig(setup).options, async (agent) => {
    await agent.deregister(name).catch(() => undefined);
    return (await listOwn()).length > 0 ? `the agent still has an instance of ${name}.` : undefined;
  });
  if (problem !== undefined)
    throw new SetupError(
      problem,
      `"serf services -detailed ${name}" shows what declares it. Remove that, and repeat the command.`,
    );
  await endMaintenance(setup, name);
  // Docker gives an unnamed volume 64 hexadecimal digits as its name, and no label.
  const unnamed = own
    .flatMap(({ mounts }) => mounts.map(({ source }) => source))
    .filter((one) => /^[0-9a-f]{64}$/.test(one));
  const inUse = new Set((await docker.listAll()).flatMap(({ mounts }) => mounts.map(({ source }) => source)));
  const volumes = new Set([...(await listAll("volume")), ...unnamed]);
  for (const volume of volumes.intersection(inUse))
    progress.warn(`the volume ${volume} stays, because another container uses it.`);
  return [...volumes.difference(inUse)];
}

/** A repeat succeeds, but a misspelled name must not look like a removal. */
function reportMissingSite({ server, progress }: RootSetup, name: string, deleteData: boolean): void {
  const parent = server.path(removedFolder);
  const former = (existsSync(parent) ? readdirSync(parent) : []).findLast((one) => one.startsWith(`${name}.`));
  if (former === undefined)
    throw new SetupError(`this machine has no site ${name}.`, '"serf site list" shows the sites.');
  if (deleteData)
    throw new SetupError(
      `${name} was removed earlier, without -delete-data.`,
      `Delete ${removedFolder}/${former} yourself, and the volumes that "docker volume ls --filter dangling=true" shows for it.`,
    );
  progress.printResult(`${name} is removed already. Its files are in ${removedFolder}/${former}.`);
}
