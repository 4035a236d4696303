/** The steps of `serf compose-deploy`. A crash between any two leaves containers that the next deploy replaces. */

import { readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "../../base/errors.ts";
import type { CutoverResult } from "../../client/runs/cutover.ts";
import type { Terminal } from "../command.ts";
import type { DeployScript } from "../run/in-deploy.ts";
import { type Container, Docker } from "./docker.ts";
import { EnvFile } from "./env-file.ts";
import { type Config, findCutOff, type Plan, planDeploy, readConfig, whyOnlyOne } from "./project.ts";

const logLines = 20;
/** A container without a check must run for this time. */
const followerMs = 2_000;

interface Project {
  readonly folder: string;
  readonly version: string;
  readonly docker: Docker;
  readonly envFile: EnvFile;
  readonly config: Config;
  readonly plan: Plan;
  readonly containers: readonly Container[];
  readonly startsFirst: boolean;
}

/** Rejects with a message for the operator. */
export async function deployProject(
  path: string,
  version: string,
  script: DeployScript,
  variables: Terminal["environment"],
) {
  if (!statSync(path, { throwIfNoEntry: false })?.isDirectory())
    throw new Error(`${path} is not a folder. Check the name of the service, or put its compose.yaml there`);
  const folder = realpathSync(path);
  const docker = new Docker(folder, { ...variables, VERSION: version });
  const configOf = async (of: Docker) => readConfig((await of.read(["compose", "config", "--format=json"])).stdout);
  const [config, other, startsFirst] = await Promise.all([
    configOf(docker),
    configOf(docker.with({ VERSION: `${version}0` })),
    script.cutover().startsFirst(),
  ]);
  const containers = await docker.list(config.name);
  const plan = planDeploy(script.service, config, other, containers);
  const project = { folder, version, docker, envFile: new EnvFile(folder), config, plan, containers, startsFirst };
  await new ProjectDeploy(project, script).perform();
}

class ProjectDeploy {
  private readonly project: Project;
  private readonly script: DeployScript;
  private readonly old: readonly Container[];
  /** By tag, the images that a pull may have replaced. */
  private readonly formerImages = new Map<string, string>();

  constructor(project: Project, script: DeployScript) {
    this.project = project;
    this.script = script;
    this.old = project.plan.old;
  }

  async perform(): Promise<void> {
    const { envFile, plan, startsFirst, version } = this.project;
    this.refuseSingles();
    this.warnOfUnusedVersion();
    await Promise.all(plan.pulled.map((part) => this.pull(part)));
    await this.refuseUndrainedStops();
    await this.removeStopped();
    const result = await this.start().then(
      () => this.cutOver(),
      (error: unknown): CutoverResult => ({ kind: "failed", reason: messageOf(error) }),
    );
    if (result.kind !== "done") return this.fail(result);
    await envFile.saveVersion(version);
    await this.remove(this.old.filter(({ part }) => startsFirst || !plan.own.has(part)));
    if (plan.followers.length > 0) await this.startFollowers();
    await this.noteOutdated();
  }

  private refuseSingles(): void {
    const { config, plan, startsFirst } = this.project;
    for (const [part, count] of plan.own) {
      if (count === 0) throw new Error(`${part} has the scale 0 in the Compose file, so no container would run`);
      const why = startsFirst ? whyOnlyOne(config.services[part]!) : undefined;
      if (why !== undefined)
        throw new Error(
          `${part} cannot run twice, because it ${why}. Or take ${this.script.service} out of start_first`,
        );
    }
  }

  private warnOfUnusedVersion(): void {
    const { config, plan, version } = this.project;
    const hasTag = [...plan.own.keys()].some((part) => config.services[part]!.image.endsWith(`:${version}`));
    if (plan.ignoresVersion && !hasTag)
      this.script.say(
        `Warning: the Compose file does not use \${VERSION} for ${this.script.service}, so ${version} is only a name.`,
      );
  }

  /** An image that was built or loaded on this machine has no registry. */
  private async pull(part: string): Promise<void> {
    const { config, docker } = this.project;
    const { image, build } = config.services[part]!;
    const former = await docker.findImage(image);
    if (former !== undefined) this.formerImages.set(image, former);
    try {
      await docker.read(["compose", "pull", "--quiet", part]);
    } catch (error) {
      const isPresent = former !== undefined;
      if (!isPresent && !build) throw error;
      this.script.say(
        `Going on with ${isPresent ? "this machine's" : "a build of"} ${image}, because ${messageOf(error)}`,
      );
    }
  }

  /** Compose stops the containers of a network that has changed, even with `--no-recreate`. */
  private async refuseUndrainedStops(): Promise<void> {
    const { config, containers, docker, plan, startsFirst } = this.project;
    const remedy = 'Run "docker compose up -d" at a quiet time, and deploy again';
    const cutOff = findCutOff(config, plan, containers);
    if (cutOff)
      throw new Error(
        `the networks of the Compose file have changed, so the new containers would not reach ${cutOff.name}. ${remedy}`,
      );
    const serves = ({ isStopped, part }: Container) =>
      !isStopped && (plan.strangers.includes(part) || (startsFirst && plan.own.has(part)));
    if (!containers.some(serves)) return;
    // With fewer containers than now, Compose would stop some for that reason.
    const scales = [...plan.own.keys()].map(
      (part) => `--scale=${part}=${containers.filter((one) => one.part === part).length || 1}`,
    );
    const [first] = await docker.findStopped(containers.filter(serves), "--no-recreate", ...scales, ...plan.own.keys());
    if (first !== undefined)
      throw new Error(`a network of the Compose file has changed, so Compose would stop ${first.name}. ${remedy}`);
  }

  /** Compose would start a stopped container again, in its old version. */
  private removeStopped(): Promise<void> {
    const { containers, plan, startsFirst } = this.project;
    const isReplaced = (part: string) => plan.migrations.includes(part) || (startsFirst && plan.own.has(part));
    return this.remove(containers.filter(({ isStopped, part }) => isStopped && isReplaced(part)));
  }

  /** Starts the new containers, after their missing dependencies and their migrations. */
  private async start(): Promise<void> {
    const { docker, envFile, folder, plan, startsFirst, version } = this.project;
    const countOld = (name: string) => (startsFirst ? this.old.filter(({ part }) => part === name).length : 0);
    const scales = [...plan.own].map(([part, count]) => `--scale=${part}=${countOld(part) + count}`);
    const up = (...flags: string[]) => docker.show("compose", "up", ...flags, ...scales, ...plan.own.keys());
    const create = () => up("--no-start", startsFirst ? "--no-recreate" : "--no-deps");
    // Containers that get `.env` by `env_file` would otherwise see the former version, and the next `up` would replace them.
    if (hasEnvFiles(folder)) await envFile.whileVersion(version, create);
    else if (!startsFirst) await create();
    await up("--detach", "--no-recreate");
  }

  /** Fails at once if a new container exits, also if Docker starts it again. */
  private async cutOver(): Promise<CutoverResult> {
    const { docker, plan, startsFirst } = this.project;
    const added = await this.listNew();
    const newIds = added.map(({ name }) => name);
    const [exit, over] = [new AbortController(), new AbortController()];
    for (const name of newIds)
      docker.read(["wait", name], over.signal).then(
        () => exit.abort(`${name} has exited`),
        () => undefined,
      );
    const signal = AbortSignal.any([exit.signal, this.script.signal]);
    const result = await this.script.cutover({ newIds, services: startsFirst ? plan.services : [], signal }).perform();
    over.abort();
    if (result.kind !== "failed") return result;
    const exited = await docker.findExit(added, { countsSuccess: true }).catch(() => undefined);
    return { ...result, reason: exited?.reason ?? result.reason };
  }

  private async fail({ kind, reason }: Exclude<CutoverResult, { kind: "done" }>): Promise<never> {
    const { config, docker, plan, startsFirst } = this.project;
    const added = await this.listNew();
    const ended = (await docker.list(config.name)).filter(({ part }) => plan.migrations.includes(part));
    for (const container of [...ended, ...added]) await this.showLog(container);
    if (kind === "unknown") throw new Error(`${reason}. The old and the new containers stay. Repeat the deploy`);
    if (startsFirst) await this.remove(added, "--force");
    // With a tag that has moved, the next `docker compose up` would start the image that has just failed.
    for (const [image, id] of this.formerImages) await docker.read(["tag", id, image]).catch(() => undefined);
    throw new Error(reason);
  }

  private async startFollowers(): Promise<void> {
    const { config, containers, docker, plan } = this.project;
    await docker.show("compose", "up", "--detach", "--no-deps", ...plan.followers);
    const isNew = ({ id, part }: Container) =>
      plan.followers.includes(part) && !containers.some((one) => one.id === id);
    const added = (await docker.list(config.name)).filter(isNew);
    if (added.length > 0) await sleep(followerMs);
    const exited = await docker.findExit(added, { countsSuccess: false });
    if (exited === undefined) return;
    await this.showLog(exited.container);
    throw new Error(`${exited.reason}. ${this.script.service} already serves the new version`);
  }

  private async showLog({ name }: Container): Promise<void> {
    const log = await this.project.docker.read(["logs", `--tail=${logLines}`, name]).catch(() => undefined);
    const lines = `${log?.stdout ?? ""}${log?.stderr ?? ""}`.split(/\r?\n/).filter(Boolean);
    if (lines.length > 0) this.script.say(`The log of ${name} ends with:`);
    for (const line of lines) this.script.say(`  ${line}`);
  }

  private async noteOutdated(): Promise<void> {
    const { containers, docker, plan } = this.project;
    if (plan.untouched.length === 0) return;
    const outdated = await docker.findStopped(containers, "--no-deps", ...plan.untouched).catch(() => []);
    for (const part of new Set(outdated.map((one) => one.part))) {
      const remedy = plan.strangers.includes(part) ? "Deploy its service" : `Run "docker compose up -d ${part}"`;
      this.script.say(
        `${part} keeps running, although the Compose file or its variables have changed. ${remedy} to replace it.`,
      );
    }
  }

  private async listNew(): Promise<Container[]> {
    const { config, docker, plan, startsFirst } = this.project;
    const isOld = (name: string) => startsFirst && this.old.some((one) => one.name === name);
    return (await docker.list(config.name)).filter(({ name, part }) => plan.own.has(part) && !isOld(name));
  }

  /** Without `--force`, each container gets its stop signal and its time. Volumes stay. */
  private async remove(containers: readonly Container[], ...flags: string[]): Promise<void> {
    const { docker } = this.project;
    const running = flags.length > 0 ? [] : containers.filter(({ isStopped }) => !isStopped);
    if (running.length > 0) await docker.read(["stop", ...running.map(({ name }) => name)]);
    if (containers.length > 0) await docker.read(["rm", "--force", ...containers.map(({ name }) => name)]);
  }
}

/** The output of `docker compose config` does not show this. */
function hasEnvFiles(folder: string): boolean {
  const files = readdirSync(folder, { withFileTypes: true }).filter((one) => /\.ya?ml$/i.test(one.name));
  return files.some(({ name }) => readFileSync(join(folder, name), "latin1").includes("env_file"));
}
