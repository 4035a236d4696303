/** Operations that a seed draws, judged by the clients of the site. */

import { SeededRandom } from "../../../src/simulator/seeded-random.ts";
import type { Sandbox } from "../../support/sandbox.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";
import { Blog } from "./blog.ts";
import { Clients, type Request } from "./clients.ts";
import { operations, replaceInstances, stickyClients } from "./operations.ts";
import { deployBehindStuckBalancer, deployUnderLongRequests } from "./rollouts.ts";
import { Site } from "./site.ts";
import { type Operation, type Plan, patience, type Stage } from "./stage.ts";
import { isExcused } from "./verdict.ts";

export interface PoolTrialOptions {
  readonly seed: number;
  readonly operations: number;
  /** The folders of the build under test, and of the last release. */
  readonly builds: Stage["builds"];
  /** For a build that has no instances. */
  readonly hasOneSite?: boolean;
  readonly downloadSeconds: number;
  readonly progress?: (line: string) => void;
}

export interface PoolTrialResult {
  readonly requests: number;
  readonly downloads: number;
  /** The requests whose cookie chose their backend. */
  readonly sticky: number;
  /** The requests that failed at a backend that the trial broke. */
  readonly excused: number;
  /** The names of the operations, in the order in which they began. */
  readonly operations: readonly string[];
  /** Empty if the trial has passed. */
  readonly problems: readonly string[];
  /** The operations, with the failed requests of each second between them. */
  readonly timeline: readonly string[];
}

const routes = ["haproxy", "nginx", "dns"] as const;
const atOnceMax = 3;

/** These come at fixed places between the drawn operations. They need a build with instances and confirmed drains. */
const scheduled: readonly [name: string, operation: Operation, isDue: (begun: number) => boolean][] = [
  ["replaced instances", replaceInstances, (begun) => begun % 7 === 2],
  ["sticky clients", stickyClients, (begun) => begun === 10],
  ["long requests", deployUnderLongRequests, (begun) => begun % 21 === 11],
  ["stuck balancer", deployBehindStuckBalancer, (begun) => begun % 21 === 12],
];

export async function runPoolTrial(sandbox: Sandbox, options: PoolTrialOptions): Promise<PoolTrialResult> {
  const { builds, downloadSeconds, seed } = options;
  const site = await Site.start(sandbox, builds.former, routes, downloadSeconds);
  for (const build of [builds.current, builds.current, builds.former])
    site.backends.add(await site.startBackend(build));
  const blog = new Blog(site);
  await poolsAreRight(site, blog);
  await sleep(1_000);
  const clients = new Clients(site.balancer.server, routes, 10, 3_000);
  const stage = { site, blog, clients, builds, random: new SeededRandom(seed, 1), breakages: [], claimed: [] };
  const course = new Course(stage, options.progress);
  await course.play(new SeededRandom(seed), options);
  await poolsAreRight(site, blog).catch((error: unknown) => course.problems.push(String(error)));
  await Promise.all([clients.stop(), blog.clients?.stop()]);
  const requests = [...clients.requests, ...(blog.clients?.requests ?? [])];
  const ended = site.agents
    .filter(({ hasEnded }) => hasEnded)
    .map((agent) => `an agent has ended\n${agent.describe()}`);
  const failed = requests.filter(({ problem }) => problem !== undefined);
  const caused = failed.filter((request) => !isExcused(request, stage.breakages));
  const sticky = requests.filter(({ isSticky }) => isSticky).length;
  if (course.begun.includes("sticky clients") && sticky === 0) course.problems.push("no client was sticky");
  return {
    requests: requests.length,
    sticky,
    downloads: requests.filter(({ path }) => path !== "/").length,
    excused: failed.length - caused.length,
    operations: course.begun,
    problems: [...course.problems, ...ended, ...(caused.length > 0 ? [`${caused.length} requests failed`] : [])],
    timeline: course.timeline(caused),
  };
}

class Course {
  readonly begun: string[] = [];
  readonly problems: string[] = [];
  private readonly stage: Stage & { readonly claimed: string[] };
  private readonly progress: PoolTrialOptions["progress"];
  private readonly startMs = Date.now();
  private readonly lines: [atMs: number, text: string][] = [];
  private readonly running = new Set<Promise<void>>();

  constructor(stage: Course["stage"], progress: PoolTrialOptions["progress"]) {
    this.stage = stage;
    this.progress = progress;
  }

  /** The balancer is upgraded first, because the former release does not keep these promises. */
  async play(random: SeededRandom, { operations: count, hasOneSite }: PoolTrialOptions): Promise<void> {
    const { blog, builds, site } = this.stage;
    const names = Object.keys(operations);
    await this.begin("upgrade");
    await Promise.all(this.running);
    if (!hasOneSite) await blog.open([...site.backends].filter(({ agent }) => agent.build === builds.current));
    while (this.begun.length < count && this.problems.length === 0) {
      for (const [name, operation, isDue] of hasOneSite ? [] : scheduled)
        if (isDue(this.begun.length)) await this.begin(name, operation);
      await sleep(random.below(3_000));
      await this.begin(names[random.below(names.length)]!);
    }
    await Promise.all(this.running);
  }

  timeline(failed: readonly Request[]): string[] {
    const counts = new Map<string, { atMs: number; count: number }>();
    for (const { backend, endedMs, path, problem, route } of failed) {
      const key = `${Math.floor(endedMs / 1_000)} ${route} ${path}${backend ? ` at ${backend}` : ""}: ${problem}`;
      counts.set(key, { atMs: endedMs, count: (counts.get(key)?.count ?? 0) + 1 });
    }
    const failures = [...counts].map(
      ([key, { atMs, count }]) => [atMs, `FAILED ${count} x ${key.replace(/^\d+ /, "")}`] as const,
    );
    return [...this.lines, ...failures].sort(([a], [b]) => a - b).map(([atMs, text]) => this.stamp(atMs, text));
  }

  /** Waits until the operation can begin. One that cannot, although no other runs, is left out. */
  private async begin(name: string, operation = operations[name]!): Promise<void> {
    for (;;) {
      const plan = this.running.size < atOnceMax ? operation(this.stage) : undefined;
      if (plan !== undefined) return this.start(name, plan);
      if (this.running.size === 0) return;
      await Promise.race(this.running);
    }
  }

  private start(name: string, { subject, claims, run }: Plan): void {
    const { claimed } = this.stage;
    const title = `${this.begun.push(name)}. ${name} ${subject}`.trimEnd();
    claimed.push(...claims);
    this.note(`begin ${title}`);
    const done: Promise<void> = run()
      .catch((error: unknown) => this.problems.push(`${title}: ${error}`))
      .then(() => {
        for (const claim of claims) claimed.splice(claimed.indexOf(claim), 1);
        this.running.delete(done);
        this.note(`end   ${title}`);
      });
    this.running.add(done);
  }

  private note(text: string): void {
    this.lines.push([Date.now(), text]);
    this.progress?.(this.stamp(Date.now(), text));
  }

  private stamp(atMs: number, text: string): string {
    return `${((atMs - this.startMs) / 1_000).toFixed(1).padStart(7)} s  ${text}`;
  }
}

async function poolsAreRight(site: Site, blog: Blog): Promise<void> {
  const wanted = [...site.backends]
    .map(({ agent }) => agent.server.host.address)
    .sort()
    .join(", ");
  const compare = async () => {
    await blog.comparePools();
    for (const route of routes) {
      const found = (await site.pool(route)).join(", ");
      if (found !== wanted) throw new Error(`${route} has ${found || "no server"}, and not ${wanted}`);
    }
  };
  await waitFor(compare, {
    what: "exactly the healthy backends in all pools",
    witnesses: [site.balancer],
    ...patience,
    intervalMs: 1_000,
  });
}
