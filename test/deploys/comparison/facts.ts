/** Describes containers by what Docker and the disk report, without the values that differ between any two. */

import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** For example, "web fate" is "new", and "web Config.User" is "7". The values of replicas are joined by " | ". */
export type Facts = Readonly<Record<string, string>>;

/** An entry of `docker inspect`. */
export interface Container {
  readonly Id: string;
  readonly Name: string;
  readonly State: { Status: string; ExitCode: number; StartedAt: string };
  readonly Config: { Env: string[]; Labels: Record<string, string> };
  readonly HostConfig: object;
  readonly Mounts: { Type: string; Name?: string; Source: string; Destination: string; RW: boolean }[];
  readonly NetworkSettings: {
    Networks: Record<string, { Aliases: string[] | null; Links: string[] | null; IPAMConfig: object | null }>;
    Ports: Record<string, unknown[] | null>;
  };
}

type Entry = readonly [name: string, value: unknown];

const label = ({ Config }: Container, name: string) => Config.Labels[`com.docker.compose.${name}`];
const serviceOf = (one: Container) => `${label(one, "service")}${label(one, "oneoff") === "True" ? "-run" : ""}`;
/** Compose ends some aliases of a link in the number of the container that has the link. */
const withoutNumber = (link: string) => link.replace(/-\d+$/, "");

/** Writes a file into each volume, whose name says where the volume was mounted. */
export function fillVolumes(containers: readonly Container[]): void {
  for (const container of containers)
    for (const { Destination, Source } of container.Mounts.filter(({ Type }) => Type === "volume")) {
      const name = `${serviceOf(container)}${label(container, "container-number") ?? ""}${Destination}`;
      writeFileSync(join(Source, name.replaceAll("/", ":")), "");
    }
}

/** The fates are relative to `before`. */
export function factsOf(containers: readonly Container[], before: readonly Container[]): Facts {
  const values = new Map<string, string[]>();
  for (const container of containers)
    for (const [name, value] of [["fate", fateOf(container, before)], ...entriesOf(container)]) {
      const key = `${serviceOf(container)} ${name}`;
      values.set(key, [...(values.get(key) ?? []), print(value, containers)]);
    }
  return Object.fromEntries([...values].map(([key, all]) => [key, joinReplicas(key, all)]));
}

/** Only "fate" shows the number of replicas, so that another number is one difference. */
function joinReplicas(key: string, values: readonly string[]): string {
  return (key.endsWith(" fate") ? values : [...new Set(values)]).toSorted().join(" | ");
}

function fateOf({ Id, State }: Container, before: readonly Container[]): string {
  const former = before.find((one) => one.Id === Id);
  if (former === undefined) return "new";
  return former.State.StartedAt === State.StartedAt ? "kept" : "restarted";
}

function entriesOf(container: Container): Entry[] {
  const { Config, HostConfig, Mounts, Name, NetworkSettings, State } = container;
  const within = (prefix: string, values: object, ...omitted: string[]): Entry[] =>
    Object.entries(values).flatMap(([key, value]) => (omitted.includes(key) ? [] : [[prefix + key, value]]));
  const bookkeeping = Object.keys(Config.Labels).filter((key) => key.startsWith("com.docker.compose."));
  const ports = Object.entries(NetworkSettings.Ports).filter(([, bindings]) => bindings?.length);
  return [
    ["name", Name],
    ["project", label(container, "project")],
    ["state", State.Status === "exited" ? `exited with ${State.ExitCode}` : State.Status],
    ["published", ports.map(([port]) => port)],
    ...within("$", Object.fromEntries(Config.Env.map((line) => line.split(/=(.*)/s)))),
    ...within("label ", Config.Labels, ...bookkeeping),
    // Docker has three ways to ask for a mount. `Mounts` has the result of all.
    ...within("Config.", Config, "Env", "Labels", "Volumes"),
    ...within("HostConfig.", HostConfig, "Binds", "Mounts"),
    ...Mounts.flatMap(({ Destination, Name, RW, Source, Type }): Entry[] => [
      [`mount ${Destination}`, `${Type} ${Name?.replace(/^[0-9a-f]{64}$/, "unnamed") ?? Source} ${RW ? "rw" : "ro"}`],
      [`data ${Destination}`, Type === "tmpfs" || Destination === "/journal" ? "" : contentOf(Source)],
    ]),
    ...Object.entries(NetworkSettings.Networks).flatMap(([network, { Aliases, IPAMConfig, Links }]) =>
      within(`network ${network} `, {
        aliases: Aliases ?? [],
        address: IPAMConfig ?? {},
        links: (Links ?? []).map(withoutNumber),
      }),
    ),
  ];
}

function contentOf(path: string): string | string[] {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found?.isDirectory()) return readdirSync(path);
  return found?.isFile() ? readFileSync(path, "utf8") : "";
}

/** Replaces the ID or numbered name of a container by its service. A reference to a removed container stays as it is. */
function print(value: unknown, containers: readonly Container[]): string {
  // Compose fills many lists from maps, in any order.
  if (Array.isArray(value)) return [...new Set(value.map((one) => print(one, containers)))].sort().join(" ");
  let text = typeof value === "string" ? value : JSON.stringify(value ?? null);
  for (const one of containers) {
    const [service, number] = [serviceOf(one), label(one, "container-number")];
    text = text
      .replaceAll(one.Id, `ID of ${service}`)
      .replaceAll(one.Id.slice(0, 12), `ID of ${service}`)
      .replaceAll(new RegExp(`${service}[-_]${number}\\b`, "g"), `${service}-N`);
  }
  return text;
}
