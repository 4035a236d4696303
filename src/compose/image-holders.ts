/** Protects images from `docker image prune --all`. Each image gets a *holder*: a container that never starts. */

import { messageOf } from "../base/errors.ts";
import type { Container } from "./container.ts";
import { type Image, isInContainerdStore } from "./docker.ts";
import type { Project } from "./project.ts";

const prefix = "serf-kept";

export class ImageHolders {
  private readonly project: Project;
  /** The Docker labels of this service's holders. Two agents can share Docker, so the project counts too. */
  private readonly labels: Readonly<Record<string, string>>;
  /** The start of each holder's name, after the prefix. */
  private readonly owner: string;
  /** By the ID of each image that has a holder: the name or ID from which that holder was created. */
  private readonly held: Map<string, string>;

  constructor(project: Project) {
    this.project = project;
    this.labels = { [prefix]: project.script.service, [`${prefix}.project`]: project.config.name };
    this.owner = `${project.config.name}-${project.script.service}`;
    const holders = project.allContainers.filter((one) => this.isHolder(one));
    this.held = new Map(holders.map(({ image, imageId }) => [imageId, image]));
  }

  isHolder({ labels }: Container): boolean {
    return Object.entries(this.labels).every(([key, value]) => labels[key] === value);
  }

  /** Whether `hold` has given an image this name. */
  isTag(name: string): boolean {
    return name.startsWith(`${prefix}:${this.owner}-`);
  }

  async hold(images: readonly Image[]): Promise<void> {
    const { docker, script } = this.project;
    for (const image of images) {
      if (this.held.has(image.id)) continue;
      // The image store of containerd can delete an image that loses its last name, even if a container has the image.
      // Docker's own store needs no second name. There, a prune could remove the image's real name in favour of it.
      const reference = isInContainerdStore(image) ? `${prefix}:${this.suffixOf(image.id)}` : image.id;
      // A container inherits its image's labels. Clear those that would make it an instance, or part of a project.
      const inherited = Object.keys(image.labels).filter((key) => /^(serf|com\.docker\.compose)\./.test(key));
      const entries = [...Object.entries(this.labels), ...inherited.map((key) => [key, ""])];
      const labels = entries.map(([key, value]) => `--label=${key}=${value}`);
      const flags = [`--name=${prefix}-${this.suffixOf(image.id)}`, "--network=none", "--entrypoint=/never-starts"];
      try {
        if (reference !== image.id) await docker.read(["tag", image.id, reference]);
        await docker.read(["create", ...flags, ...labels, reference]);
        this.held.set(image.id, reference);
      } catch (error) {
        script.say(`Warning: a prune can remove an image that a rollback needs, because ${messageOf(error)}.`);
      }
    }
  }

  /** Removes the holders of all other images. After a failure, the next deploy tries again. */
  async releaseExcept(imageIds: readonly string[]): Promise<void> {
    const { docker } = this.project;
    const released = [...this.held].filter(([id]) => !imageIds.includes(id));
    const names = released.map(([id]) => `${prefix}-${this.suffixOf(id)}`);
    const tags = released.flatMap(([, reference]) => (this.isTag(reference) ? reference : []));
    if (names.length > 0) await docker.read(["rm", "--volumes", ...names]).catch(() => undefined);
    if (tags.length > 0) await docker.read(["rmi", ...tags]).catch(() => undefined);
  }

  private suffixOf(imageId: string): string {
    return `${this.owner}-${imageId.replace("sha256:", "").slice(0, 12)}`;
  }
}
