/** Refuses a deploy that lacks variables, for example because only the operator's shell has them. */

import { isDeepStrictEqual } from "node:util";
import type { Config } from "./config.ts";
import type { Container } from "./container.ts";
import { usesVariable } from "./env-file.ts";
import { refuseHazard } from "./hazard.ts";
import type { Project } from "./project.ts";
import { readUnexpanded } from "./unexpanded.ts";
import { sourceOf } from "./volumes.ts";

export async function refuseUnsetVariables(project: Project): Promise<void> {
  const { compose, config, envFile } = project;
  if (config.unset.length === 0) return;
  const blank = await compose.config();
  // Ask about all variables together first. A project can have many that its containers have always lacked.
  if (!(await areMissed(project, blank, config.unset))) return;
  const missed: string[] = [];
  for (const variable of config.unset) if (await areMissed(project, blank, [variable])) missed.push(variable);
  if (missed.length === 0) return;
  // Compose also reads the end of a password such as k7$Zq9 as a variable. So print only names from the Compose file.
  const written = JSON.stringify((await readUnexpanded(project)) ?? "");
  const named = missed.filter((variable) => usesVariable(written, variable));
  const [holder] = envFile.entries.find(([, value]) => missed.some((variable) => usesVariable(value, variable))) ?? [];
  const source = holder ? `the value of ${holder} in ${envFile.path}` : "the Compose file or a file of env_file";
  refuseHazard(
    project,
    named.length > 0
      ? `the Compose file uses variables that are not set: ${named.join(", ")}. Add them to ${envFile.path}. For an empty value, write ${named[0]}=`
      : `${source} uses a variable that is not set. "docker compose config" names it. If the dollar sign is a part of a value, put that value in single quotes`,
  );
}

/**
 * Whether the lack of `variables` changes a container that the deploy starts. It does not if the present container has
 * the same empty values and paths. `blank` is the Compose file without the variables.
 */
async function areMissed({ compose, containers, plan }: Project, blank: Config, variables: readonly string[]) {
  const readWith = (value: string) =>
    compose.with({ variables: Object.fromEntries(variables.map((name) => [name, value])) }).config();
  // Whatever differs with a value depends on the variables. Compose accepts only a path in some places.
  const filled = await readWith("1")
    .catch(() => readWith("/1"))
    .catch(() => undefined);
  if (!filled || !isDeepStrictEqual(sharedPartsOf(blank), sharedPartsOf(filled))) return true;
  return [...plan.versioned, ...plan.followers].some((composeService) => {
    if (!(composeService in blank.services && composeService in filled.services)) return true;
    const { environment, volumes, ...rest } = blank.services[composeService]!;
    const { environment: _, volumes: filledVolumes, ...filledRest } = filled.services[composeService]!;
    const former = containers.filter(({ isPlaceholder }) => !isPlaceholder);
    const own = former.findLast((one) => one.composeService === composeService);
    // The container of a job may have been pruned. The project's other containers then show what it had.
    const old = own ? [own] : former;
    const hasSameValue = (key: string) =>
      !differsIn(blank, filled, composeService, key) ||
      old.some((one) => one.environment.includes(lineOf(key, environment[key])));
    const hasSameMount = (volume: (typeof volumes)[number], index: number) =>
      isDeepStrictEqual(volume, filledVolumes[index]) ||
      old
        .flatMap(({ mounts }) => mounts)
        .some(({ source, target }) => source === sourceOf(blank, composeService, target) && target === volume.target);
    return !(
      isDeepStrictEqual(rest, filledRest) &&
      Object.keys(environment).every(hasSameValue) &&
      volumes.every(hasSameMount)
    );
  });
}

const sharedPartsOf = ({ configs, networks, secrets, volumes }: Config) => [configs, networks, secrets, volumes];

/**
 * Refuses a first deploy if a default of the Compose file would replace a value that the operator's shell has given the
 * container. Later, a deploy has started the container, so another value means that the operator has edited the default.
 */
export async function refuseVariablesOfShell(project: Project): Promise<void> {
  const { config, containers, deployStatus, envFile, isSet, otherVersionConfig, plan } = project;
  if (!deployStatus.isFirst) return;
  for (const old of containers.filter(({ composeService }) => plan.versioned.includes(composeService))) {
    const keys = findChangedVariables(config, old).filter(
      (key) => !isSet(key) && !differsIn(config, otherVersionConfig, old.composeService, key),
    );
    if (keys.length === 0) continue;
    const written = (await readUnexpanded(project))?.services[old.composeService]?.environment;
    const variablesOf = (key: string) => {
      // An entry without a value passes on the variable of the same name.
      const value = written && !(key in written) ? "" : String(written?.[key] ?? `$${key}`);
      return [...value.replaceAll("$$", "").matchAll(/\$\{?(\w+)/g)].map(([, name]) => name!);
    };
    const unset = [...new Set(keys.flatMap(variablesOf))].filter((name) => name !== "VERSION" && !isSet(name));
    if (unset.length > 0)
      refuseHazard(
        project,
        `${old.name} was started with other values for ${unset.join(", ")}, perhaps from your shell. Write the values that you want into ${envFile.path}`,
      );
  }
}

function differsIn(a: Config, b: Config, composeService: string, key: string): boolean {
  return a.services[composeService]?.environment[key] !== b.services[composeService]?.environment[key];
}

/** Returns the variables whose values differ between the Compose file and the container. */
function findChangedVariables(config: Config, { environment, composeService }: Container): string[] {
  const hasChanged = ([key, value]: [string, string | null | undefined]) => {
    const former = environment.find((line) => line.startsWith(`${key}=`));
    return former !== undefined && former !== lineOf(key, value);
  };
  const variables = Object.entries(config.services[composeService]?.environment ?? {});
  return variables.filter(hasChanged).map(([key]) => key);
}

function lineOf(key: string, value: string | null | undefined): string {
  // `docker compose config` escapes each $ as $$.
  return `${key}=${value?.replaceAll("$$", "$")}`;
}
