/** Refuses a project that was started with a name, files or variables that the deploy would not use. */

import { existsSync, realpathSync, statSync } from "node:fs";
import { relative, resolve, sep } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { findChangedVariables, sourceOf } from "./changes.ts";
import { type Container, repositoryOf } from "./container.ts";
import { builtImagesOf, type Config, servicesOf } from "./plan.ts";
import type { Project } from "./project.ts";

const defaultFile = /^(docker-)?compose(\.override)?\.ya?ml$/;
const overrides = ["compose", "docker-compose"].flatMap((name) => [`${name}.override.yaml`, `${name}.override.yml`]);
const realPathOf = (path: string) => (existsSync(path) ? realpathSync(path) : undefined);

export async function refuseOtherOrigin(project: Project): Promise<void> {
  const { containers, plan, deployStatus } = project;
  if (containers.every(({ isStopped }) => isStopped)) await refuseOtherName(project);
  const newest = plan.old.at(-1) ?? containers.findLast(({ part }) => plan.own.has(part));
  if (newest === undefined) return;
  await refuseOtherFiles(project, newest);
  // After the first deploy, such a difference comes from an edit.
  if (!deployStatus.isFirst) return;
  await refuseUnsetVariables(project);
  warnOfVariables(project, newest);
}

/** Under a second name, the project would get empty volumes, or a second database on the same files. */
async function refuseOtherName({ config, containers, docker, envFile, folder, isSet, plan, script }: Project) {
  if (isSet("COMPOSE_PROJECT_NAME")) return;
  const others = (await docker.list()).filter(
    ({ isStopped, project }) => project !== config.name && (!isStopped || containers.length === 0),
  );
  const sharesData = ({ mounts, part }: Container) =>
    !plan.own.has(part) && mounts.some((one) => !one.read_only && one.source === sourceOf(config, part, one.target));
  const twin = others.find((one) => {
    const services = servicesOf(one.labels);
    if (!plan.own.has(one.part) || (services.length > 0 && !services.includes(script.service))) return false;
    if (realPathOf(one.folder) === folder) return true;
    const images = [repositoryOf(config.services[one.part]!.image), ...builtImagesOf(one.project, one.part)];
    if (!images.includes(repositoryOf(one.image))) return false;
    return !existsSync(one.folder) || others.some((other) => other.project === one.project && sharesData(other));
  });
  if (twin === undefined) return;
  const link = existsSync(twin.folder) ? "" : `, and keep its paths valid with "ln -s ${folder} ${twin.folder}"`;
  throw new Error(
    `${twin.name} was started in ${twin.folder} as the project ${twin.project}, and the deploy would start a second one. Add COMPOSE_PROJECT_NAME=${twin.project} to ${envFile.path}${link}. If you want both projects, set it to ${config.name}`,
  );
}

async function refuseOtherFiles({ compose, config, envFile, folder, isSet, plan }: Project, old: Container) {
  // The labels have the paths from before a move. Their folder is that of the first file, which can lie below ours.
  const formerFolder = realPathOf(old.folder) ?? "";
  const base = formerFolder.startsWith(folder + sep) ? formerFolder : folder;
  const present = (paths: readonly string[]) =>
    paths
      .map((path) => resolve(base, relative(old.folder, path)))
      .flatMap((path) => (existsSync(path) ? relative(folder, path) : []));
  const readWith = (files: readonly string[], envFiles: readonly string[] = []) =>
    compose
      .with({ envFiles, files })
      .config()
      .catch(() => undefined);
  const files = present(old.files);
  const envFiles = present(old.envFiles);
  // An override that is newer than the container is an edit.
  const wasLeftOut = (name: string) =>
    !files.includes(name) &&
    (statSync(resolve(folder, name), { throwIfNoEntry: false })?.ctimeMs ?? Infinity) < old.createdMs;
  const wereChosen = files.some((name) => !defaultFile.test(name)) || overrides.some(wasLeftOut);
  if (wereChosen && !isSet("COMPOSE_FILE") && !isSameFor(plan.versioned, config, await readWith(files)))
    throw new Error(
      `${old.name} was started with other Compose files than the deploy would use. Add COMPOSE_FILE=${files.join(":")} to ${envFile.path}`,
    );
  if (envFiles.every((name) => name === ".env")) return;
  // Both get the same files, because the other variables lack the COMPOSE_FILE of `.env`.
  const [now, then] = await Promise.all([readWith(files), readWith(files, envFiles)]);
  if (isSameFor(plan.versioned, now, then)) return;
  const others = envFiles.filter((name) => name !== ".env").join(", ");
  const removal = now && then ? "" : `, and remove ${others}, with which Compose cannot read the project`;
  throw new Error(
    `${old.name} was started with --env-file ${envFiles.join(", ")}, but a deploy reads only ${envFile.path}. Give that file the same variables${removal}`,
  );
}

/** Compares these parts and the volumes, as far as `then` has them. A project that Compose could not read is undefined. */
function isSameFor(parts: readonly string[], now: Config | undefined, then: Config | undefined): boolean {
  if (now === undefined || then === undefined) return false;
  const isSame = (value: unknown, former: unknown) => former === undefined || isDeepStrictEqual(value, former);
  return (
    parts.every((name) => isSame(now.services[name], then.services[name])) &&
    Object.keys(now.volumes).every((name) => isSame(now.volumes[name], then.volumes[name]))
  );
}

async function refuseUnsetVariables({ compose, config, containers, envFile, other, plan }: Project): Promise<void> {
  for (const variable of config.unset) {
    // The value 1 can make the file invalid, as in a path. Then each change counts that the version does not explain.
    const ifSet = await compose
      .with({ variables: { [variable]: "1" } })
      .config()
      .catch(() => undefined);
    const mayUse = (part: string, key: string) =>
      ifSet ? differsIn(config, ifSet, part, key) : !differsIn(config, other, part, key);
    for (const old of containers.filter(({ part }) => plan.versioned.includes(part))) {
      if (findChangedVariables(config, old).some((key) => mayUse(old.part, key)))
        throw new Error(
          `${variable} is not set, but ${old.name} ${ifSet ? "was" : "may have been"} started with it. Add it to ${envFile.path}`,
        );
    }
  }
}

/** A variable of the operator's shell that has a default in the file looks like an edit. */
function warnOfVariables({ config, envFile, other, script }: Project, old: Container): void {
  const keys = findChangedVariables(config, old).filter(
    (key) => !envFile.names.includes(key) && !differsIn(config, other, old.part, key),
  );
  if (keys.length > 0)
    script.say(
      `Warning: ${old.part} gets other values for ${keys.join(", ")}. If your shell has set them, add them to ${envFile.path}.`,
    );
}

function differsIn(a: Config, b: Config, part: string, key: string): boolean {
  return a.services[part]?.environment[key] !== b.services[part]?.environment[key];
}
