/** Records which images each version has run, keeps those of the last versions, and removes older ones. */

import { hasVersionInTag } from "./config.ts";
import { type Container, repositoryOf } from "./container.ts";
import { type Image, isInContainerdStore, withTag } from "./docker.ts";
import { ImageHolders } from "./image-holders.ts";
import {
  type ImageRecord,
  type RecordedImage,
  readImagesOfOthers,
  readRecord,
  recordPathOf,
  saveRecord,
} from "./image-record.ts";
import type { Project } from "./project.ts";

const versionsMax = 3;

export class KeptImages {
  /** The names that the Compose file gives the images of this version. */
  readonly names: readonly string[];
  /** The images that the machine had before the deploy, by name and by ID. Only those of the service are listed. */
  present: ReadonlyMap<string, Image> = new Map();
  private readonly project: Project;
  private readonly path: string;
  private readonly holders: ImageHolders;
  private state: ImageRecord = { kept: [], retired: [] };

  /** Reads the record. Without a record, the images that run now become those of the previous version. */
  static async open(project: Project): Promise<KeptImages> {
    const { deployStatus, docker, script } = project;
    const images = new KeptImages(project);
    const saved = readRecord(images.path, (problem) =>
      script.say(`Warning: the images of earlier versions are not known, because ${problem}.`),
    );
    images.state = saved ?? images.state;
    images.present = await docker.findImages([
      ...images.names,
      ...[...images.all, ...images.state.retired].map(({ id }) => id),
      ...versionedContainersOf(project).flatMap(({ image, imageId }) => (saved ? imageId : [image, imageId])),
    ]);
    if (saved === undefined && !deployStatus.isRollback) images.adoptRunning();
    // "docker system prune" removes the holders. Create them again, before a pull or a build takes an image's name.
    await images.holders.hold(images.all.flatMap(({ id }) => images.present.get(id) ?? []));
    return images;
  }

  private constructor(project: Project) {
    const { config, plan } = project;
    this.project = project;
    this.path = recordPathOf(project);
    this.holders = new ImageHolders(project);
    const composeServices = [...plan.own.keys(), ...plan.versioned];
    this.names = [...new Set(composeServices.map((one) => config.services[one]!.image))].filter(Boolean);
  }

  /** The images of the version that was started last. */
  get latest(): readonly RecordedImage[] {
    return this.state.kept[0]?.images ?? [];
  }

  imagesOf(version: string): readonly RecordedImage[] | undefined {
    return this.state.kept.find((one) => one.version === version)?.images;
  }

  has(imageId: string): boolean {
    return this.all.some(({ id }) => id === imageId);
  }

  /** Whether a registry is known to have had this image under the repository of `name`. */
  isPulled(name: string, image: Image): boolean {
    const wasPulled = [...this.all, ...this.state.retired].some(
      (one) => one.isPulled && one.id === image.id && repositoryOf(one.name) === repositoryOf(name),
    );
    return wasPulled || (digestOf(name, image) !== undefined && !isInContainerdStore(image));
  }

  describe(name: string, image: Image, wasPulledNow = false): RecordedImage {
    return { name, id: image.id, digest: digestOf(name, image), isPulled: wasPulledNow || this.isPulled(name, image) };
  }

  /** Records the images of the deployed version, which are in `fetched`. `pulled` has the names that the deploy has pulled. */
  async record(fetched: ReadonlyMap<string, Image>, pulled: ReadonlySet<string>): Promise<void> {
    const { deployStatus, script, version } = this.project;
    const { formerVersion, isRestart, isRollback } = deployStatus;
    const before = [...this.all, ...this.state.retired];
    const started = [...fetched].filter(([name]) => this.names.includes(name));
    const described = started.map(([name, image]) => this.describe(name, image, pulled.has(name)));
    const images = isRestart || isRollback ? [...this.imagesOf(version)!] : described;
    const earlier = this.state.kept.filter((one) => one.version !== version || !hasSameImages(one.images, images));
    // The previous version comes second. It must outlast any number of deploys that fail after their cutover, or that
    // give this version new images. The version's earlier images are kept too, because its name may be "latest".
    const others = earlier.filter((one) => one.version !== version);
    const previous = others.find((one) => one.version === formerVersion) ?? others[0];
    earlier.sort((a, b) => Number(b === previous) - Number(a === previous));
    this.state.kept = [{ version, images }, ...earlier].slice(0, versionsMax);
    this.state.retired = before.filter((one) => one.isPulled && !this.all.some((kept) => isSame(kept, one)));
    const problem = saveRecord(this.path, this.state);
    await this.holders.hold(started.map(([, image]) => image));
    if (problem === undefined) return;
    // A rollback must work on a full disk. It has changed only the order of the versions.
    if (isRestart || isRollback) return script.say(`Warning: the record of the images was not saved: ${problem}.`);
    throw new Error(
      `cannot record the images for a rollback: ${problem}. ${script.service} already has the new version. Repair that, and deploy again`,
    );
  }

  /** Removes the images of older versions that a registry can give back, and that nothing else uses. */
  async removeRetired(): Promise<void> {
    const { allContainers, docker } = this.project;
    const keptIds = this.all.map(({ id }) => id);
    await this.holders.releaseExcept(keptIds);
    if (this.state.retired.length === 0) return;
    const replaced = versionedContainersOf(this.project);
    const users = allContainers.filter((one) => !replaced.includes(one) && !this.holders.isHolder(one));
    const usedIds = [
      ...keptIds,
      ...users.map(({ imageId }) => imageId),
      ...readImagesOfOthers(this.path).map(({ id }) => id),
    ];
    const { retired } = this.state;
    const unused = new Set(retired.flatMap(({ id }) => (usedIds.includes(id) ? [] : (this.present.get(id) ?? []))));
    const references = [...unused].flatMap((image) => {
      // The names of this version have moved on to its images. A name that the operator has added keeps the image.
      const tags = image.tags.filter((tag) => !this.names.map(withTag).includes(tag) && !this.holders.isTag(tag));
      const isRecorded = (tag: string) => retired.some(({ id, name }) => id === image.id && withTag(name) === tag);
      return tags.length === 0 ? image.id : tags.filter(isRecorded);
    });
    // Docker refuses if a container has started to use the image meanwhile. A leftover image does not fail a deploy.
    if (references.length > 0) await docker.read(["rmi", ...references]).catch(() => undefined);
    saveRecord(this.path, { ...this.state, retired: retired.filter(({ id }) => usedIds.includes(id)) });
  }

  private get all(): RecordedImage[] {
    return this.state.kept.flatMap(({ images }) => images);
  }

  /** Records the images of the containers that were started before this machine had a record. */
  private adoptRunning(): void {
    const { config, deployStatus, envFile, plan } = this.project;
    const { formerVersion, isRestart } = deployStatus;
    const containers = versionedContainersOf(this.project);
    const images = new Map<string, RecordedImage>();
    const adopt = (name: string, image: Image | undefined) =>
      image && !images.has(name) && images.set(name, this.describe(name, image));
    // A failed deploy can leave its container, but restores the tag. So a name without the version must still match.
    for (const { composeService, image, imageId } of containers.toSorted((a, b) => +a.isStopped - +b.isStopped))
      if (hasVersionInTag(this.project, composeService) || this.present.get(image)?.id === imageId)
        adopt(image, this.present.get(imageId));
    // A restart also runs the jobs, whose containers may have been pruned.
    for (const composeService of isRestart ? plan.versioned : []) {
      const { image } = config.services[composeService]!;
      const isRunning = containers.some((one) => one.composeService === composeService && !one.isStopped);
      if (!isRunning && !plan.own.has(composeService)) adopt(image, this.present.get(image));
    }
    if (images.size > 0 && formerVersion !== "" && (envFile.version ?? formerVersion) === formerVersion)
      this.state.kept = [{ version: formerVersion, images: [...images.values()] }];
    // Save even an empty record. If this deploy fails, the next one must not adopt the containers that it has left.
    const problem = isRestart ? undefined : saveRecord(this.path, this.state);
    if (problem) throw new Error(`cannot record the images for a rollback: ${problem}`);
  }
}

/** Returns the containers from before the deploy whose Compose services get the version. */
export function versionedContainersOf({ containers, plan }: Project): Container[] {
  return containers.filter(({ composeService }) => plan.versioned.includes(composeService));
}

function digestOf(name: string, { digests }: Image): string | undefined {
  return name.includes("@") ? name : digests.find((digest) => repositoryOf(digest) === repositoryOf(name));
}

function hasSameImages(some: readonly RecordedImage[], others: readonly RecordedImage[]): boolean {
  return some.every((one) => others.some((other) => isSame(one, other)));
}

function isSame(a: RecordedImage, b: RecordedImage): boolean {
  return a.id === b.id && a.name === b.name;
}
