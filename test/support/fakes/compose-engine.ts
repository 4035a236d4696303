/**
 * Docker and Compose for one project, in memory. It follows them only as far as the steps of a deploy need, and the tests
 * in `test/deploys` compare those steps with the real programs.
 */

import { readFileSync } from "node:fs";
import type { Engine, Environment } from "../../../src/compose/engine.ts";

interface Part {
  image?: string;
  labels?: object;
  ports?: { target: number; published: string }[];
  volumes?: { type: string; source?: string; target: string; read_only?: boolean }[];
  depends_on?: Record<string, { condition: string }>;
}

/** As `docker inspect` prints it, with the hash of its part. */
interface Inspected {
  Id: string;
  Name: string;
  Image: string;
  State: { Status: string; ExitCode: number; Health?: { Status: string } };
  Config: { Image: string; Labels: Record<string, string> };
  Mounts: object[];
  NetworkSettings: { Networks: object };
  hash?: string;
}

interface Image {
  Id: string;
  RepoDigests?: string[];
  Config?: { Labels?: object };
}

const label = (key: string) => `com.docker.compose.${key}`;

class Failure extends Error {}

export class FakeEngine {
  /** The services of the Compose file. "VERSION" in them stands for that variable. */
  parts: object = {};
  containers: Inspected[] = [];
  /** By name. The registry has all images that `absent` does not match. */
  readonly images = new Map<string, Image>();
  /** The containers that only protect an image. They are in neither `containers` nor `steps`. */
  holders: Inspected[] = [];
  /** By name: the image that a pull gives. Without an entry, each pull gives a new image. */
  readonly registry = new Map<string, Image>();
  absent = /absent/;
  /** By name: the labels that an image has once it is pulled. */
  readonly imageLabels = new Map<string, object>();
  /** What has changed, in its order. */
  readonly steps: string[] = [];
  /** Each call, with its variables. */
  readonly calls: { line: string; environment: Environment }[] = [];
  /** Answers for the calls that match, in place of the usual ones. */
  readonly answers: [RegExp, { code?: number; stdout?: string; stderr?: string }][] = [];
  /** By "PART IMAGE": the fields of `State` that a container has once it has started. */
  readonly fates = new Map<string, object>();
  /** The images that were pulled or built. Docker keeps an image that loses its name. */
  private fetched: Image[] = [];
  /** By digest: the images that were ever pulled. */
  private readonly digests = new Map<string, Image>();
  private count = 0;

  readonly run: Engine = async (args, { environment, onLine, signal }) => {
    const line = args.join(" ");
    this.calls.push({ line, environment });
    const [, answer] = this.answers.find(([pattern]) => pattern.test(line)) ?? [];
    if (answer && onLine) for (const one of answer.stderr?.split("\n") ?? []) onLine(one);
    if (answer) return { code: 0, stdout: "", stderr: "", ...answer };
    if (args[0] === "wait") await new Promise((_, reject) => signal!.addEventListener("abort", reject));
    if (args[0] === "image") return this.inspectImages(args.slice(2));
    try {
      return { code: 0, stdout: this.answer(args, environment) ?? "", stderr: "" };
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      return { code: 1, stdout: "", stderr: error.message };
    }
  };

  /** Does what the operator's `docker compose up -d` does. */
  start(version: string, folder: string): void {
    this.answer(["compose", "up", "--detach"], { VERSION: version });
    for (const { Config } of this.containers) Config.Labels[label("project.working_dir")] = folder;
    this.steps.length = 0;
  }

  /** Removes all images that no container has, as `docker image prune --all` does. */
  pruneImages(): void {
    for (const { Id } of this.allImages) if (!this.isUsed(Id)) this.deleteImage(Id);
  }

  /** The images of the machine, with or without a name. */
  get allImages(): Image[] {
    return [...new Set([...this.images.values(), ...this.fetched])];
  }

  find(name: string): Inspected {
    return this.containers.find(({ Name }) => Name === name)!;
  }

  /** "NAME IMAGE STATUS" for each container. */
  get state(): string[] {
    return this.containers.map(({ Config, Name, State }) => `${Name} ${Config.Image} ${State.Status}`).sort();
  }

  private answer([command, ...args]: readonly string[], environment: Environment): string | undefined {
    const words = args.filter((arg) => !arg.startsWith("-"));
    const isNamed = ({ Id, Name }: Inspected) => words.includes(Id) || words.includes(Name);
    const named = this.containers.filter(isNamed);
    if (command === "compose") return this.compose(args, environment);
    if (command === "ps") return this.list(args);
    if (command === "container") return JSON.stringify([...named, ...this.holders.filter(isNamed)]);
    if (command === "create") return this.createHolder(words[0]!, args);
    if (command === "rm" && this.holders.some(isNamed)) {
      this.holders = this.holders.filter((one) => !isNamed(one));
      return undefined;
    }
    if (command === "logs") return `log of ${words[0]}`;
    if (command === "exec") throw new Failure("executable file not found");
    if (command === "pull") return this.pull(words[0]!);
    if (command === "tag") this.images.set(words[1]!, this.imageOf(words[0]!));
    else if (command === "rmi") for (const word of words) this.removeImage(word);
    else if (command === "stop") for (const one of named) Object.assign(one.State, { Status: "exited", ExitCode: 143 });
    else if (command === "rm") this.containers = this.containers.filter((one) => !named.includes(one));
    else if (command !== "update") throw new Error(`the fake engine lacks "docker ${command}"`);
    this.steps.push([command, ...(named.length > 0 ? named.map(({ Name }) => Name) : words)].join(" "));
    return undefined;
  }

  private list(flags: readonly string[]): string {
    const filters = flags.flatMap((flag) => /^--filter=(\w+)=(.*)/.exec(flag)?.slice(1, 3).join(" ") ?? []);
    const project = filters.find((one) => one.includes("project="))?.split("=")[1];
    const isListed = ({ Config, State }: Inspected) =>
      (flags.includes("--all") || State.Status === "running") &&
      (project === undefined || Config.Labels[label("project")] === project);
    return [...this.containers, ...this.holders].flatMap((one) => (isListed(one) ? one.Id : [])).join("\n");
  }

  private findImage(name: string): Image | undefined {
    return this.images.get(name) ?? this.allImages.find(({ Id }) => Id === name);
  }

  private imageOf(name: string): Image {
    const image = this.findImage(name);
    if (image === undefined) throw new Failure(`Error: No such image: ${name}`);
    return image;
  }

  private namesOf(id: string): string[] {
    return [...this.images].flatMap(([name, { Id }]) => (Id === id ? name : []));
  }

  private inspectImages(names: readonly string[]) {
    const absent = names.filter((name) => !this.findImage(name));
    const tagsOf = ({ Id }: Image) => this.namesOf(Id).map((name) => (name.includes(":") ? name : `${name}:latest`));
    const found = names.flatMap((name) => this.findImage(name) ?? []);
    const stdout = JSON.stringify(found.map((image) => ({ ...image, RepoTags: tagsOf(image) })));
    return {
      code: Math.sign(absent.length),
      stdout,
      stderr: absent.map((name) => `No such image: ${name}\n`).join(""),
    };
  }

  private isUsed(id: string): boolean {
    return [...this.containers, ...this.holders].some((one) => one.Image === id);
  }

  /** As Docker does, it takes a name from an image in use, as long as that image has another name. */
  private removeImage(name: string): void {
    const { Id } = this.imageOf(name);
    if (this.images.has(name) && this.namesOf(Id).length > 1) this.images.delete(name);
    else if (this.isUsed(Id)) throw new Failure(`conflict: a container is using ${name}`);
    else this.deleteImage(Id);
  }

  private deleteImage(id: string): void {
    for (const name of this.namesOf(id)) this.images.delete(name);
    this.fetched = this.fetched.filter(({ Id }) => Id !== id);
  }

  private createHolder(image: string, flags: readonly string[]): undefined {
    const valuesOf = (flag: string) => flags.flatMap((one) => (one.startsWith(flag) ? one.slice(flag.length) : []));
    const given = Object.fromEntries(valuesOf("--label=").map((one) => one.split("=")));
    const Config = { Image: image, Labels: { ...this.imageOf(image).Config?.Labels, ...given } };
    const holder = this.create("", { image }, valuesOf("--name=")[0]!);
    this.holders.push({ ...holder, Config, NetworkSettings: { Networks: {} } });
  }

  private newImage(): Image {
    const image = { Id: `sha256:${++this.count}` };
    this.fetched.push(image);
    return image;
  }

  private pull(name: string): undefined {
    if (this.absent.test(name)) throw new Failure(`manifest for ${name} not found`);
    const image = this.digests.get(name) ?? this.registry.get(name) ?? this.newImage();
    const digest = `${name.split(/[:@]/)[0]}@${image.Id}-digest`;
    image.Config ??= { Labels: this.imageLabels.get(name) };
    image.RepoDigests = [digest];
    this.digests.set(digest, image);
    this.fetched.push(image);
    if (!name.includes("@")) this.images.set(name, image);
    this.steps.push(`pull ${name}`);
  }

  private compose(args: readonly string[], environment: Environment): string | undefined {
    const [command, ...names] = args.filter((arg) => !arg.startsWith("-"));
    const { COMPOSE_COMPATIBILITY, COMPOSE_FILE, COMPOSE_PROGRESS, VERSION = "of-env-file" } = environment;
    const parts = JSON.parse(JSON.stringify(this.parts).replaceAll("VERSION", VERSION));
    const separator = COMPOSE_COMPATIBILITY ? "_" : "-";
    const imageOf = (part: string) => parts[part].image ?? `shop${separator}${part}`;
    if (args.includes("--images")) return Object.keys(parts).map(imageOf).join("\n");
    if (command === "config") return JSON.stringify({ name: "shop", services: parts });
    if (command === "pull") return this.pull(imageOf(names[0]!));
    if (args.includes("--dry-run")) return COMPOSE_PROGRESS === "plain" ? " Container shop-shop-1 Running" : "";
    if (command === "build") for (const part of names) this.images.set(imageOf(part), this.newImage());
    if (command !== "up") return void this.steps.push(`${command} ${names.join(" ")}`);
    const override = COMPOSE_FILE ? JSON.parse(readFileSync(COMPOSE_FILE.split(",").at(-1)!, "utf8")).services : {};
    for (const part of Object.keys(override)) Object.assign(parts[part], override[part]);
    const done = new Set<string>();
    const up = (part: string): void => {
      if (done.has(part)) return;
      done.add(part);
      const dependencies = args.includes("--no-deps") ? [] : Object.entries((parts[part] as Part).depends_on ?? {});
      for (const [dependency] of dependencies) up(dependency);
      this.converge(part, { ...parts[part], image: imageOf(part) }, args);
      if (args.includes("--no-start")) return;
      for (const [dependency, { condition }] of dependencies) this.await(dependency, condition);
      for (const one of this.of(part)) this.startContainer(one, part);
    };
    for (const part of names.length > 0 ? names : Object.keys(parts)) up(part);
    return undefined;
  }

  private of(part: string) {
    return this.containers.filter(({ Config }) => Config.Labels[label("service")] === part);
  }

  private converge(part: string, declared: Part & { image: string }, flags: readonly string[]): void {
    if (!this.images.has(declared.image)) this.images.set(declared.image, this.newImage());
    const hash = JSON.stringify([declared, this.imageOf(declared.image).Id]);
    for (const old of flags.includes("--no-recreate") ? [] : this.of(part)) {
      if (old.hash === hash && !flags.includes("--force-recreate")) continue;
      this.containers.splice(this.containers.indexOf(old), 1);
      this.containers.push({ ...this.create(part, declared, old.Name), Mounts: old.Mounts, hash });
      this.steps.push(`replace ${old.Name}`);
    }
    const scale = Number(flags.find((flag) => flag.startsWith(`--scale=${part}=`))?.split("=")[2] ?? 1);
    while (this.of(part).length < scale) {
      const name = `shop-${part}-${Math.max(0, ...this.of(part).map(({ Name }) => Number(Name.split("-").at(-1)))) + 1}`;
      this.containers.push({ ...this.create(part, declared, name), hash });
      this.steps.push(`create ${name}`);
    }
  }

  private create(part: string, { image, labels, ports = [], volumes = [] }: Part & { image: string }, name: string) {
    const id = String(++this.count).padStart(64, "0");
    const ofCompose = { project: "shop", service: part, oneoff: "False", "project.config_files": "compose.yaml" };
    const Labels = {
      ...labels,
      ...Object.fromEntries(Object.entries(ofCompose).map(([key, value]) => [label(key), value])),
    };
    return {
      Id: id,
      Name: name,
      Created: new Date(this.count).toISOString(),
      Image: this.imageOf(image).Id,
      State: { Status: "created", ExitCode: 0 },
      Config: { Image: image, Labels },
      HostConfig: {
        PortBindings: Object.fromEntries(ports.map((one) => [`${one.target}/tcp`, [{ HostPort: one.published }]])),
      },
      Mounts: volumes.map(({ read_only, source = id, target, type }) => ({
        Type: type,
        [type === "bind" ? "Source" : "Name"]: source,
        Destination: target,
        RW: !read_only,
      })),
      NetworkSettings: { Networks: { shop_default: { IPAddress: `172.18.0.${this.count}`, Aliases: [part] } } },
    };
  }

  private await(part: string, condition: string): void {
    const { ExitCode, Health, Status } = this.of(part)[0]!.State;
    if (condition === "service_completed_successfully" && (Status !== "exited" || ExitCode !== 0))
      throw new Failure(`service "${part}" didn't complete successfully`);
    if (condition === "service_healthy" && Health?.Status !== "healthy")
      throw new Failure("dependency failed to start");
  }

  private startContainer(one: Inspected, part: string): void {
    if (!["created", "exited"].includes(one.State.Status)) return;
    one.State = { Status: "running", ExitCode: 0, ...this.fates.get(`${part} ${one.Config.Image}`) };
    this.steps.push(`start ${one.Name}`);
  }
}
