/**
 * Updates and checks the *followers*: the Compose services, such as workers, that get the new version after the
 * cutover.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "../base/errors.ts";
import { type Container, describeExit } from "./container.ts";
import { refuseHazard } from "./hazard.ts";
import { reloadOwnNginx } from "./neighbours.ts";
import { findEarlyFollowers, findJobs } from "./plan.ts";
import type { Project } from "./project.ts";
import { findBehindProxy } from "./proxies.ts";
import {
  awaitContainersOf,
  isNew,
  listContainersOf,
  refreshDependents,
  replaceOutdated,
  reportInherited,
  showLog,
} from "./steps.ts";

/** A container without a health check counts as working if it keeps running for this time. */
const minimumUptimeMs = 2_000;

export async function updateFollowers(project: Project): Promise<void> {
  const { config, docker, plan } = project;
  // First reload or restart the proxies that point at replaced containers, before the workers' update delays that.
  const restarted = await refreshDependents(project, plan.untouched);
  const done = [...plan.missingDependencies, ...findEarlyFollowers(config, plan), ...findBehindProxy(project)];
  const rest = plan.followers.filter((composeService) => !done.includes(composeService));
  if (rest.length > 0) {
    const containers = await docker.list(config.name);
    await replaceOutdated(project, "--detach", rest);
    await reloadOwnNginx({ ...project, containers });
    restarted.push(...(await refreshDependents({ ...project, containers }, plan.untouched)));
    // `up` does not replace a follower whose definition is unchanged. Its container may still point at a replaced
    // container.
    restarted.push(...(await refreshDependents(project, rest)));
  }
  const started = await listContainersOf(project, [...plan.followers, ...restarted]);
  reportInherited(project, started);
  const isAffected = (one: Container) =>
    isNew(project, one) || [...plan.versioned, ...restarted].includes(one.composeService);
  await awaitHealthy(project, started.filter(isAffected));
}

async function awaitHealthy(project: Project, started: readonly Container[]): Promise<void> {
  const { config, plan, script, deployStatus } = project;
  if (started.length === 0) return;
  const endMs = performance.now() + deployStatus.healthMs;
  // Only a `healthcheck` in the Compose file counts. A worker often shares the web server's image, but cannot pass the
  // HEALTHCHECK of that image.
  const healthOf = ({ health, isStopped, composeService }: Container) =>
    !isStopped && plan.versioned.includes(composeService) && config.services[composeService]!["healthcheck"]
      ? health
      : "";
  const whyFailed = (one: Container) => {
    const stateBeforeWait = isNew(project, one) ? undefined : started.find(({ id }) => id === one.id);
    const formerRestarts = stateBeforeWait?.restarts ?? 0;
    // Also check the state before the wait. Docker raises the count of restarts as soon as a container exits. So a
    // container that was restarting then can be running now, with the same count.
    const earlyExit = stateBeforeWait && describeExit(stateBeforeWait, { formerRestarts });
    const exit = earlyExit || describeExit(one, { formerRestarts });
    return exit ?? (healthOf(one) === "unhealthy" && `${one.name} fails its HEALTHCHECK`);
  };
  const jobs = findJobs(project);
  const whyPending = (one: Container) => {
    if (one.isStopped || whyFailed(one)) return false;
    if (healthOf(one) === "starting") return `the HEALTHCHECK of ${one.name} has not passed yet`;
    return (
      jobs.includes(one.composeService) &&
      `${one.name} still runs. If it is not meant to end, give it restart: unless-stopped`
    );
  };
  await sleep(minimumUptimeMs);
  const composeServices = started.map(({ composeService }) => composeService);
  const settled = await awaitContainersOf(
    project,
    composeServices,
    (each) => performance.now() < endMs && whyPending(each),
  );
  adviseOnJobs(project, jobs, settled);
  for (const one of settled) {
    if (!whyFailed(one)) continue;
    await showLog(project, one);
    const remedy = jobs.includes(one.composeService)
      ? `. If ${one.composeService} must run only once, give it profiles: [setup]`
      : "";
    throw new Error(`${whyFailed(one)}. ${script.service} already has the new version${remedy}`);
  }
  for (const one of settled.filter(whyPending)) {
    // A Compose service that has never ended is probably a new worker without `restart`. It runs, as a worker should.
    const hasEndedBefore = project.containers.some(
      (old) => old.composeService === one.composeService && hasSucceeded(old),
    );
    if (healthOf(one) !== "starting" && !hasEndedBefore) script.say(`Warning: ${whyPending(one)}.`);
    else
      refuseHazard(
        project,
        `${whyPending(one)}. ${script.service} already has the new version. To wait longer, raise -health-timeout`,
      );
  }
}

const hasSucceeded = ({ exitCode, status }: Container) => status === "exited" && exitCode === 0;

function adviseOnJobs({ containers, plan, script }: Project, jobs: readonly string[], settled: readonly Container[]) {
  // Give the advice only for jobs that have exited with code 0. A container with another exit code may be a worker that
  // has crashed. If the operator followed the advice for a worker, the cutover would wait forever for its end.
  const succeeded = [...containers, ...settled].filter(hasSucceeded);
  for (const job of jobs.filter((name) => succeeded.some(({ composeService }) => composeService === name)))
    script.say(
      `The cutover has not waited for ${job}. To make it wait, give ${[...plan.own.keys()].join(", ")} depends_on: { ${job}: { condition: service_completed_successfully } }`,
    );
}

export async function reportOutdated({ compose, config, containers, plan, script }: Project): Promise<void> {
  const orphans = containers.filter(
    (one) => !(one.isStopped || one.composeService in config.services || plan.old.includes(one)),
  );
  for (const { name } of orphans)
    script.say(
      `The Compose file no longer has ${name}, so deploys do not update it. To remove it, run "docker rm --force ${name}".`,
    );
  let outdated = containers.filter(({ composeService }) => plan.untouched.includes(composeService));
  try {
    // A container counts as outdated only if dry runs with and without --no-deps both say so. An older Compose wrongly
    // reports a container with `depends_on` as changed if it was created with that flag and the dry run lacks it, or
    // the other way round.
    for (const flags of [["--no-deps"], []])
      if (outdated.length > 0) outdated = await compose.findStopped(outdated, ...flags, ...plan.untouched);
  } catch (error) {
    return script.say(
      `Warning: it is not known whether ${plan.untouched.join(", ")} has changed: ${messageOf(error)}.`,
    );
  }
  for (const composeService of new Set(outdated.map((one) => one.composeService))) {
    const remedy = plan.ofOtherServices.includes(composeService)
      ? "Deploy its service"
      : `Run "docker compose up -d ${composeService}"`;
    script.say(
      `${composeService} keeps running, although the Compose file or its variables have changed. ${remedy} to replace it.`,
    );
  }
}
