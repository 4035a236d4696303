/**
 * What a deploy does with each service of a Compose file. These are called *parts* here, because a service of serf-ts
 * can consist of several. Pure.
 */

import { isDeepStrictEqual } from "node:util";
import * as v from "valibot";
import type { Container } from "./docker.ts";

const optional = <S extends v.GenericSchema>(schema: S) => v.nullish(v.record(v.string(), schema), {});
const partSchema = v.looseObject({
  image: v.nullish(v.string(), ""),
  labels: optional(v.string()),
  scale: v.nullish(v.number()),
  deploy: v.nullish(v.looseObject({ replicas: v.nullish(v.number()) })),
  depends_on: optional(v.looseObject({ condition: v.nullish(v.string()) })),
  container_name: v.nullish(v.string()),
  network_mode: v.nullish(v.string()),
  networks: optional(v.nullish(v.looseObject({}))),
  ports: v.nullish(
    v.array(v.looseObject({ target: v.number(), published: v.nullish(v.union([v.string(), v.number()])) })),
    [],
  ),
});
const configSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    name: v.string(),
    services: optional(partSchema),
    networks: optional(v.nullish(v.object({ name: v.nullish(v.string()) }))),
  }),
);

export type Config = v.InferOutput<typeof configSchema>;
type Part = v.InferOutput<typeof partSchema>;

export interface Plan {
  /** The parts that provide the deployed service, with their numbers of containers. */
  readonly own: ReadonlyMap<string, number>;
  /** The services that these provide. */
  readonly services: readonly string[];
  /** The parts that must have completed before the own ones start. */
  readonly migrations: readonly string[];
  /** The parts that start, or get the version, after the own ones. */
  readonly followers: readonly string[];
  /** The parts that run, and are left alone. */
  readonly untouched: readonly string[];
  /** The parts whose containers are instances of other services only. */
  readonly strangers: readonly string[];
  /** The containers of the service that run now. Their part can be gone from the file. */
  readonly old: readonly Container[];
  /** Whether the own parts are the same in every version. */
  readonly ignoresVersion: boolean;
  /** One part for each image that the version decides. */
  readonly pulled: readonly string[];
}

/** Reads the output of `docker compose config --format json`. */
export function readConfig(json: string): Config {
  const read = v.safeParse(configSchema, json);
  if (read.success) return read.output;
  throw new Error(`"docker compose config" prints what Compose 2.20 or later would not: ${read.issues[0].message}`);
}

/** `other` is the same file with another version. Throws if no part provides the service. */
export function planDeploy(service: string, config: Config, other: Config, containers: readonly Container[]): Plan {
  const parts = config.services;
  const names = Object.keys(parts);
  const provided = (name: string) =>
    servicesOf(
      parts[name]!,
      containers.find(({ part }) => part === name),
    );
  const labelled = names.filter((name) => provided(name).includes(service));
  // The label can come from an image that is not here yet.
  const own = labelled.length > 0 ? labelled : names.filter((name) => name === service);
  if (own.length === 0)
    throw new Error(
      `the Compose file has no service with the label serf.service: ${service}:PORT/PATH. Add that label`,
    );
  const strangers = names.filter((name) => !own.includes(name) && provided(name).length > 0);
  const migrations = findMigrations(parts, own);
  const hasOwnImage = ({ image }: Part) => image !== "" && own.some((name) => parts[name]!.image === image);
  const isVersioned = (name: string) =>
    hasOwnImage(parts[name]!) || !isDeepStrictEqual(parts[name], other.services[name]);
  const runs = (name: string) => containers.some(({ isStopped, part }) => part === name && !isStopped);
  const rest = names.filter((name) => !own.includes(name) && !migrations.includes(name));
  const untouched = rest.filter((name) => runs(name) && (strangers.includes(name) || !isVersioned(name)));
  const changed = names.filter((name) => isVersioned(name) && !untouched.includes(name) && parts[name]!.image !== "");
  return {
    own: new Map(own.map((name) => [name, parts[name]!.deploy?.replicas ?? parts[name]!.scale ?? 1])),
    services: [...new Set(own.flatMap(provided))],
    migrations,
    followers: rest.filter((name) => !untouched.includes(name)),
    untouched,
    strangers,
    old: containers.filter(
      (one) =>
        !one.isStopped &&
        (own.includes(one.part) || (!names.includes(one.part) && servicesOf({ labels: {} }, one).includes(service))),
    ),
    ignoresVersion: own.every((name) => isDeepStrictEqual(parts[name], other.services[name])),
    pulled: [...new Map(changed.map((name) => [parts[name]!.image, name])).values()],
  };
}

/** Returns why a second container of this part cannot run beside the first, with the remedy. */
export function whyOnlyOne({ container_name, labels, network_mode, networks, ports }: Part): string | undefined {
  const isWorker = /^[^:]+$/.test(labels["serf.service"] ?? "");
  if (container_name) return "has a container_name. Remove that";
  if (network_mode && !isWorker && !["bridge", "default", "none"].includes(network_mode))
    return `has the network_mode ${network_mode}, where two containers would need the same port. Remove that, and publish the port`;
  const fixed = ports.find(({ published }) => /^[1-9]\d*$/.test(String(published)));
  if (fixed)
    return `has the fixed host port ${fixed.published}. Write ports: ["${fixed.target}"], and let a balancer listen on ${fixed.published}`;
  const hasAddress = Object.values(networks).some((one) => one?.["ipv4_address"] ?? one?.["ipv6_address"]);
  return hasAddress ? "has a fixed IP address. Remove that" : undefined;
}

/** Returns a container that stays, but is not in a network in which the new containers would look for it. */
export function findCutOff({ networks, services }: Config, plan: Plan, containers: readonly Container[]) {
  const namesOf = (part: string) => Object.keys(services[part]!.networks).flatMap((key) => networks[key]?.name ?? []);
  const used = [...plan.own.keys()].flatMap(namesOf);
  return containers.find(({ isStopped, networks: has, part }) => {
    const shared =
      isStopped || !plan.untouched.includes(part) ? [] : namesOf(part).filter((name) => used.includes(name));
    return shared.length > 0 && !shared.some((name) => has.includes(name));
  });
}

/** A container also has the labels of its image. */
function servicesOf(part: Pick<Part, "labels">, container: Container | undefined): string[] {
  return Object.entries({ ...container?.labels, ...part.labels }).flatMap(([key, value]) =>
    /^serf\.service($|\.)/.test(key) && value !== "" ? value.split(":")[0]!.trim().toLowerCase() : [],
  );
}

function findMigrations(parts: Config["services"], own: readonly string[]): string[] {
  const [needed, migrations] = [new Set(own), new Set<string>()];
  for (const name of needed) {
    for (const [dependency, { condition }] of Object.entries(parts[name]?.depends_on ?? {})) {
      needed.add(dependency);
      if (condition === "service_completed_successfully") migrations.add(dependency);
    }
  }
  return [...migrations];
}
