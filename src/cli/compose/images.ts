/** Pulls or builds the images of a version. */

import { existsSync } from "node:fs";
import { isAbsolute, resolve } from "node:path";
import { messageOf } from "../../base/errors.ts";
import { builtImagesOf } from "./config.ts";
import { repositoryOf } from "./container.ts";
import { DockerFailure, type Image } from "./docker.ts";
import type { Project } from "./project.ts";

/**
 * Matches the registry's own words for a refused login, as the error of a pull quotes them. Nothing else is reliable:
 * all failed pulls have the same exit code, and each of Docker's image stores has its own error texts.
 */
const refusedLogin = /\b(unauthorized|denied|forbidden|authentication required|authorization failed|no basic auth)\b/i;
const unreachable = /dial tcp|timeout|deadline exceeded/i;
const notPulled = "it is not from a registry";

export class Images {
  private readonly project: Project;
  /** The `docker` commands that restore each image tag to its state before the deploy. */
  private readonly undoing: string[][] = [];

  constructor(project: Project) {
    this.project = project;
  }

  async fetch(): Promise<void> {
    const { compose, config, deployStatus, plan } = this.project;
    if (deployStatus.isRestart) return this.expectUnchanged();
    const byImage = new Map<string, string>();
    for (const part of plan.versioned) {
      const { build, image } = config.services[part]!;
      if (image !== "" && (build || !byImage.has(image))) byImage.set(image, part);
    }
    const pulls = [...byImage.values()].map(async (part) => ((await this.pull(part)) === "build" ? [part] : []));
    // Wait for all pulls, even if one fails. An unfinished pull could change an image tag after `restoreTags`.
    await Promise.allSettled(pulls);
    const built = (await Promise.all(pulls)).flat();
    if (built.length > 0) await compose.show("build", ...built);
  }

  /** Restores the image tags after a failure. Otherwise the next `docker compose up` would start the failed image. */
  async restoreTags(): Promise<void> {
    for (const command of this.undoing) await this.project.docker.read(command).catch(() => undefined);
  }

  /** Throws if a restart lacks an image, or would start other code than runs now. */
  private async expectUnchanged(): Promise<void> {
    const { config, containers, docker, plan, script, version } = this.project;
    const deploy = `"serf deploy -force ${script.service} ${version}"`;
    const inUse = new Set(containers.flatMap(({ imageId, isStopped }) => (isStopped ? [] : imageId)));
    for (const part of new Set([...plan.versioned, ...plan.missing, ...plan.followers])) {
      const { image } = config.services[part]!;
      if (image === "") continue;
      const tagged = await docker.findImage(image);
      if (tagged === undefined)
        throw new Error(`this machine lacks ${image}, and a restart fetches no image. Run ${deploy}`);
      if (!plan.versioned.includes(part) || plan.migrations.includes(part)) continue;
      const last = containers.findLast((one) => one.part === part && one.image === image);
      if (last && last.imageId !== tagged.id && !inUse.has(tagged.id))
        throw new Error(
          `${image} has changed since ${last.name} started. To use the new image, run ${deploy}. To keep the old one, run "docker tag ${last.imageId} ${image}"`,
        );
    }
  }

  private async pull(part: string): Promise<"present" | "build"> {
    const { config, docker, deployStatus } = this.project;
    const { build, image } = config.services[part]!;
    const former = await docker.findImage(image);
    if (former) this.undoing.push(["tag", former.id, image]);
    const failure = await this.whyNotPulled(part);
    if (failure === undefined) return "present";
    const isLoginRefused = refusedLogin.test(failure);
    if (!former && !build) throw new Error(isLoginRefused ? `${failure}. Check the name. ${logIn(image)}` : failure);
    if (deployStatus.isForced && isLoginRefused && (await this.isMeantToMove(part)))
      throw new Error(`${failure}. ${logIn(image)}. To use this machine's image, set pull_policy: never`);
    return this.goOnWithoutPull(part, failure, former !== undefined);
  }

  /** Chooses between a build and this machine's image. `failure` says why the image was not pulled. */
  private async goOnWithoutPull(part: string, failure: string, isPresent: boolean): Promise<"present" | "build"> {
    const { config, other, script, deployStatus } = this.project;
    const { build, image, pull_policy } = config.services[part]!;
    const hasSource = build && (!isAbsolute(build.context) || existsSync(resolve(build.context, build.dockerfile)));
    const isRegistryAway = hasSource && unreachable.test(failure) && (await this.originOf(part)) !== "machine";
    if (!isPresent) {
      // If the deploy fails, the built image is renamed to the tag serf-failed, so that the next attempt builds again.
      this.undoing.push(["tag", image, `${repositoryOf(image)}:serf-failed`], ["rmi", image]);
      // Report the build, because the operator may have mistyped the version, or may expect a deleted older image.
      if (failure !== notPulled)
        script.say(`Building ${image} from the project's present files, because this machine lacks it, and ${failure}`);
      return "build";
    }
    const canBuild = hasSource && !isRegistryAway;
    const hasVersionInTag = image !== other.services[part]?.image;
    // Do not rebuild an image whose tag names the version. In a rollback, today's code would get the old version's tag.
    const keepsImage = hasVersionInTag && !deployStatus.isForced && pull_policy !== "build";
    if (canBuild && !keepsImage) return "build";
    const hint = canBuild ? ". To build it again, add -force" : "";
    script.say(`Going on with this machine's ${image}, because ${failure}${hint}`);
    return "present";
  }

  private async whyNotPulled(part: string): Promise<string | undefined> {
    const { compose, config, docker } = this.project;
    const { build, image, platform, pull_policy } = config.services[part]!;
    const hasComposeName = builtImagesOf(config.name, part).includes(image);
    if (build && (hasComposeName || pull_policy === "build" || pull_policy === "never")) return notPulled;
    // Use `docker pull` for a part with `build`, because `docker compose pull` hides the failure for such a part.
    const pull = build
      ? docker.read(["pull", "--quiet", ...(platform ? [`--platform=${platform}`] : []), image])
      : compose.read("pull", "--quiet", part);
    return pull.then(
      () => undefined,
      (error) => (error instanceof DockerFailure ? error.withoutWarnings : messageOf(error)),
    );
  }

  /**
   * Whether a deploy with -force expects the registry to have a newer image for the part's tag. For an image of unknown
   * origin, the result is true only if the tag names the running image. Otherwise the tag was set on this machine.
   */
  private async isMeantToMove(part: string): Promise<boolean> {
    const origin = await this.originOf(part);
    if (origin !== "unknown") return origin === "registry";
    const [tagged, running] = await this.imagesOf(part);
    return tagged?.id === running?.id;
  }

  /**
   * Resolves to the origin of two images of a Compose service: the tagged image and the running image. The result is
   * "machine" if either image was built or loaded here, and so has no digest from a registry.
   */
  private async originOf(part: string): Promise<"registry" | "machine" | "unknown"> {
    const repository = repositoryOf(this.project.config.services[part]!.image);
    const images = await this.imagesOf(part);
    const digestsOf = (one: Image | undefined) =>
      one?.digests.filter((digest) => repositoryOf(digest) === repository) ?? [];
    // A name without a slash, such as "postgres", never needs a login. So it is treated like a local image.
    if (!repository.includes("/") || images.some((one) => digestsOf(one).length === 0)) return "machine";
    // The image store of containerd gives even a local image a digest, namely its ID. Such a digest shows no origin.
    return images.some((one) => digestsOf(one).includes(`${repository}@${one!.id}`)) ? "unknown" : "registry";
  }

  /** Resolves to the image that a Compose service's tag names now, and the image of the service's newest container. */
  private imagesOf(part: string) {
    const { config, containers, docker } = this.project;
    const { image } = config.services[part]!;
    const running = containers.findLast((one) => one.part === part)?.imageId ?? image;
    return Promise.all([docker.findImage(image), docker.findImage(running)]);
  }
}

function logIn(image: string): string {
  const registry = /^([^/]*[.:][^/]*|localhost)\//.exec(image)?.[1] ?? "docker.io";
  return `Run "docker login ${registry}" as the agent's user`;
}
