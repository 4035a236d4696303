/**
 * Refuses a deploy that would mount an empty folder in place of a container's data. A path in the Compose file can
 * resolve differently for the agent, whose home, working folder and variables differ from the operator's.
 */

import { readdirSync } from "node:fs";
import { relative, resolve } from "node:path";
import * as v from "valibot";
import type { Project } from "./project.ts";
import { findChangedMounts } from "./volumes.ts";

const volumesSchema = v.array(
  v.fallback(v.object({ source: v.string(), target: v.string() }), { source: "", target: "" }),
);

export async function refuseOtherPaths(project: Project): Promise<void> {
  const { config, containers, envFile, folder, plan, deployStatus } = project;
  // Compose services that get the new version are checked only in the first deploy. Later, their containers come from
  // a deploy, so a changed path means that the operator has edited the Compose file.
  const replaced = containers.filter(({ part }) =>
    plan.versioned.includes(part) ? deployStatus.isFirst : plan.followers.includes(part),
  );
  for (const old of replaced)
    for (const { next, source, target, type } of findChangedMounts(config, old)) {
      const wouldLoseData = type === "bind" && !isEmpty(source) && isEmpty(resolve(folder, next));
      if (!wouldLoseData) continue;
      const written = await readWritten(project, old.part, target).catch(() => undefined);
      const isRelative = next === resolve(folder, relative(old.folder, source));
      if (isRelative || written === undefined || canMean(written, source, ["VERSION", ...envFile.names]))
        throw new Error(
          `${old.name} has its data in ${source}, but would get the empty ${next}. A deploy does not have the home, the folder or the variables of your shell. Write the full path in the Compose file`,
        );
    }
}

/**
 * Returns whether the path `written` in the Compose file could expand to `source` in a shell with another home or other
 * variables. The `fixed` variables have the same value in every shell.
 */
export function canMean(written: string, source: string, fixed: readonly string[]): boolean {
  const open = [...written.matchAll(/^~|\$\{?(\w+)/g)].filter(([, name = "HOME"]) => !fixed.includes(name));
  const literalEnd = written.replace(/^(.*(\}|\$\{?\w+)|~)/, "").replace(/\/$/, "");
  return open.length > 0 && source.endsWith(literalEnd);
}

async function readWritten({ compose }: Project, part: string, target: string): Promise<string> {
  const flags = ["--no-interpolate", "--no-path-resolution", "--format=json"];
  const { stdout } = await compose.read("config", ...flags);
  const volumes = v.parse(volumesSchema, JSON.parse(stdout).services[part].volumes);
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
