/**
 * A Compose file, as `docker compose config` prints it. Pure.
 *
 * In this folder, a *Compose service* is an entry under `services` in that file, such as "web" or "db". A plain
 * *service* is a service of serf-ts, which one or more Compose services provide.
 */

import * as v from "valibot";

const optionalRecord = <S extends v.GenericSchema>(schema: S) => v.nullish(v.record(v.string(), schema), {});
const optionalList = <S extends v.GenericSchema>(schema: S) => v.nullish(v.array(schema), []);
const text = v.nullish(v.string(), "");
const flag = v.nullish(v.boolean());
const namedResources = optionalRecord(
  v.nullish(v.object({ name: v.nullish(v.string()), external: v.optional(v.unknown()) })),
);
const composeServiceSchema = v.looseObject({
  image: text,
  build: v.nullish(v.looseObject({ context: text, dockerfile: text })),
  environment: optionalRecord(v.nullish(v.string())),
  volumes: optionalList(v.looseObject({ type: text, source: text, target: text })),
  volumes_from: optionalList(v.string()),
  links: optionalList(v.string()),
  labels: optionalRecord(v.string()),
  profiles: optionalList(v.string()),
  scale: v.nullish(v.number()),
  deploy: v.nullish(v.looseObject({ replicas: v.nullish(v.number()) })),
  depends_on: optionalRecord(v.looseObject({ condition: text, required: flag, restart: flag })),
  container_name: v.nullish(v.string()),
  network_mode: v.nullish(v.string()),
  networks: optionalRecord(v.nullish(v.looseObject({}))),
  ports: optionalList(v.looseObject({ target: v.number(), published: v.nullish(v.union([v.string(), v.number()])) })),
});
const configSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    name: v.string(),
    services: optionalRecord(composeServiceSchema),
    networks: namedResources,
    volumes: namedResources,
    configs: v.optional(v.unknown()),
    secrets: v.optional(v.unknown()),
  }),
);

export type Config = v.InferOutput<typeof configSchema>;
export type ComposeService = v.InferOutput<typeof composeServiceSchema>;
export type Labels = ComposeService["labels"];

/** Reads the output of `docker compose config --format json`. */
export function readConfig(json: string): Config {
  const read = v.safeParse(configSchema, json);
  if (!read.success)
    throw new Error(`"docker compose config" prints what Compose 2.20 or later would not: ${read.issues[0].message}`);
  return read.output;
}

/**
 * Fills in `image` for each Compose service that has `build` but no `image`, with the name that Compose has chosen.
 * `images` is the output of `docker compose config --images`.
 */
export function nameBuiltImages(config: Config, images: readonly string[]): void {
  for (const [name, composeService] of Object.entries(config.services)) {
    const names = builtImagesOf(config.name, name);
    if (composeService.build) composeService.image ||= names.find((image) => images.includes(image)) ?? names[0];
  }
}

/**
 * Returns the two names that Compose can give to a built image that the file does not name. It uses the second name if
 * COMPOSE_COMPATIBILITY is set.
 */
export function builtImagesOf(project: string, composeService: string): [string, string] {
  return [`${project}-${composeService}`, `${project}_${composeService}`];
}

/** Returns the number of containers that the Compose file asks for. */
export function scaleOf({ deploy, scale }: ComposeService): number {
  return deploy?.replicas ?? scale ?? 1;
}

/** Whether `docker compose up` pulls or builds the image even if the machine has it. */
export function isFetchedAtEachStart({ pull_policy = "missing" }: ComposeService): boolean {
  return !["missing", "if_not_present", "never"].includes(String(pull_policy));
}

export function isFixedPort(published: unknown): boolean {
  return /^[1-9]\d*$/.test(String(published));
}

export function serviceNamesInLabels(labels: Labels): string[] {
  return servicesInLabels(labels).map(({ name }) => name);
}

/** Returns the services that Docker labels declare, each with its port in the container, or 0. */
export function servicesInLabels(labels: Labels): { name: string; port: number }[] {
  return Object.entries(labels)
    .filter(([key, value]) => /^serf\.service($|\.)/.test(key) && value !== "")
    .map(([, value]) => value.split(":"))
    .map(([name, rest = "0"]) => ({ name: name!.trim().toLowerCase(), port: Number.parseInt(rest, 10) }));
}

/** Returns the other Compose services that `composeServices` depend on, directly or indirectly. */
export function findDependencies({ services }: Config, composeServices: readonly string[]): string[] {
  const found = new Set(composeServices);
  for (const name of found)
    for (const dependency of Object.keys(services[name]?.depends_on ?? {})) found.add(dependency);
  return [...found].filter((name) => name in services && !composeServices.includes(name));
}

/**
 * Returns the arguments that limit `docker compose up` to `composeServices`, without their dependencies. Dependencies
 * with the key `provider` are included, because their dependents get variables from them.
 */
export function limitUpTo(config: Config, composeServices: readonly string[]): string[] {
  return [
    "--no-deps",
    ...composeServices,
    ...findDependencies(config, composeServices).filter((name) => config.services[name]!["provider"]),
  ];
}

/** Whether the name of a Compose service's image changes with the variable VERSION. */
export function hasVersionInTag(
  { config, otherVersionConfig }: { config: Config; otherVersionConfig: Config },
  composeService: string,
): boolean {
  return config.services[composeService]!.image !== otherVersionConfig.services[composeService]?.image;
}
