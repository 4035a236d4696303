/** Describes the containers, ports, host names and data that the project has, but will lack after the deploy. Pure. */

import { type ComposeService, type Config, isFixedPort, scaleOf } from "./config.ts";
import type { Container } from "./container.ts";
import type { ProjectSnapshot } from "./plan.ts";
import { findChangedMounts, findOrphanedVolumes } from "./volumes.ts";

export function describeLosses({ config, containers, plan }: ProjectSnapshot): string[] {
  const followers = containers.filter(
    ({ isStopped, composeService }) => !isStopped && plan.followers.includes(composeService),
  );
  const replaced = [...plan.old, ...followers];
  return [
    ...replaced.flatMap((old) => [...describeClosedPorts(config, old), ...describeChangedMounts(config, old)]),
    ...plan.old.flatMap((old) => describeLostName(config, old) ?? []),
    ...[...plan.own.keys(), ...plan.followers, ...plan.dependencies].flatMap(
      (composeService) => describeLowerScale(config, containers, composeService) ?? [],
    ),
  ];
}

function describeLowerScale(
  { services }: Config,
  containers: readonly Container[],
  composeService: string,
): string | undefined {
  const running = containers.filter((one) => one.composeService === composeService && !one.isStopped);
  // An interrupted deploy can leave two versions, so count only the oldest one.
  const count = running.filter(({ imageId }) => imageId === running[0]!.imageId).length;
  const scale = scaleOf(services[composeService]!);
  if (count <= scale) return undefined;
  return `${composeService} goes from ${count} containers to ${scale}. If you have started them with --scale, write scale: ${count} in the Compose file, and deploy with -force`;
}

function describeClosedPorts({ services }: Config, old: Container): string[] {
  const published = Object.values(services).flatMap(({ ports }) => ports.map((one) => String(one.published)));
  return [...new Set(old.hostPorts)]
    .filter((port) => isFixedPort(port) && !published.includes(port))
    .map((port) => `the host port ${port} closes with ${old.name}. If clients use it, let a balancer listen there`);
}

function describeChangedMounts(config: Config, old: Container): string[] {
  return findChangedMounts(config, old).map(
    ({ next, source, target }) => `${old.composeService} gets ${next} at ${target}. Its former data stays in ${source}`,
  );
}

function describeLostName({ services }: Config, { name, composeService }: Container): string | undefined {
  const keptNames = [...Object.keys(services), ...Object.values(services).flatMap(hostNamesOf)];
  // If Compose has chosen the container's name, that name ends with the Compose service's name and a number.
  const isChosenByCompose = /^[-_]\d+$/.test(name.split(composeService).at(-1)!);
  if (keptNames.includes(name) || isChosenByCompose) return undefined;
  return `the name ${name} ends with its container. If others use it, make it a network alias`;
}

function hostNamesOf({ container_name, networks }: ComposeService): unknown[] {
  return [container_name, ...Object.values(networks).flatMap((one) => one?.["aliases"])];
}

/** Describes the unnamed volumes of a renamed Compose service, each with the way out. */
export function describeOrphanedVolumes({ config, containers, plan }: ProjectSnapshot): string[] {
  // A deployed Compose service without a container may have been renamed. Then check all containers, because
  // `plan.old` omits a former container that is stopped or lacks the Docker label serf.service.
  const hasNewComposeService = [...plan.own.keys()].some(
    (own) => !containers.some(({ composeService }) => composeService === own),
  );
  return (hasNewComposeService ? containers : plan.old).flatMap((old) =>
    findOrphanedVolumes(config, old).map(
      ({ source, target }) =>
        `no new container would get the data that ${old.name} has in ${target}. Name the Compose service ${old.composeService} again. Or mount its volume, and declare that with { external: true, name: ${source} }. If you do not need the data, run "docker rm --force ${old.name}"`,
    ),
  );
}
