/**
 * An image's `VOLUME` gives a container an unnamed volume, and only that container knows what the volume is for. A
 * backup has no containers, so a file in the site's folder records these volumes. Runs as the user `serf`.
 */

import { realpathSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import { messageOf } from "../../../base/errors.ts";
import type { Engine } from "../../../compose/engine.ts";
import { EnvFile } from "../../../compose/env-file.ts";
import { isMounted, sourceOf } from "../../../compose/volumes.ts";
import { replaceFile } from "../../../host/files/replace-file.ts";
import { isUnnamedVolume, projectOf, readIfThere, volumesFile } from "./layout.ts";
import { SiteProject } from "./project.ts";

const volumeSchema = v.object({ type: v.literal("volume"), source: v.string(), target: v.string() });
/** `services` has the volumes of each Compose service, in the form of `volumes` in a Compose file. */
const recordSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({ project: v.optional(v.string()), services: v.optional(v.record(v.string(), v.array(volumeSchema)), {}) }),
);

/** Ignores the record of another project. Otherwise a copy of the folder would write into the original's data. */
function readRecord(folder: string) {
  const path = join(folder, volumesFile);
  const read = v.safeParse(recordSchema, readIfThere(path) || "{}");
  if (!read.success) throw new Error(`${path} is damaged. Take that file from a backup, or delete it`);
  return read.output.project === projectOf(realpathSync(folder)) ? read.output.services : {};
}

/** A Compose service without a container keeps its entry. */
export async function recordUnnamedVolumes({ folder }: { readonly folder: string }, engine: Engine): Promise<void> {
  const record = readRecord(folder);
  const project = new SiteProject(folder, engine);
  const containers = await project.listContainers();
  for (const [name, replicas] of Map.groupBy(containers, (one) => one.composeService)) {
    // Each replica has its own volumes. Stay with the recorded ones, because those of a later replica start empty.
    const { mounts } = replicas.findLast((one) => record[name]?.some((old) => isMounted(old, [one]))) ?? replicas[0]!;
    record[name] = mounts
      .filter(({ source }) => isUnnamedVolume(source))
      .map(({ source, target }) => ({ type: "volume", source, target }));
  }
  const entries = Object.entries(record).filter(([, volumes]) => volumes.length > 0);
  const content = { project: projectOf(project.folder), services: Object.fromEntries(entries) };
  const text = JSON.stringify(entries.length > 0 ? content : {});
  const path = join(folder, volumesFile);
  if (text !== (readIfThere(path) || "{}")) await replaceFile(path, { content: Buffer.from(text), mode: 0o644 });
}

/** Creates the missing containers with their recorded volumes. The deploy's new containers then inherit those volumes. */
export async function reattachUnnamedVolumes(
  folder: string,
  engine: Engine,
  say: (line: string) => void,
): Promise<void> {
  const [recorded, { version }] = [Object.entries(readRecord(folder)), new EnvFile(folder)];
  if (recorded.length === 0 || version === undefined) return;
  const project = new SiteProject(folder, engine, version);
  const containers = await project.listContainers();
  // Compose could stop a running application, for example if a network has changed.
  if (containers.some(({ labels }) => "serf.service" in labels)) return;
  const [config, existing] = [await project.readAll(), await project.docker.listResources("volume")];
  const lost = recorded
    .filter(([name]) => name in config.services && !containers.some((one) => one.composeService === name))
    .map(([name, volumes]) => ({
      name,
      volumes: volumes.filter(({ source, target }) => existing.includes(source) && !sourceOf(config, name, target)),
    }))
    .filter(({ volumes }) => volumes.length > 0);
  if (lost.length === 0) return;
  await project.createWithVolumes(lost).catch((error) => {
    throw new Error(
      `the site cannot get its unnamed volumes back: ${messageOf(error)}. If the image of ${version} is gone, change VERSION in ${join(folder, ".env")}`,
    );
  });
  for (const { name, volumes } of lost)
    say(
      `${name} gets its former data at ${volumes.map(({ target }) => target).join(", ")} again. To start empty, delete ${join(folder, volumesFile)} after "docker compose down -v".`,
    );
}
