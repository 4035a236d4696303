/**
 * What a deploy does with each service of a Compose file. These are called *parts* here, because a service of serf-ts
 * can consist of several. Pure.
 */

import { isDeepStrictEqual } from "node:util";
import * as v from "valibot";
import type { Container } from "./container.ts";

const optional = <S extends v.GenericSchema>(schema: S) => v.nullish(v.record(v.string(), schema), {});
const list = <S extends v.GenericSchema>(schema: S) => v.nullish(v.array(schema), []);
const text = v.nullish(v.string(), "");
const flag = v.nullish(v.boolean());
const named = optional(v.nullish(v.object({ name: v.nullish(v.string()) })));
const partSchema = v.looseObject({
  image: text,
  build: v.nullish(v.looseObject({ context: text, dockerfile: text })),
  environment: optional(v.nullish(v.string())),
  volumes: list(v.looseObject({ type: text, source: text, target: text })),
  volumes_from: list(v.string()),
  links: list(v.string()),
  labels: optional(v.string()),
  profiles: list(v.string()),
  scale: v.nullish(v.number()),
  deploy: v.nullish(v.looseObject({ replicas: v.nullish(v.number()) })),
  depends_on: optional(v.looseObject({ condition: text, required: flag, restart: flag })),
  container_name: v.nullish(v.string()),
  network_mode: v.nullish(v.string()),
  networks: optional(v.nullish(v.looseObject({}))),
  ports: list(v.looseObject({ target: v.number(), published: v.nullish(v.union([v.string(), v.number()])) })),
});
const configSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    name: v.string(),
    services: optional(partSchema),
    networks: named,
    volumes: named,
  }),
);

export type Config = v.InferOutput<typeof configSchema>;
export type Part = v.InferOutput<typeof partSchema>;
type Labels = Part["labels"];

/** What runs before the deploy. */
export interface Running {
  readonly containers: readonly Container[];
  /** By part: the labels that its container has from its image. */
  readonly imageLabels: ReadonlyMap<string, Labels>;
  /** All instances of the service on this member fail their checks. */
  readonly isDown: boolean;
}

export interface Plan {
  /** The parts that provide the deployed service, with their numbers of containers. */
  readonly own: ReadonlyMap<string, number>;
  /** The services that these provide. */
  readonly services: readonly string[];
  /** The parts that the own ones depend on, also through others. */
  readonly needed: readonly string[];
  /** The parts that must have completed before an old container stops. */
  readonly migrations: readonly string[];
  /** The followers that start early, because the own parts or the migrations need them, and they do not run or work. */
  readonly missing: readonly string[];
  /** The parts that start, or get the version, after the own ones. */
  readonly followers: readonly string[];
  /** The parts that run, and are left alone. */
  readonly untouched: readonly string[];
  /** The parts whose containers are instances of other services only. */
  readonly strangers: readonly string[];
  /** The dependencies that are built from the service's folder, but do not get the version. */
  readonly unbuilt: readonly string[];
  /** The containers of the service that run now. Their part can be gone from the file. */
  readonly old: readonly Container[];
  /** Whether the own parts are the same in every version. */
  readonly ignoresVersion: boolean;
  /** The parts that get the version, with the own ones and the migrations. */
  readonly versioned: readonly string[];
}

/** Reads the output of `docker compose config --format json`. */
export function readConfig(json: string): Config {
  const read = v.safeParse(configSchema, json);
  if (!read.success)
    throw new Error(`"docker compose config" prints what Compose 2.20 or later would not: ${read.issues[0].message}`);
  return read.output;
}

/** Gives the parts that are built, and have no `image`, theirs. `images` is the output of `config --images`. */
export function nameBuiltImages(config: Config, images: readonly string[]): void {
  for (const [name, part] of Object.entries(config.services)) {
    const names = builtImagesOf(config.name, name);
    if (part.build) part.image ||= names.find((image) => images.includes(image)) ?? names[0];
  }
}

/** Compose gives one of these names to an image that the file does not name: the second with COMPOSE_COMPATIBILITY. */
export function builtImagesOf(project: string, part: string): [string, string] {
  return [`${project}-${part}`, `${project}_${part}`];
}

/** `other` is the same file with another version. Throws if no part provides the service. */
export function planDeploy(service: string, config: Config, other: Config, running: Running): Plan {
  const { containers, imageLabels } = running;
  const parts = config.services;
  const names = Object.keys(parts);
  const provided = (name: string) => servicesOf({ ...imageLabels.get(name), ...parts[name]!.labels });
  const labelled = names.filter((name) => provided(name).includes(service));
  // The label can come from an image that is not here yet.
  const own = labelled.length > 0 ? labelled : names.filter((name) => name === service);
  if (own.length === 0)
    throw new Error(
      `the Compose file has no service with the label serf.service: ${service}:PORT/PATH. Add that label`,
    );
  const strangers = names.filter((name) => !own.includes(name) && provided(name).length > 0);
  const needed = findNeeded(config, own);
  const sharesContext = (name: string, { build }: Part) =>
    Boolean(build) && parts[name]!.build?.context === build!.context;
  const hasCodeOf = (name: string, ownPart: Part) => {
    const { build, image } = parts[name]!;
    if (!sharesContext(name, ownPart)) return image === ownPart.image;
    // A database can have a Dockerfile of its own in the same folder.
    return build!.dockerfile === ownPart.build!.dockerfile || !needed.includes(name);
  };
  const isVersioned = (name: string) =>
    own.some((one) => hasCodeOf(name, parts[one]!)) || !isDeepStrictEqual(parts[name], other.services[name]);
  const replaced = names.filter((name) => isVersioned(name) && !strangers.includes(name));
  const migrations = findMigrations(config, replaced).filter(
    (name) => needed.includes(name) || !findNeeded(config, [name]).some((one) => own.includes(one)),
  );
  const alive = containers.filter(({ isStopped }) => !isStopped);
  const runs = (name: string) => alive.some(({ part }) => part === name);
  const instances = alive.filter(({ labels }) => servicesOf(labels).includes(service));
  // A part that has lost the label must be replaced, because its container would stay an instance.
  const stays = (name: string) => !replaced.includes(name) && !instances.some(({ part }) => part === name);
  const rest = names.filter((name) => !own.includes(name) && !migrations.includes(name));
  const untouched = rest.filter((name) => runs(name) && stays(name));
  const isBroken = (name: string) => replaced.includes(name) && mayBeBroken(config, name, running);
  return {
    own: new Map(own.map((name) => [name, parts[name]!.deploy?.replicas ?? parts[name]!.scale ?? 1])),
    services: [...new Set(own.flatMap(provided))],
    needed,
    migrations,
    missing: findNeeded(config, [...own, ...migrations]).filter((name) => !runs(name) || isBroken(name)),
    followers: rest.filter((name) => !untouched.includes(name)),
    untouched,
    strangers,
    unbuilt: rest.filter(
      (name) => !isVersioned(name) && !strangers.includes(name) && own.some((one) => sharesContext(name, parts[one]!)),
    ),
    old: alive.filter((one) => own.includes(one.part) || (!names.includes(one.part) && instances.includes(one))),
    ignoresVersion: own.every((name) => isDeepStrictEqual(parts[name], other.services[name])),
    versioned: names.filter((name) => migrations.includes(name) || (isVersioned(name) && !untouched.includes(name))),
  };
}

/** Whether the present version of a dependency may keep the new containers from starting, or from passing their checks. */
function mayBeBroken({ services }: Config, name: string, { containers, isDown }: Running): boolean {
  // A part that nobody waits for can have the HEALTHCHECK of the web server's image, which it never passes.
  const mustBeHealthy = Object.values(services).some(
    ({ depends_on }) => depends_on[name]?.condition === "service_healthy",
  );
  const fails = ({ health, status }: Container) => status === "restarting" || (mustBeHealthy && health !== "healthy");
  return isDown || containers.some((one) => one.part === name && !one.isStopped && fails(one));
}

/** Returns the followers that start before the cutover if the service is down. It may need them without `depends_on`. */
export function findCompanions(config: Config, { followers, missing, old, versioned }: Plan): string[] {
  const needsVersion = (name: string) => [name, ...findNeeded(config, [name])].some((one) => versioned.includes(one));
  return old.length > 0 ? [] : followers.filter((name) => !missing.includes(name) && !needsVersion(name));
}

/** Returns why a second container of this part cannot run beside the first, with the remedy. */
export function whyOnlyOne({
  container_name,
  labels,
  mac_address,
  network_mode,
  networks,
  ports,
}: Part): string | undefined {
  const isWorker = /^[^:]+$/.test(labels["serf.service"] ?? "");
  const aliases = Object.keys(networks).map((name) => `${name}: { aliases: [${container_name}] }`);
  const keepName = aliases.length > 0 ? `, and keep the name with networks: { ${aliases.join(", ")} }` : "";
  if (container_name) return `has a container_name. Remove that${keepName}`;
  if (network_mode && !isWorker && !["bridge", "default", "none"].includes(network_mode))
    return `has the network_mode ${network_mode}, where two containers would need the same port. Remove that, and publish the port`;
  const fixed = ports.find(({ published }) => isFixedPort(published));
  if (fixed?.["host_ip"] && fixed["host_ip"] !== "0.0.0.0")
    return `has the fixed host port ${fixed.published}. Write ports: ["ADDRESS::${fixed.target}"] with the agent's private address, and let a balancer listen on port ${fixed.published} of ${fixed["host_ip"]}`;
  if (fixed)
    return `has the fixed host port ${fixed.published}. Write ports: ["${fixed.target}"], and let a balancer listen on ${fixed.published}`;
  if (mac_address || Object.values(networks).some((one) => one?.["mac_address"]))
    return "has a mac_address. Remove that";
  const hasAddress = Object.values(networks).some((one) => one?.["ipv4_address"] ?? one?.["ipv6_address"]);
  return hasAddress ? "has a fixed IP address. Remove that" : undefined;
}

export function isFixedPort(published: unknown): boolean {
  return /^[1-9]\d*$/.test(String(published));
}

export function servicesOf(labels: Labels): string[] {
  return Object.entries(labels).flatMap(([key, value]) =>
    /^serf\.service($|\.)/.test(key) && value !== "" ? value.split(":")[0]!.trim().toLowerCase() : [],
  );
}

/** Returns the other parts that these depend on, also through others. */
export function findNeeded({ services }: Config, parts: readonly string[]): string[] {
  const found = new Set(parts);
  for (const name of found)
    for (const dependency of Object.keys(services[name]?.depends_on ?? {})) found.add(dependency);
  return [...found].filter((name) => name in services && !parts.includes(name));
}

/** Returns the arguments by which `up` takes only these parts. They get variables from their providers, so those come too. */
export function only(config: Config, parts: readonly string[]): string[] {
  return ["--no-deps", ...parts, ...findNeeded(config, parts).filter((name) => config.services[name]!["provider"])];
}

function findMigrations(config: Config, parts: readonly string[]): string[] {
  const all = [...parts, ...findNeeded(config, parts)];
  return all.filter((name) =>
    all.some((one) => config.services[one]!.depends_on[name]?.condition === "service_completed_successfully"),
  );
}
