/** Pulls or builds the images of a version. */

import { existsSync } from "node:fs";
import { isAbsolute, resolve } from "node:path";
import { messageOf } from "../../base/errors.ts";
import { repositoryOf } from "./container.ts";
import { builtImageOf } from "./plan.ts";
import type { Project } from "./project.ts";

const refusedLogin =
  /unauthorized|authentication required|authorization failed|no basic auth|access denied|denied:|403 Forbidden/i;
const unreachable = /dial tcp|timeout|deadline exceeded/i;

export class Images {
  private readonly project: Project;
  /** The commands that give each tag its former meaning. */
  private readonly undoing: string[][] = [];

  constructor(project: Project) {
    this.project = project;
  }

  async fetch(): Promise<void> {
    const { config, docker, plan } = this.project;
    const byImage = new Map<string, string>();
    for (const part of plan.versioned) {
      const { build, image } = config.services[part]!;
      if (image !== "" && (build || !byImage.has(image))) byImage.set(image, part);
    }
    const pulls = [...byImage.values()].map(async (part) => ((await this.pull(part)) === "build" ? [part] : []));
    // A pull that outlasts the failure of another would move its tag after `restoreTags`.
    await Promise.allSettled(pulls);
    const built = (await Promise.all(pulls)).flat();
    if (built.length > 0) await docker.show("compose", "build", ...built);
  }

  /** With a tag that has moved, the next `docker compose up` would start the image that has just failed. */
  async restoreTags(): Promise<void> {
    for (const command of this.undoing) await this.project.docker.read(command).catch(() => undefined);
  }

  private async pull(part: string): Promise<"present" | "build"> {
    const { config, docker, other, script, deployStatus } = this.project;
    const { build, image, pull_policy } = config.services[part]!;
    const former = await docker.findImage(image);
    if (former) this.undoing.push(["tag", former.id, image]);
    const failure = await this.whyNotPulled(part);
    if (failure === undefined) return "present";
    if (!former && !build)
      throw new Error(refusedLogin.test(failure) ? `${failure}. Check the name. ${logIn(image)}` : failure);
    if (deployStatus.isForced && refusedLogin.test(failure) && (await this.runsFromRegistry(part)))
      throw new Error(`${failure}. ${logIn(image)}. To use this machine's image, set pull_policy: never`);
    // A build would give today's code the tag of the version that the operator goes back to.
    const isBuilt = image !== other.services[part]?.image && !deployStatus.isForced && pull_policy !== "build";
    const hasSource = build && (!isAbsolute(build.context) || existsSync(resolve(build.context, build.dockerfile)));
    const isOnlyAway = hasSource && unreachable.test(failure) && (await this.runsFromRegistry(part));
    // A build that fails its deploy gets another tag, so that the repeat builds again.
    if (!former) this.undoing.push(["tag", image, `${repositoryOf(image)}:serf-failed`], ["rmi", image]);
    if (!former || (hasSource && !isBuilt && !isOnlyAway)) return "build";
    script.say(
      `Going on with this machine's ${image}, because ${failure}${hasSource && !isOnlyAway ? ". To build it again, add -force" : ""}`,
    );
    return "present";
  }

  private async whyNotPulled(part: string): Promise<string | undefined> {
    const { config, docker } = this.project;
    const { build, image, platform, pull_policy } = config.services[part]!;
    if (build && (image === builtImageOf(config.name, part) || pull_policy === "build" || pull_policy === "never"))
      return "it is not from a registry";
    // Compose hides the failure for an image that it could build.
    const command = build
      ? ["pull", "--quiet", ...(platform ? [`--platform=${platform}`] : []), image]
      : ["compose", "pull", "--quiet", part];
    return docker.read(command).then(() => undefined, messageOf);
  }

  /** An image that was built or loaded on this machine has no registry. */
  private async runsFromRegistry(part: string): Promise<boolean> {
    const { config, containers, docker } = this.project;
    const { image } = config.services[part]!;
    const running = containers.findLast((one) => one.part === part)?.imageId ?? image;
    const found = await Promise.all([docker.findImage(image), docker.findImage(running)]);
    // With containerd's store, local images have digests too. But a name without a slash never needs a login.
    const repository = repositoryOf(image);
    return repository.includes("/") && found.every((one) => one?.digests.map(repositoryOf).includes(repository));
  }
}

function logIn(image: string): string {
  const registry = /^([^/]*[.:][^/]*|localhost)\//.exec(image)?.[1] ?? "docker.io";
  return `Run "docker login ${registry}" as the agent's user`;
}
