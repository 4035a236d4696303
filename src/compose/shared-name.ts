/** Keeps a deploy away from the containers of another site that has the same Compose project name. */

import { realpathSync } from "node:fs";
import { sep } from "node:path";
import { serviceNamesInLabels } from "./config.ts";
import type { Container } from "./container.ts";
import type { ProjectSnapshot } from "./plan.ts";

/**
 * Throws if a site in another folder has the same Compose project name, as after a copy of `.env`. Compose would take
 * that site's containers and volumes for those of `service`. This also holds for a rollback.
 */
export function refuseSharedName(
  { config, containers, plan }: Omit<ProjectSnapshot, "upstreams">,
  service: string,
  folder: string,
): void {
  const servicesOf = ({ labels }: Container) => serviceNamesInLabels(labels);
  // Containers have the folder of the first Compose file, which COMPOSE_FILE can put anywhere.
  const ownFolders = containers.filter((one) => servicesOf(one).includes(service)).map(findPresentFolder);
  const isElsewhere = (path: string | undefined) =>
    path !== undefined && !ownFolders.includes(path) && !(path + sep).startsWith(folder + sep);
  // A database shows no site: it keeps its former folder if the operator has copied the project, and deployed the copy.
  const applications = containers.filter((one) => servicesOf(one).length > 0 || plan.own.has(one.composeService));
  const other = applications.find((one) => isElsewhere(findPresentFolder(one)));
  if (other)
    throw new Error(
      `${other.name} belongs to the site in ${other.folder}, which has the same Compose project name, ${config.name}. In the .env of the newer site, set COMPOSE_PROJECT_NAME to a name of its own. If both folders have the same site, run "docker compose up -d --force-recreate ${other.composeService}" in ${folder}`,
    );
}

/** Returns undefined if the container's folder was moved or renamed. A folder that the agent cannot enter exists. */
function findPresentFolder({ folder }: Container): string | undefined {
  try {
    return folder === "" ? undefined : realpathSync(folder);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ENOENT" ? undefined : folder;
  }
}
