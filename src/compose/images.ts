/** Pulls or builds the images of a version. */

import { existsSync } from "node:fs";
import { isAbsolute, resolve } from "node:path";
import { messageOf } from "../base/errors.ts";
import { builtImagesOf, hasVersionInTag } from "./config.ts";
import { repositoryOf } from "./container.ts";
import type { Image } from "./docker.ts";
import type { Project } from "./project.ts";
import { refuseRestartOfOtherCode } from "./restart-check.ts";
import { readImagesInUse, whyRollbackKeepsCode } from "./rollback-check.ts";

/**
 * Matches the registry's own words for a refused login, as the error of a pull quotes them. Nothing else is reliable:
 * all failed pulls have the same exit code, and each of Docker's image stores has its own error texts.
 */
const refusedLogin = /\b(unauthorized|denied|forbidden|authentication required|authorization failed|no basic auth)\b/i;
const unreachableRegistry = /dial tcp|timeout|deadline exceeded/i;
/** With any other `pull_policy`, `docker compose up` pulls or builds by itself, and so replaces the machine's image. */
const imageKeepingPolicies = ["missing", "if_not_present", "never"];
const notFromRegistry = "it is not from a registry";

export class Images {
  private readonly project: Project;
  /** The `docker` commands that restore each image tag to its state before the deploy. */
  private readonly restoreCommands: string[][] = [];

  constructor(project: Project) {
    this.project = project;
  }

  async fetch(): Promise<void> {
    const { isRestart, isRollback } = this.project.deployStatus;
    if (isRestart) await refuseRestartOfOtherCode(this.project);
    else if (isRollback) await this.fetchPreviousCode();
    else await this.build(await this.pullAll());
  }

  /** Restores the image tags after a failure. Otherwise the next `docker compose up` would start the failed image. */
  async restoreTags(): Promise<void> {
    for (const command of this.restoreCommands) await this.project.docker.read(command).catch(() => undefined);
  }

  private async fetchPreviousCode(): Promise<void> {
    const { envFile, version } = this.project;
    const before = await readImagesInUse(this.project);
    const unpulled = await this.pullAll();
    // "COPY . ." puts `.env` into the image. When the running image was built, that file still had the previous
    // version. So write that version into it during this build too. Otherwise the same code would give a different
    // image, and `whyRollbackKeepsCode` would not notice that the code is unchanged.
    if (unpulled.length > 0) await envFile.whileVersion(version, () => this.build(unpulled));
    const refusal = await whyRollbackKeepsCode(this.project, before, unpulled.length > 0);
    if (refusal === undefined) return;
    // Remove the tags that the pulls have added. A repeat of the rollback would trust them as the machine's own images.
    for (const { name, tagged } of before) if (tagged === undefined) this.restoreCommands.push(["rmi", name]);
    throw new Error(refusal);
  }

  /** Pulls the images of the new version. Resolves to the Compose services whose images must be built instead. */
  private async pullAll(): Promise<string[]> {
    const { config, plan } = this.project;
    const byImage = new Map<string, string>();
    for (const composeService of plan.versioned) {
      const { build, image } = config.services[composeService]!;
      if (image !== "" && (build || !byImage.has(image))) byImage.set(image, composeService);
    }
    const pulls = [...byImage.values()].map(async (composeService) =>
      (await this.pull(composeService)) === "build" ? [composeService] : [],
    );
    // Wait for all pulls, even if one fails. An unfinished pull could change an image tag after `restoreTags`.
    await Promise.allSettled(pulls);
    return (await Promise.all(pulls)).flat();
  }

  private async build(composeServices: readonly string[]): Promise<void> {
    if (composeServices.length > 0) await this.project.compose.show("build", ...composeServices);
  }

  private async pull(composeService: string): Promise<"present" | "build"> {
    const { config, docker, deployStatus, script } = this.project;
    const { build, image } = config.services[composeService]!;
    const former = await docker.findImage(image);
    if (former) this.restoreCommands.push(["tag", former.id, image]);
    if (former && deployStatus.isRollback && (await this.keepsImageInRollback(composeService, former))) {
      script.say(`Going on with this machine's ${image}, because this is a rollback`);
      return "present";
    }
    const failure = await this.whyNotPulled(composeService);
    if (failure === undefined) return "present";
    const isLoginRefused = refusedLogin.test(failure);
    if (!former && !build)
      throw new Error(isLoginRefused ? `${failure}. Check the name. ${adviseLogin(image)}` : failure);
    if (deployStatus.isForced && isLoginRefused && (await this.expectsNewerImageInRegistry(composeService)))
      throw new Error(`${failure}. ${adviseLogin(image)}. To use this machine's image, set pull_policy: never`);
    return this.chooseBuildOrLocalImage(composeService, failure, former !== undefined);
  }

  /**
   * A rollback prefers the image that has run here, because its tag may have moved to the bad code in the registry. But
   * "docker compose build" gives today's code the tag of the version in `.env`. So if the machine's image may come from
   * a build, the rollback tries the registry first.
   */
  private async keepsImageInRollback(composeService: string, tagged: Image): Promise<boolean> {
    const { build, pull_policy = "missing" } = this.project.config.services[composeService]!;
    if (!hasVersionInTag(this.project, composeService) || !imageKeepingPolicies.includes(String(pull_policy)))
      return false;
    return !build || pull_policy === "never" || (await this.originOf(composeService, [tagged])) === "registry";
  }

  /** Chooses between a build and this machine's image. `failure` says why the image was not pulled. */
  private async chooseBuildOrLocalImage(
    composeService: string,
    failure: string,
    isPresent: boolean,
  ): Promise<"present" | "build"> {
    const { config, script, deployStatus } = this.project;
    const { build, image, pull_policy } = config.services[composeService]!;
    const hasSource = build && (!isAbsolute(build.context) || existsSync(resolve(build.context, build.dockerfile)));
    const isRegistryUnreachable =
      hasSource && unreachableRegistry.test(failure) && (await this.originOf(composeService)) !== "machine";
    if (!isPresent) {
      // If the deploy fails, the built image is renamed to the tag serf-failed, so that the next attempt builds again.
      this.restoreCommands.push(["tag", image, `${repositoryOf(image)}:serf-failed`], ["rmi", image]);
      // Report the build, because the operator may have mistyped the version, or may expect a deleted older image.
      if (failure !== notFromRegistry || deployStatus.isRollback)
        script.say(`Building ${image} from the project's present files, because this machine lacks it, and ${failure}`);
      return "build";
    }
    const canBuild = hasSource && !isRegistryUnreachable;
    // Do not rebuild an image whose tag names the version. In a rollback, today's code would get the old version's tag.
    const keepsImage =
      hasVersionInTag(this.project, composeService) && !deployStatus.isForced && pull_policy !== "build";
    if (canBuild && !keepsImage) {
      if (deployStatus.isRollback) script.say(`Building ${image} from the project's present files`);
      return "build";
    }
    const hint = canBuild ? ". To build it again, add -force" : "";
    script.say(`Going on with this machine's ${image}, because ${failure}${hint}`);
    return "present";
  }

  private async whyNotPulled(composeService: string): Promise<string | undefined> {
    const { compose, config, docker } = this.project;
    const { build, image, platform, pull_policy } = config.services[composeService]!;
    const hasComposeName = builtImagesOf(config.name, composeService).includes(image);
    if (build && (hasComposeName || pull_policy === "build" || pull_policy === "never")) return notFromRegistry;
    // Use `docker pull` for a Compose service with `build`, because `docker compose pull` hides its failure.
    const pull = build
      ? docker.read(["pull", "--quiet", ...(platform ? [`--platform=${platform}`] : []), image])
      : compose.read("pull", "--quiet", composeService);
    return pull.then(() => undefined, messageOf);
  }

  /**
   * Whether a deploy with -force expects the registry to have a newer image under the same tag. That is so if this
   * machine's image came from the registry. If its origin is unknown, it is so only if the tag names the running image.
   * Otherwise the operator has built or tagged a new image on this machine, and means that one.
   */
  private async expectsNewerImageInRegistry(composeService: string): Promise<boolean> {
    const origin = await this.originOf(composeService);
    if (origin !== "unknown") return origin === "registry";
    const [tagged, running] = await this.imagesOf(composeService);
    return tagged?.id === running?.id;
  }

  /**
   * Resolves to the origin of images of a Compose service, by default of the tagged image and the running image. The
   * result is "machine" if any of them was built or loaded here, and so has no digest from a registry.
   */
  private async originOf(
    composeService: string,
    given?: readonly Image[],
  ): Promise<"registry" | "machine" | "unknown"> {
    const repository = repositoryOf(this.project.config.services[composeService]!.image);
    const images = given ?? (await this.imagesOf(composeService));
    const digestsOf = (one: Image | undefined) =>
      one?.digests.filter((digest) => repositoryOf(digest) === repository) ?? [];
    // A name without a slash, such as "postgres", never needs a login. So it is treated like a local image.
    if (!repository.includes("/") || images.some((one) => digestsOf(one).length === 0)) return "machine";
    // The image store of containerd gives even a local image a digest, namely its ID. Such a digest shows no origin.
    return images.some((one) => digestsOf(one).includes(`${repository}@${one!.id}`)) ? "unknown" : "registry";
  }

  /** Resolves to the image that a Compose service's tag names now, and the image of the service's newest container. */
  private imagesOf(composeService: string) {
    const { config, containers, docker } = this.project;
    const { image } = config.services[composeService]!;
    const running = containers.findLast((one) => one.composeService === composeService)?.imageId ?? image;
    return Promise.all([docker.findImage(image), docker.findImage(running)]);
  }
}

function adviseLogin(image: string): string {
  const registry = /^([^/]*[.:][^/]*|localhost)\//.exec(image)?.[1] ?? "docker.io";
  return `Run "docker login ${registry}" as the agent's user`;
}
