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

const label = (key: string) => `com.docker.compose.${key}`;

class Failure extends Error {}

export class FakeEngine {
  /** The services of the Compose file. "VERSION" in them stands for that variable. */
  parts: object = {};
  containers: Inspected[] = [];
  /** By name. The registry has all images that `absent` does not match. */
  readonly images = new Map<string, { Id: string; RepoDigests?: string[]; RootFS?: { Layers: string[] } }>();
  absent = /absent/;
  /** By name: the labels that an image has once it is pulled. */
  readonly imageLabels = new Map<string, object>();
  /** If set, each image that is pulled or built has this as its only layer. Otherwise all images differ. */
  code: string | undefined;
  /** What has changed, in its order. */
  readonly steps: string[] = [];
  /** Each call, with its variables. */
  readonly calls: { line: string; environment: Environment }[] = [];
  /** Answers for the calls that match, in place of the usual ones. */
  readonly answers: [RegExp, { code?: number; stdout?: string; stderr?: string }][] = [];
  /** By "PART IMAGE": the fields of `State` that a container has once it has started. */
  readonly fates = new Map<string, object>();
  /** The images that were pulled or built. Docker keeps an image that loses its name. */
  private readonly fetched: { Id: string }[] = [];
  private count = 0;

  readonly run: Engine = async (args, { environment, onLine, signal }) => {
    const line = args.join(" ");
    this.calls.push({ line, environment });
    const [, answer] = this.answers.find(([pattern]) => pattern.test(line)) ?? [];
    if (answer && onLine) for (const one of answer.stderr?.split("\n") ?? []) onLine(one);
    if (answer) return { code: 0, stdout: "", stderr: "", ...answer };
    if (args[0] === "wait") await new Promise((_, reject) => signal!.addEventListener("abort", reject));
    try {
      return { code: 0, stdout: this.answer(args, environment) ?? "", stderr: "" };
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      return { code: 1, stdout: args[1] === "inspect" ? "[]" : "", stderr: error.message };
    }
  };

  /** Does what the operator's `docker compose up -d` does. */
  start(version: string, folder: string): void {
    this.answer(["compose", "up", "--detach"], { VERSION: version });
    for (const { Config } of this.containers) Config.Labels[label("project.working_dir")] = folder;
    this.steps.length = 0;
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
    const named = this.containers.filter(({ Id, Name }) => words.includes(Id) || words.includes(Name));
    if (command === "compose") return this.compose(args, environment);
    if (command === "ps") return this.list(args);
    if (command === "container") return JSON.stringify(named);
    if (command === "image") return JSON.stringify([this.imageOf(words[1]!)]);
    if (command === "logs") return `log of ${words[0]}`;
    if (command === "exec") throw new Failure("executable file not found");
    if (command === "pull") return this.pull(words[0]!);
    if (command === "tag") this.images.set(words[1]!, this.imageOf(words[0]!));
    else if (command === "rmi") this.images.delete(words[0]!);
    else if (command === "stop") for (const one of named) Object.assign(one.State, { Status: "exited", ExitCode: 143 });
    else if (command === "rm") this.containers = this.containers.filter((one) => !named.includes(one));
    else if (command !== "update") throw new Error(`the fake engine lacks "docker ${command}"`);
    this.steps.push([command, ...(named.length > 0 ? named.map(({ Name }) => Name) : words)].join(" "));
    return undefined;
  }

  private list(flags: readonly string[]): string {
    const filters = flags.flatMap((flag) => /^--filter=(\w+)=(.*)/.exec(flag)?.slice(1, 3).join(" ") ?? []);
    const networks = filters.filter((one) => one.startsWith("network ")).map((one) => one.slice(8));
    const project = filters.find((one) => one.includes("project="))?.split("=")[1];
    const isListed = ({ Config, NetworkSettings, State }: Inspected) =>
      (flags.includes("--all") || State.Status === "running") &&
      (project === undefined || Config.Labels[label("project")] === project) &&
      (networks.length === 0 || networks.some((name) => name in NetworkSettings.Networks));
    return this.containers.flatMap((one) => (isListed(one) ? one.Id : [])).join("\n");
  }

  private imageOf(name: string) {
    const image = this.images.get(name) ?? [...this.images.values(), ...this.fetched].find(({ Id }) => Id === name);
    if (image === undefined) throw new Failure(`Error: No such image: ${name}`);
    return image;
  }

  private newImage() {
    const image = { Id: `sha256:${++this.count}`, ...(this.code && { RootFS: { Layers: [this.code] } }) };
    this.fetched.push(image);
    return image;
  }

  private pull(name: string): undefined {
    if (this.absent.test(name)) throw new Failure(`manifest for ${name} not found`);
    const Config = { Labels: this.imageLabels.get(name) };
    this.images.set(
      name,
      Object.assign(this.newImage(), { Config, RepoDigests: [`${name.split(":")[0]}@sha256:digest`] }),
    );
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
    const ofCompose = { project: "shop", service: part, "project.config_files": "compose.yaml" };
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
