/** The other parts of a project, once the service has the new version. */

import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "../../base/errors.ts";
import { only } from "./config.ts";
import { type Container, describeExit } from "./container.ts";
import { reloadOwn } from "./neighbours.ts";
import { findCompanions, findJobs } from "./plan.ts";
import type { Project } from "./project.ts";
import { findBehindProxy } from "./proxies.ts";
import { awaitParts, isNew, listParts, renewDependents, reportInherited, showLog } from "./steps.ts";

/** A container without a check must run for this time. */
const followerMs = 2_000;

export async function updateFollowers(project: Project): Promise<void> {
  const { compose, config, docker, plan } = project;
  // A proxy must not wait for the workers.
  const renewed = await renewDependents(project, plan.untouched);
  const done = [...plan.missing, ...findCompanions(config, plan), ...findBehindProxy(project)];
  const rest = plan.followers.filter((part) => !done.includes(part));
  if (rest.length > 0) {
    const containers = await docker.list(config.name);
    await compose.show("up", "--detach", ...only(config, rest));
    await reloadOwn({ ...project, containers });
    renewed.push(...(await renewDependents({ ...project, containers }, plan.untouched)));
    // Compose leaves a follower that has the version already.
    renewed.push(...(await renewDependents(project, rest)));
  }
  const started = await listParts(project, [...plan.followers, ...renewed]);
  reportInherited(project, started);
  const isAffected = (one: Container) => isNew(project, one) || [...plan.versioned, ...renewed].includes(one.part);
  await judge(project, started.filter(isAffected));
}

async function judge(project: Project, started: readonly Container[]): Promise<void> {
  const { config, plan, script, deployStatus } = project;
  if (started.length === 0) return;
  const endMs = performance.now() + deployStatus.healthMs;
  // A worker often has the HEALTHCHECK of the web server's image, which it cannot pass.
  const healthOf = ({ health, isStopped, part }: Container) =>
    !isStopped && plan.versioned.includes(part) && config.services[part]!["healthcheck"] ? health : "";
  const whyFailed = (one: Container) => {
    const first = isNew(project, one) ? undefined : started.find(({ id }) => id === one.id);
    const formerRestarts = first?.restarts ?? 0;
    // Docker counts a restart before it happens, so the count can be the same at both looks.
    const earlyExit = first && describeExit(first, { formerRestarts });
    const exit = earlyExit || describeExit(one, { formerRestarts });
    return exit ?? (healthOf(one) === "unhealthy" && `${one.name} fails its HEALTHCHECK`);
  };
  const jobs = findJobs(project);
  const whyPending = (one: Container) => {
    if (one.isStopped || whyFailed(one)) return false;
    if (jobs.includes(one.part))
      return `${one.name} still runs. If it is not meant to end, give it restart: unless-stopped`;
    return healthOf(one) === "starting" && `the HEALTHCHECK of ${one.name} has not passed yet`;
  };
  await sleep(followerMs);
  const parts = started.map(({ part }) => part);
  const settled = await awaitParts(project, parts, (each) => performance.now() < endMs && whyPending(each));
  adviseOnJobs(project, jobs, settled);
  for (const one of settled) {
    if (whyPending(one)) script.say(`Warning: ${whyPending(one)}.`);
    if (!whyFailed(one)) continue;
    await showLog(project, one);
    const remedy = jobs.includes(one.part) ? `. If ${one.part} must run only once, give it profiles: [setup]` : "";
    throw new Error(`${whyFailed(one)}. ${script.service} already has the new version${remedy}`);
  }
}

function adviseOnJobs({ containers, plan, script }: Project, jobs: readonly string[], settled: readonly Container[]) {
  // A worker that has crashed has ended too, and a cutover would wait for it for ever.
  const succeeded = [...containers, ...settled].filter(({ exitCode, status }) => status === "exited" && exitCode === 0);
  for (const job of jobs.filter((name) => succeeded.some(({ part }) => part === name)))
    script.say(
      `The cutover has not waited for ${job}. To make it wait, give ${[...plan.own.keys()].join(", ")} depends_on: { ${job}: { condition: service_completed_successfully } }`,
    );
}

export async function reportOutdated({ compose, containers, plan, script }: Project): Promise<void> {
  let outdated = containers.filter(({ part }) => plan.untouched.includes(part));
  try {
    // To an older Compose, a part with `depends_on` has changed unless it was created with the same flag.
    for (const flags of [["--no-deps"], []])
      if (outdated.length > 0) outdated = await compose.findStopped(outdated, ...flags, ...plan.untouched);
  } catch (error) {
    return script.say(
      `Warning: it is not known whether ${plan.untouched.join(", ")} has changed: ${messageOf(error)}.`,
    );
  }
  for (const part of new Set(outdated.map((one) => one.part))) {
    const remedy = plan.strangers.includes(part) ? "Deploy its service" : `Run "docker compose up -d ${part}"`;
    script.say(
      `${part} keeps running, although the Compose file or its variables have changed. ${remedy} to replace it.`,
    );
  }
}
