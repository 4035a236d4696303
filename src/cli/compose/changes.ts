/** Compares what runs with what will run. Pure. */

import { posix } from "node:path";
import type { Container, Mount } from "./container.ts";
import { type Config, isFixedPort, type Part, type Plan } from "./plan.ts";

export interface Comparison {
  readonly config: Config;
  readonly plan: Plan;
  /** As they were before the deploy. */
  readonly containers: readonly Container[];
  /** By the ID of a container: the hosts to which its nginx sends requests. */
  readonly upstreams: ReadonlyMap<string, readonly string[]>;
}

interface Dependent {
  readonly container: Container;
  readonly needs: "recreate" | "restart" | "reload";
}

/** The exit codes after SIGKILL and SIGTERM. */
const stopCodes = [137, 143];
/** These proxies ask for the address of a name only when they start. */
const resolvesOnce = /(^|[\s/])(nginx(-unprivileged)?|openresty|haproxy|varnishd?|httpd-foreground)($|[\s:@])/;
const resolvesAgain = /caddy|traefik/;
const runs = (program: RegExp, { command, image }: Container) => program.test([image, ...command].join(" "));
export const runsProxy = (one: Container) => runs(resolvesOnce, one) || runs(resolvesAgain, one);

/** Returns the volume or the path that the file mounts at `target`. */
export function sourceOf(config: Config, part: string, target: string): string | undefined {
  const { source, type } =
    config.services[part]?.volumes.find((one) => posix.resolve("/", one.target) === target) ?? {};
  if (!source) return undefined;
  return type === "volume" ? (config.volumes[source]?.name ?? source) : posix.resolve("/", source);
}

/** Returns the writable mounts whose source the file does not name. */
export function unnamedMounts(config: Config, { mounts, part }: Container): Mount[] {
  return mounts.filter(
    ({ read_only, target, type }) => (type === "volume" || !read_only) && !sourceOf(config, part, target),
  );
}

/** Returns, for one successor each, the mounts that Compose would pass on. `sample` is a successor without any. */
export function findInheritances(config: Config, containers: readonly Container[], sample: Container): Mount[][] {
  const others = containers.filter(({ id }) => id !== sample.id);
  // A volume that another container has comes from `volumes_from`.
  const empty = unnamedMounts(config, sample).filter((one) => one.type === "volume" && !isMounted(one, others));
  const all = others
    .filter(({ part }) => part === sample.part)
    .sort((a, b) => Number(a.isStopped) - Number(b.isStopped))
    .map(({ mounts }) => empty.flatMap(({ target }) => mounts.filter((one) => one.target === target)))
    .filter((mounts) => mounts.length > 0);
  // After an interrupted deploy, a container and its successor have the same volumes.
  const overlap = (a: Mount[], b: Mount[]) => a.some((one) => one.type === "volume" && isMounted(one, [{ mounts: b }]));
  return all.filter((mounts, index) => !all.slice(0, index).some((earlier) => overlap(mounts, earlier)));
}

/** Returns the mounts that a new container has from its predecessor. */
export function inheritedBy(added: Container, { config, containers }: Comparison): Mount[] {
  const former = containers.filter(({ part }) => part === added.part);
  return unnamedMounts(config, added).filter((mount) => isMounted(mount, former));
}

export function isMounted({ source }: Mount, containers: readonly Pick<Container, "mounts">[]): boolean {
  return containers.some(({ mounts }) => mounts.some((one) => one.source === source));
}

/** Returns the variables of the file that have another value in the container. Compose prints each $ twice. */
export function findChangedVariables(config: Config, { environment, part }: Container): string[] {
  return Object.entries(config.services[part]?.environment ?? {}).flatMap(([key, value]) => {
    const former = environment.find((line) => line.startsWith(`${key}=`));
    return former === undefined || former === `${key}=${value?.replaceAll("$$", "$")}` ? [] : key;
  });
}

/** Returns the mounts for which the file names another source, `next`. */
export function findMoves(config: Config, { mounts, part }: Container) {
  return mounts
    .map((mount) => ({ ...mount, next: sourceOf(config, part, mount.target) ?? mount.source }))
    .filter(({ next, source }) => next !== source);
}

/** Returns the unnamed volumes that have no heir, because their part is gone from the file. */
export function findOrphanedVolumes(config: Config, { mounts, part }: Container): Mount[] {
  return part in config.services ? [] : mounts.filter(({ source }) => /^[0-9a-f]{64}$/.test(source));
}

/** Names the ports, the names and the data that the old containers have, and the new ones will lack. */
export function describeLosses({ config, containers, plan }: Comparison): string[] {
  const parts = Object.values(config.services);
  const published = parts.flatMap(({ ports }) => ports.map((one) => String(one.published)));
  const names = [...Object.keys(config.services), ...parts.flatMap(hostNamesOf)];
  // A name that Compose has chosen ends with the part and a number.
  const losesName = ({ name, part }: Container) => !names.includes(name) && !/^[-_]\d+$/.test(name.split(part).at(-1)!);
  // The former container of a renamed part can be stopped, or lack the label.
  const isPartNew = [...plan.own.keys()].some((own) => !containers.some(({ part }) => part === own));
  const followers = containers.filter(({ isStopped, part }) => !isStopped && plan.followers.includes(part));
  return [
    ...[...plan.old, ...followers].flatMap((old) => [
      ...[...new Set(old.hostPorts)]
        .filter((port) => isFixedPort(port) && !published.includes(port))
        .map((port) => `the host port ${port} closes with ${old.name}. If clients use it, let a balancer listen there`),
      ...findMoves(config, old).map(
        ({ next, source, target }) => `${old.part} gets ${next} at ${target}. Its former data stays in ${source}`,
      ),
    ]),
    ...plan.old
      .filter(losesName)
      .map(({ name }) => `the name ${name} ends with its container. If others use it, make it a network alias`),
    ...(isPartNew ? containers : plan.old).flatMap((old) =>
      findOrphanedVolumes(config, old).map(
        ({ source, target }) =>
          `no new container gets the data of ${target}. It stays in the volume ${source} of ${old.name}. To get it back, name the service ${old.part} again, and deploy with -force`,
      ),
    ),
  ];
}

function hostNamesOf({ container_name, networks }: Part): unknown[] {
  return [container_name, ...Object.values(networks).flatMap((one) => one?.["aliases"])];
}

/**
 * Returns the followers with the version that may run to an end. They did not run beside the other parts, nobody has
 * stopped them, and Docker would not restart them. A stopped project does not show that.
 */
export function findJobs({ config, containers, plan }: Comparison): string[] {
  if (containers.every(({ isStopped }) => isStopped)) return [];
  const isServer = ({ exitCode, isStopped }: Container) => !isStopped || stopCodes.includes(exitCode);
  return plan.followers
    .filter((name) => plan.versioned.includes(name) && !containers.some((one) => one.part === name && isServer(one)))
    .filter((name) => !["always", "unless-stopped"].includes(String(config.services[name]!["restart"])));
}

/** Returns the parts that get the version and answer the requests, while the label is on a proxy before them. */
export function findBehindProxy({ config, containers, plan }: Comparison): string[] {
  const isProxy = plan.old.some(runsProxy);
  const shared = [...plan.own.keys()].flatMap((own) => sharedBy(config.services[own]!));
  const ownImages = [...plan.own.keys()].map((own) => config.services[own]!.image);
  // A part that is built gets new code in each deploy.
  const neverChanges = plan.ignoresVersion && [...plan.own.keys()].every((own) => !config.services[own]!.build);
  return plan.followers.filter((name) => {
    if (!plan.versioned.includes(name)) return false;
    if (!containers.some(({ isStopped, part }) => part === name && !isStopped)) return false;
    if (shared.includes(name)) return true;
    if (ownImages.includes(config.services[name]!.image)) return false;
    return plan.needed.includes(name) ? isProxy || neverChanges : isProxy && plan.ignoresVersion;
  });
}

/** Returns the former containers whose addresses no container of their part has now. */
export function findMoved({ containers, plan }: Comparison, now: readonly Container[]): Container[] {
  const keepsAddress = ({ addresses, id, part }: Container) =>
    now.some(
      (one) => (one.id === id && !one.isStopped) || (one.part === part && String(one.addresses) === String(addresses)),
    );
  return containers.filter((one) => !plan.migrations.includes(one.part) && !keepsAddress(one));
}

/** Returns the containers of these parts that have stayed, but hold on to a container that is gone. */
export function findDependents(before: Comparison, now: readonly Container[], parts: readonly string[]) {
  const { config, containers } = before;
  const gone = containers.filter(({ id }) => !now.some((one) => one.id === id));
  const moved = findMoved(before, now);
  const stayed = containers.filter((one) => !one.isStopped && !gone.includes(one) && parts.includes(one.part));
  return stayed.flatMap((container): Dependent[] => {
    const part = config.services[container.part]!;
    const bound = [...sharedBy(part), ...part.links.map((link) => link.split(":")[0])];
    if (gone.some((one) => bound.includes(one.part))) return [{ container, needs: "recreate" }];
    if (gone.some((one) => part.depends_on[one.part]?.restart)) return [{ container, needs: "restart" }];
    return moved.some((server) => mayKeepAddress(before, container, server)) ? [{ container, needs: "reload" }] : [];
  });
}

export function hasHostName({ aliases, name }: Container, host: string): boolean {
  return host === name || aliases.includes(host);
}

/** Whether a container may go on using the server's former address. Only nginx can be asked, so the rest is a guess. */
function mayKeepAddress({ config, plan, upstreams }: Comparison, proxy: Container, server: Container): boolean {
  if (upstreams.get(proxy.id)?.some((host) => hasHostName(server, host))) return true;
  const { depends_on, extra_hosts, ports } = config.services[proxy.part]!;
  const isEntrance = ports.length > 0 && ![...plan.strangers, ...plan.needed].includes(proxy.part);
  if (server.part in depends_on) return runs(resolvesOnce, proxy) || (isEntrance && !runs(resolvesAgain, proxy));
  const isNeighbour = server.networks.some((name) => proxy.networks.includes(name));
  // A proxy with `extra_hosts` may ask the balancer on the host. A restart would lose its requests, but a reload does not.
  const isSpared = extra_hosts && !runs(/nginx|openresty/, proxy);
  return runs(resolvesOnce, proxy) && isEntrance && isNeighbour && !isSpared;
}

/** Returns the parts whose namespaces or volumes this one uses. */
function sharedBy({ ipc, network_mode, pid, volumes_from }: Part): string[] {
  const owners = [ipc, network_mode, pid].flatMap((mode) => /^service:(.+)/.exec(String(mode))?.[1] ?? []);
  return [...owners, ...volumes_from.map((entry) => entry.split(":")[0]!)];
}

/** Returns a container that stays, but is not in a network in which the new containers would look for it. */
export function findCutOff({ config: { networks, services }, containers, plan }: Comparison) {
  const namesOf = (part: string) => Object.keys(services[part]!.networks).flatMap((key) => networks[key]?.name ?? []);
  const used = [...plan.own.keys()].flatMap(namesOf);
  return containers.find(({ isStopped, networks: has, part }) => {
    const shared =
      isStopped || !plan.untouched.includes(part) ? [] : namesOf(part).filter((name) => used.includes(name));
    return shared.length > 0 && !shared.some((name) => has.includes(name));
  });
}
