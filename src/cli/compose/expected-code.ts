/**
 * Checks that a restart would start the code that runs now, and that a rollback would start other code. Both compare
 * images, before any container changes.
 */

import { groupBy } from "../../base/group-by.ts";
import { hasVersionInTag } from "./config.ts";
import type { Image } from "./docker.ts";
import type { Project } from "./project.ts";

/** Throws if a restart lacks an image, or would start other code than runs now. */
export async function expectRunningCode(project: Project): Promise<void> {
  const { config, containers, docker, plan, script, version } = project;
  const deploy = `"serf deploy -force ${script.service} ${version}"`;
  const running = containers.filter(({ isStopped }) => !isStopped);
  for (const part of new Set([...plan.versioned, ...plan.missing, ...plan.followers])) {
    const { image } = config.services[part]!;
    if (image === "") continue;
    const tagged = await docker.findImage(image);
    if (tagged === undefined)
      throw new Error(`this machine lacks ${image}, and a restart fetches no image. Run ${deploy}`);
    if (!plan.versioned.includes(part) || plan.migrations.includes(part)) continue;

    const last = containers.findLast((one) => one.part === part && one.image === image);
    if (last && last.imageId !== tagged.id && !running.some(({ imageId }) => imageId === tagged.id))
      throw new Error(
        `${image} has changed since ${last.name} started. To use the new image, run ${deploy}. To keep the old one, run "docker tag ${last.imageId} ${image}"`,
      );

    // The operator may have changed the version by hand, with "docker compose up". The agent does not know of that.
    const replaced = running.filter((one) => one.part === part);
    if (replaced.length === 0 || replaced.some((one) => one.image === image || one.imageId === tagged.id)) continue;
    const { image: runningImage, name } = replaced[0]!;
    if (plan.own.has(part))
      throw new Error(
        `${name} runs ${runningImage}, but a restart would start ${image}. To keep ${runningImage}, deploy its version with "serf deploy". To start ${image}, run ${deploy}`,
      );
    // The FAQ shows how to give a worker alone another version. That must not block the restart of the application.
    script.say(`Warning: ${name} runs ${runningImage}, and the restart gives it ${image}.`);
  }
}

/** An image that the rollback's containers will get, as things were before the rollback pulled or built it. */
interface ImageInUse {
  readonly name: string;
  readonly hasVersionInName: boolean;
  /** The image that had this name. */
  readonly tagged: Image | undefined;
  /** The images of the containers that the rollback replaces. */
  readonly replaced: readonly Image[];
}

/** Call it before a rollback fetches its images, because a pull or a build can delete the image that loses its name. */
export function readImagesInUse(project: Project): Promise<ImageInUse[]> {
  const { config, containers, docker, plan } = project;
  const versioned = containers.filter(({ part }) => plan.versioned.includes(part) && config.services[part]!.image);
  const read = async ([name, users]: [string, typeof versioned]): Promise<ImageInUse> => {
    const ids = new Set(users.map(({ imageId }) => imageId));
    const [tagged, ...replaced] = await Promise.all([name, ...ids].map((image) => docker.findImage(image)));
    const hasVersionInName = hasVersionInTag(project, users[0]!.part);
    return { name, hasVersionInName, tagged, replaced: replaced.filter((one) => one !== undefined) };
  };
  return Promise.all([...groupBy(versioned, ({ part }) => config.services[part]!.image)].map(read));
}

/**
 * Call it when a rollback has fetched its images. Resolves to a refusal if they are the images that run now, because the
 * bad code would then serve under the name of the good version. `built` has the parts whose images were built.
 */
export async function whyRollbackKeepsCode(
  { config, docker, envFile, plan, script, version }: Project,
  before: readonly ImageInUse[],
  built: readonly string[],
): Promise<string | undefined> {
  if (before.length === 0) return undefined;
  const fetched = await Promise.all(before.map(({ name }) => docker.findImage(name)));
  const images = before.map((one, at) => ({ ...one, content: fetched[at]?.content }));
  if (!images.every(({ content, replaced }) => replaced.some((one) => one.content === content))) return undefined;

  const refusal = `the image for ${version} is the one that runs now, so the rollback would not change the code. Restore the files or the image of ${version}, and repeat the rollback. If the image is right, run "serf deploy ${script.service} ${version}"`;
  const named = images.filter(({ hasVersionInName }) => hasVersionInName);
  // Two versions can really have the same image. That is known if the machine already had it under both names.
  if (named.length > 0) return named.every(({ content, tagged }) => tagged?.content === content) ? undefined : refusal;
  // After a failed deploy, `.env` still has the previous version, and the containers may still have its code.
  if (envFile.hasVersion(version)) return undefined;
  // A pulled image such as "node" serves all versions if the Compose file selects the code, for example by a command.
  if (built.length === 0 && !plan.ignoresVersion) return undefined;
  const mountsFiles = (part: string) => config.services[part]!.volumes.some(({ type }) => type === "bind");
  if (!plan.versioned.some(mountsFiles)) return refusal;
  script.say(`Warning: the image stays the same, so only the mounted files can bring back the code of ${version}.`);
  return undefined;
}
