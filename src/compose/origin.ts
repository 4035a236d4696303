/** Refuses a project that was started with a name or with files that the deploy would not use. */

import { existsSync, realpathSync, statSync } from "node:fs";
import { relative, resolve, sep } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { builtImagesOf, type Config, serviceNamesInLabels } from "./config.ts";
import { type Container, repositoryOf } from "./container.ts";
import type { Project } from "./project.ts";
import { sourceOf } from "./volumes.ts";

const defaultFile = /^(docker-)?compose(\.override)?\.ya?ml$/;
const overrides = ["compose", "docker-compose"].flatMap((name) => [`${name}.override.yaml`, `${name}.override.yml`]);
const realPathOf = (path: string) => (existsSync(path) ? realpathSync(path) : undefined);

export async function refuseIfStartedDifferently(project: Project): Promise<void> {
  const { containers, plan } = project;
  if (containers.every(({ isStopped }) => isStopped)) refuseOtherName(project);
  const newest = plan.old.at(-1) ?? containers.findLast(({ composeService }) => plan.own.has(composeService));
  if (newest) await refuseOtherFiles(project, newest);
}

/**
 * Throws if the project already exists under another Compose project name. A deploy under a second name would get
 * empty volumes, or run a second database on the same files.
 */
function refuseOtherName(project: Project): void {
  const { allContainers, config, containers, envFile, folder, isSet } = project;
  const foreign = allContainers.filter((one) => !one.isOneOff && one.project !== config.name);
  if (isSet("COMPOSE_PROJECT_NAME")) {
    refuseRenamedProject(project, foreign);
    return;
  }
  const others = containers.length === 0 ? foreign : foreign.filter(({ isStopped }) => !isStopped);
  const duplicate = others.find((one) => isSameServiceInOtherProject(project, one, others));
  if (duplicate === undefined) return;
  const link = existsSync(duplicate.folder)
    ? ""
    : `, and keep its paths valid with "ln -s ${folder} ${duplicate.folder}"`;
  throw new Error(
    `${duplicate.name} was started in ${duplicate.folder} as the project ${duplicate.project}, and the deploy would start a second one. Add COMPOSE_PROJECT_NAME=${duplicate.project} to ${envFile.path}${link}. If you want both projects, set it to ${config.name}`,
  );
}

/** Throws if the operator has given a running site another project name. Both would get the service's requests. */
function refuseRenamedProject({ config, folder, script }: Project, foreign: readonly Container[]): void {
  const old = foreign.find(
    (one) =>
      !one.isStopped && realPathOf(one.folder) === folder && serviceNamesInLabels(one.labels).includes(script.service),
  );
  if (old === undefined) return;
  const names = foreign
    .filter((one) => one.project === old.project && one.folder === old.folder)
    .map(({ name }) => name);
  throw new Error(
    `${old.name} runs as the project ${old.project}, and the project ${config.name} would get empty volumes. To keep the data, give each volume its present name in the Compose file, such as name: ${old.project}_data. Then run "docker rm -f ${names.join(" ")}"`,
  );
}

/**
 * Whether `one`, a container of another Compose project, is really the deployed service under another project name.
 * `others` includes the remaining containers of that project.
 */
function isSameServiceInOtherProject(
  { config, folder, plan, script }: Project,
  one: Container,
  others: readonly Container[],
): boolean {
  const services = serviceNamesInLabels(one.labels);
  const isOtherService = services.length > 0 && !services.includes(script.service);
  if (!plan.own.has(one.composeService) || isOtherService) return false;
  if (realPathOf(one.folder) === folder) return true;
  const images = [
    repositoryOf(config.services[one.composeService]!.image),
    ...builtImagesOf(one.project, one.composeService),
  ];
  if (!images.includes(repositoryOf(one.image))) return false;
  const wasMoved = !existsSync(one.folder);
  const neighbours = others.filter(
    ({ composeService, project }) => project === one.project && !plan.own.has(composeService),
  );
  const sharesData = ({ mounts, composeService }: Container) =>
    mounts.some(({ read_only, source, target }) => !read_only && source === sourceOf(config, composeService, target));
  return wasMoved || neighbours.some(sharesData);
}

async function refuseOtherFiles({ compose, config, envFile, folder, isSet, plan }: Project, old: Container) {
  // Map the paths in the container's Docker labels to the present folder, because the project may have been moved.
  // `old.folder` is the folder of the first Compose file, which can be a subfolder of the project's folder.
  const formerFolder = realPathOf(old.folder) ?? "";
  const base = formerFolder.startsWith(folder + sep) ? formerFolder : folder;
  const toPresentPaths = (paths: readonly string[]) =>
    paths
      .map((path) => resolve(base, relative(old.folder, path)))
      .filter((path) => existsSync(path))
      .map((path) => relative(folder, path));
  const readWith = (files: readonly string[], envFiles: readonly string[] = []) =>
    compose
      .with({ envFiles, files })
      .config()
      .catch(() => undefined);
  const files = toPresentPaths(old.files);
  const envFiles = toPresentPaths(old.envFiles);
  const changedMsOf = (name: string) => statSync(resolve(folder, name), { throwIfNoEntry: false })?.ctimeMs ?? Infinity;
  // If an override file existed when the container was created, and the container does not use it, the operator has
  // left it out on purpose. A newer override file is just a later edit of the project.
  const wasLeftOut = (name: string) => !files.includes(name) && changedMsOf(name) < old.createdMs;
  const wereChosen = files.some((name) => !defaultFile.test(name)) || overrides.some(wasLeftOut);
  if (wereChosen && !isSet("COMPOSE_FILE") && !isSameFor(plan.versioned, config, await readWith(files)))
    throw new Error(
      `${old.name} was started with other Compose files than the deploy would use. Add COMPOSE_FILE=${files.join(":")} to ${envFile.path}`,
    );
  if (envFiles.every((name) => name === ".env")) return;
  // Both reads name the Compose files explicitly, because with --env-file Compose misses a COMPOSE_FILE in `.env`.
  const [now, atStart] = await Promise.all([readWith(files), readWith(files, envFiles)]);
  if (isSameFor(plan.versioned, now, atStart)) return;
  const others = envFiles.filter((name) => name !== ".env").join(", ");
  const removal = now && atStart ? "" : `, and remove ${others}, with which Compose cannot read the project`;
  throw new Error(
    `${old.name} was started with --env-file ${envFiles.join(", ")}, but a deploy reads only ${envFile.path}. Give that file the same variables${removal}`,
  );
}

/**
 * Whether the volumes and the Compose services in `composeServices` are the same in both configurations. Entries that
 * `atStart` lacks are ignored. A configuration that Compose could not read is undefined, and counts as different.
 */
function isSameFor(composeServices: readonly string[], now: Config | undefined, atStart: Config | undefined): boolean {
  if (now === undefined || atStart === undefined) return false;
  const isSame = (value: unknown, former: unknown) => former === undefined || isDeepStrictEqual(value, former);
  return (
    composeServices.every((name) => isSame(now.services[name], atStart.services[name])) &&
    Object.keys(now.volumes).every((name) => isSame(now.volumes[name], atStart.volumes[name]))
  );
}
