/** Container operations that several steps of a Compose deploy use. */

import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "../base/errors.ts";
import { limitUpTo } from "./config.ts";
import { type Container, describeExit } from "./container.ts";
import { reloadNginx } from "./nginx.ts";
import type { Project } from "./project.ts";
import { findDependents } from "./proxies.ts";
import { inheritedMountsOf } from "./volumes.ts";

const logLines = 20;
/** Enough for an error above a stack of 100 frames, which have two lines each in Go and Rust. */
const crashLogLines = 250;
const pollMs = 250;

export async function listContainersOf(
  { config, docker }: Project,
  composeServices: readonly string[],
): Promise<Container[]> {
  return composeServices.length === 0
    ? []
    : (await docker.list(config.name)).filter(({ composeService }) => composeServices.includes(composeService));
}

/**
 * Polls the containers of `composeServices` until `whyWait` returns false for each container. Resolves to those
 * containers.
 */
export async function awaitContainersOf(
  project: Project,
  composeServices: readonly string[],
  whyWait: (one: Container) => string | false,
) {
  const { say, signal } = project.script;
  for (let reported = ""; !signal.aborted; await sleep(pollMs)) {
    const containers = await listContainersOf(project, composeServices);
    const reason = containers.map(whyWait).find(Boolean);
    if (!reason) return containers;
    if (reason !== reported) say(`Waiting: ${reason}`);
    reported = reason;
  }
  throw new Error(messageOf(signal.reason));
}

/**
 * Replaces the outdated containers of `composeServices`. In a restart, each container that gets the version counts as
 * outdated.
 */
export async function replaceOutdated(
  project: Project,
  mode: "--detach" | "--no-start",
  composeServices: readonly string[],
) {
  const { compose, config, deployStatus, plan } = project;
  const forced = deployStatus.isRestart
    ? composeServices.filter((composeService) => plan.versioned.includes(composeService))
    : [];
  const others = composeServices.filter((composeService) => !forced.includes(composeService));
  if (others.length > 0) await compose.show("up", mode, ...limitUpTo(config, others));
  if (forced.length > 0) await compose.show("up", mode, "--force-recreate", ...limitUpTo(config, forced));
}

export function isNew({ containers }: Project, { id }: Container): boolean {
  return !containers.some((one) => one.id === id);
}

/** Resolves to the service's new containers. Without start_first, a container that Compose has kept counts too. */
export async function listNew(project: Project): Promise<Container[]> {
  const own = await listContainersOf(project, [...project.plan.own.keys()]);
  return own.filter((one) => !project.startsFirst || isNew(project, one));
}

export function reportInherited(project: Project, containers: readonly Container[]): void {
  for (const added of containers.filter((one) => isNew(project, one)))
    for (const { source, target } of inheritedMountsOf(added, project))
      project.script.say(`${added.name} keeps the volume ${source} at ${target}`);
}

/**
 * Reloads, restarts or recreates the containers of `composeServices` that still refer to a replaced container. Resolves
 * to the Compose services that were restarted or recreated.
 */
export async function refreshDependents(project: Project, composeServices: readonly string[]): Promise<string[]> {
  const { compose, config, docker, script } = project;
  if (composeServices.length === 0) return [];
  const dependents = findDependents(project, await docker.list(config.name), composeServices);
  const recreated = new Set<string>();
  const restarted = new Set<string>();
  const failures: unknown[] = [];
  for (const { container, needs } of dependents) {
    try {
      const isReloaded = needs === "reload" && (await reloadNginx(docker, container));
      if (isReloaded) script.say(`Reloaded nginx in ${container.name}`);
      else if (needs === "recreate") recreated.add(container.composeService);
      else restarted.add(container.composeService);
    } catch (error) {
      failures.push(error);
    }
  }
  if (recreated.size > 0)
    await compose.show("up", "--detach", "--force-recreate", ...limitUpTo(config, [...recreated]));
  if (restarted.size > 0) await compose.show("restart", "--no-deps", ...restarted);
  if (failures.length > 0) throw failures[0];
  return [...recreated, ...restarted];
}

/** Stops the containers gracefully: `docker stop` uses each container's own stop signal and grace period. */
export async function stop({ docker }: Project, containers: readonly Container[]): Promise<void> {
  const running = containers.filter(({ isStopped }) => !isStopped);
  if (running.length > 0) await docker.read(["stop", ...running.map(({ name }) => name)]);
}

/** Removes the containers, even running ones, but keeps their volumes. */
export async function remove({ docker }: Project, containers: readonly Container[]): Promise<void> {
  if (containers.length > 0) await docker.read(["rm", "--force", ...containers.map(({ id }) => id)]);
}

export async function showLog({ docker, script }: Project, container: Container): Promise<void> {
  const { name } = container;
  const tail = describeExit(container, {}) ? crashLogLines : logLines;
  const log = await docker.read(["logs", `--tail=${tail}`, name]).catch(() => undefined);
  const lines = docker.output
    .hide(`${log?.stdout ?? ""}${log?.stderr ?? ""}`)
    .split(/\r?\n/)
    .filter(Boolean);
  if (lines.length > 0) script.say(`The log of ${name} ends with:`);
  for (const line of lines) script.say(`  ${line}`);
}
