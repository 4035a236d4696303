/** Updates and checks the other parts of a Compose project, such as workers, once the service has the new version. */

import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "../../base/errors.ts";
import { only } from "./config.ts";
import { type Container, describeExit } from "./container.ts";
import { reloadOwn } from "./neighbours.ts";
import { findCompanions, findJobs } from "./plan.ts";
import type { Project } from "./project.ts";
import { findBehindProxy } from "./proxies.ts";
import { awaitParts, isNew, listParts, renewDependents, reportInherited, showLog } from "./steps.ts";

/** A container without a health check counts as working if it keeps running for this time. */
const followerMs = 2_000;

export async function updateFollowers(project: Project): Promise<void> {
  const { compose, config, docker, plan } = project;
  // First reload or restart the proxies that point at replaced containers, so that they do not wait for the workers.
  const renewed = await renewDependents(project, plan.untouched);
  const done = [...plan.missing, ...findCompanions(config, plan), ...findBehindProxy(project)];
  const rest = plan.followers.filter((part) => !done.includes(part));
  if (rest.length > 0) {
    const containers = await docker.list(config.name);
    await compose.show("up", "--detach", ...only(config, rest));
    await reloadOwn({ ...project, containers });
    renewed.push(...(await renewDependents({ ...project, containers }, plan.untouched)));
    // `up` skips a part that already has the version, although that part may still point at a replaced container.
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
  // Only a `healthcheck` in the Compose file counts. A worker often inherits the HEALTHCHECK of the web server's image,
  // which it cannot pass.
  const healthOf = ({ health, isStopped, part }: Container) =>
    !isStopped && plan.versioned.includes(part) && config.services[part]!["healthcheck"] ? health : "";
  const whyFailed = (one: Container) => {
    const first = isNew(project, one) ? undefined : started.find(({ id }) => id === one.id);
    const formerRestarts = first?.restarts ?? 0;
    // Docker counts a restart before it happens, so the count may not rise between the first inspection and this one.
    // So also check whether the container had exited at the first inspection.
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
  // Advise only on parts that have exited with code 0. A crashed worker has exited too, but a cutover that depended on
  // its completion would wait for ever.
  const succeeded = [...containers, ...settled].filter(({ exitCode, status }) => status === "exited" && exitCode === 0);
  for (const job of jobs.filter((name) => succeeded.some(({ part }) => part === name)))
    script.say(
      `The cutover has not waited for ${job}. To make it wait, give ${[...plan.own.keys()].join(", ")} depends_on: { ${job}: { condition: service_completed_successfully } }`,
    );
}

export async function reportOutdated({ compose, containers, plan, script }: Project): Promise<void> {
  let outdated = containers.filter(({ part }) => plan.untouched.includes(part));
  try {
    // An older Compose reports a part with `depends_on` as changed if the use of --no-deps differs from when it was
    // created. So a part is outdated only if the dry runs with and without that flag both report it.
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
