/** Updates a site's folder before and after a deploy. The deploy's script runs this, as the user `serf`. */

import { basename, join } from "node:path";
import type { Engine } from "../../../compose/engine.ts";
import { restoreOverrideFile } from "../../../compose/site-folder.ts";
import { ourFile } from "../../../platform/env-text.ts";
import { listComposeFiles, readIfThere } from "./layout.ts";
import { findLabelled, hasImageOf, renderOurFile } from "./our-compose-file.ts";
import { SiteProject } from "./project.ts";
import { reattachUnnamedVolumes, recordUnnamedVolumes } from "./unnamed-volumes.ts";
import { stampOf, writeOurFile } from "./write.ts";

const ourLabels = ["serf.service", "serf.url", "serf.check.host"];

/** Keeps `compose.serf.yaml` in line with the owner's Compose files, and the unnamed volumes with their containers. */
export async function refreshOurFile(folder: string, engine: Engine, say: (line: string) => void): Promise<void> {
  if (!isSiteFolder(folder)) return;
  const before = readIfThere(join(folder, ourFile));
  restoreOverrideFile(folder, say);
  if (!before.includes(stampOf(folder))) await rewriteOurFile(folder, engine, say);
  await reattachUnnamedVolumes(folder, engine, say);
}

/** Call it after a failed deploy too, because that may have left new containers. */
export async function recordDeployedVolumes(folder: string, engine: Engine): Promise<void> {
  if (isSiteFolder(folder)) await recordUnnamedVolumes({ folder }, engine);
}

function isSiteFolder(folder: string): boolean {
  return readIfThere(join(folder, ourFile)) !== "" && listComposeFiles(folder).includes(ourFile);
}

/** Without this, a Compose service that the owner adds later would keep its open ports, and its image's tag. */
async function rewriteOurFile(folder: string, engine: Engine, say: (line: string) => void): Promise<void> {
  const project = new SiteProject(folder, engine);
  const { services: merged } = await project.readLeniently(listComposeFiles(project.folder));
  const name = basename(folder);
  const composeService = findLabelled(name, merged);
  // The deploy explains a project without an application.
  if (composeService === undefined) return;
  // The owner may have changed these in our file, for example to turn the check of the URL off.
  const { image, labels: allLabels, ports } = merged[composeService]!;
  const labels = Object.fromEntries(Object.entries(allLabels).filter(([key]) => ourLabels.includes(key)));
  const port = Number.parseInt(labels["serf.service"]!.slice(name.length + 1), 10);
  const hostPorts = String((ports.find(({ target }) => target === port) ?? ports[0])?.published ?? "");
  const site = { name, repository: image.replace(/:[^:/]*$/, ""), port, labels };

  const { services } = await project.readShared();
  const application = services[composeService];
  if (application?.image && !hasImageOf(site, application))
    throw new Error(
      `${ourFile} replaces the image of ${composeService} by ${site.repository}, but your Compose file names another one. Change "image" in ${join(folder, ourFile)} too`,
    );
  const ours = renderOurFile(site, hostPorts, services, application && composeService);
  for (const warning of await writeOurFile(folder, ours)) say(`Warning: ${warning}`);
}
