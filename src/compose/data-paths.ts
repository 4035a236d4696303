/**
 * Refuses a deploy that would mount an empty folder in place of a container's data. A path in the Compose file can
 * resolve differently for the agent, whose home, working folder and variables differ from the operator's.
 */

import { readdirSync } from "node:fs";
import { relative, resolve } from "node:path";
import * as v from "valibot";
import type { Project } from "./project.ts";
import { findChangedMounts, isMounted } from "./volumes.ts";

const volumesSchema = v.array(
  v.fallback(v.object({ source: v.string(), target: v.string() }), { source: "", target: "" }),
);

export async function refuseEmptyDataMounts(project: Project): Promise<void> {
  const { config, containers, envFile, folder, home, plan, deployStatus } = project;
  for (const old of containers.filter(({ composeService }) =>
    [...plan.versioned, ...plan.followers].includes(composeService),
  )) {
    // After the first deploy, the old container was usually started by a deploy too, and not from the operator's shell.
    // A changed path then means that the operator has edited the Compose file, which is allowed. It is still refused if
    // the paths differ only in the home folder.
    const mayBeEdit = plan.versioned.includes(old.composeService) && !deployStatus.isFirst;
    for (const { next, source, target, type } of findChangedMounts(config, old)) {
      const wouldLoseData = type === "bind" && !isEmpty(source) && isEmpty(resolve(folder, next));
      if (!wouldLoseData || (mayBeEdit && !differsOnlyInHome(source, next, home))) continue;
      const unexpanded = await readUnexpandedSource(project, old.composeService, target).catch(() => undefined);
      const isRelative = next === resolve(folder, relative(old.folder, source));
      const dependsOnShell = (path: string) =>
        mayBeEdit ? /^[~$]/.test(path) : isRelative || canExpandTo(path, source, ["VERSION", ...envFile.names]);
      if (unexpanded === undefined || dependsOnShell(unexpanded))
        throw new Error(
          `${old.name} has its data in ${source}, but would get the empty ${next}. A deploy does not have the home, the folder or the variables of your shell. Write the full path in the Compose file`,
        );
    }
  }
}

/**
 * Warns of each new mount of an empty folder below `~`. The operator may mean their own home folder, and not the
 * agent's. This only warns, because no earlier container shows where the data is.
 */
export async function warnOfEmptyHome(project: Project): Promise<void> {
  const { config, containers, home, plan, script } = project;
  for (const composeService of new Set([...plan.versioned, ...plan.followers]))
    for (const { source, target, type } of config.services[composeService]!.volumes) {
      if (type !== "bind" || isMounted({ source }, containers) || !isInFolder(home, source) || !isEmpty(source))
        continue;
      const unexpanded = await readUnexpandedSource(project, composeService, resolve("/", target)).catch(() => "");
      if (/^(~|\$\{?HOME\b)/.test(unexpanded))
        script.say(
          `Warning: ${composeService} gets the empty ${source} at ${target}, because a deploy has the agent's home folder. If you mean another folder, write its full path in the Compose file, and deploy with -force.`,
        );
    }
}

/** Whether `next` is in the agent's `home`, and `source` is the same path in another home folder. */
export function differsOnlyInHome(source: string, next: string, home: string): boolean {
  const below = relative(home, next);
  return isInFolder(home, next) && !isInFolder(home, source) && (below === "" || source.endsWith(`/${below}`));
}

export function isInFolder(folder: string, path: string): boolean {
  return relative(folder, path).split("/")[0] !== "..";
}

/**
 * Returns whether the path `unexpanded` in the Compose file could expand to `source` in a shell with another home or
 * other variables. The `fixed` variables have the same value in every shell.
 */
export function canExpandTo(unexpanded: string, source: string, fixed: readonly string[]): boolean {
  const shellVariables = [...unexpanded.matchAll(/^~|\$\{?(\w+)/g)].filter(
    ([, name = "HOME"]) => !fixed.includes(name),
  );
  const literalEnd = unexpanded.replace(/^(.*(\}|\$\{?\w+)|~)/, "").replace(/\/$/, "");
  return shellVariables.length > 0 && source.endsWith(literalEnd);
}

async function readUnexpandedSource({ compose }: Project, composeService: string, target: string): Promise<string> {
  const flags = ["--no-interpolate", "--no-path-resolution", "--format=json"];
  const { stdout } = await compose.read("config", ...flags);
  const volumes = v.parse(volumesSchema, JSON.parse(stdout).services[composeService].volumes);
  // An older Compose splits a mount at the colon of ${NAME:-default}. Its `target` is then wrong, and contains "}".
  const split = volumes.find((one) => one.target.includes("}"));
  return (volumes.find((one) => resolve("/", one.target) === target) ?? split)?.source ?? "";
}

/** Whether a folder is missing or has only placeholder files. False for an unreadable folder: it may have data. */
function isEmpty(path: string): boolean {
  try {
    return readdirSync(path).every((name) => /^\.(gitignore|gitkeep|keep)$/.test(name));
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ENOENT";
  }
}
