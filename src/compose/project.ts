/** Reads the Compose file, the containers and the deploy's status, and plans the deploy. It changes no container. */

import { realpathSync, statSync } from "node:fs";
import { messageOf } from "../base/errors.ts";
import type { CutoverStatus } from "../rpc/cutover.ts";
import { instanceKey } from "../services/instances.ts";
import { Compose } from "./compose.ts";
import {
  type ComposeService,
  type Config,
  findDependencies,
  isFetchedAtEachStart,
  serviceNamesInLabels,
} from "./config.ts";
import type { Container } from "./container.ts";
import type { DeployScript } from "./deploy-script.ts";
import { Docker } from "./docker.ts";
import type { Engine, Environment } from "./engine.ts";
import { EnvFile } from "./env-file.ts";
import { readRecord, recordPathOf } from "./image-record.ts";
import { readUpstreams } from "./nginx.ts";
import { planDeploy } from "./plan.ts";
import { Secrets } from "./secrets.ts";
import { refuseSharedName } from "./shared-name.ts";
import { restoreOverrideFile, withSiteLogin } from "./site-folder.ts";

export type Project = Readonly<Awaited<ReturnType<typeof readProject>>>;

interface Machine {
  readonly engine: Engine;
  /** The environment variables of the deploy's script. */
  readonly variables: Environment;
}

export async function readProject(path: string, version: string, script: DeployScript, { engine, variables }: Machine) {
  const folder = resolveFolder(path);
  const envFile = new EnvFile(folder);
  const secrets = new Secrets([folder, script.service, version]);
  secrets.add(envFile.entries);
  restoreOverrideFile(folder, script.say);
  const output = { say: script.say, hide: (text: string) => secrets.hide(text) };
  const docker = new Docker(engine, folder, withSiteLogin(variables, folder), output);
  const compose = new Compose(docker, { variables: { VERSION: version } });
  const readAs = (VERSION: string, profiles: string[]) => compose.with({ profiles, variables: { VERSION } }).config();
  const readBoth = (...profiles: string[]) => Promise.all([readAs(version, profiles), readAs(`${version}0`, profiles)]);
  const [[config, otherVersionConfig], status, listed] = await Promise.all([
    readBoth().catch(explainNoFile),
    script.cutover().readStatus(),
    docker.listAll().catch(() => undefined),
  ]);
  const deployStatus = withoutUnrecordedRollback(status, version, folder, script);
  const allContainers = listed ?? (await listRelevant(docker, config.name));
  const containers = allContainers.filter(({ isOneOff, project }) => project === config.name && !isOneOff);
  const running = containers.filter(({ isStopped }) => !isStopped);
  const profileProblem = await addOtherProfiles(running, [config, otherVersionConfig], () => readBoth("*"));
  secrets.addConfig(config);
  ignoreEnvFileChanges(otherVersionConfig, config, envFile);
  const imageLabels = await readImageLabels(docker, config, containers);
  const plan = planDeploy(script.service, config, otherVersionConfig, {
    containers,
    imageLabels,
    isDown: isDown(deployStatus),
  });
  refuseSharedName({ config, containers, plan }, script.service, folder);
  // Compose sees the old containers of a renamed Compose service as orphans, but must keep them until the cutover.
  const isRenamed = plan.old.some(({ composeService }) => !plan.own.has(composeService));
  const neighbours = running.filter(({ composeService }) => !plan.own.has(composeService));
  const foreign = allContainers.filter((one) => !one.isStopped && !plan.old.includes(one));
  const keepsImages =
    deployStatus.isRestart ||
    deployStatus.isRollback ||
    plan.versioned.some((name) => isFetchedAtEachStart(config.services[name]!));
  return {
    script,
    deployStatus,
    startsFirst: deployStatus.plan !== undefined,
    folder,
    version,
    docker,
    compose: compose.with({
      name: config.name,
      keepsImages,
      profiles: [...new Set(Object.values(config.services).flatMap(({ profiles }) => profiles))],
      variables: isRenamed ? { COMPOSE_REMOVE_ORPHANS: "false" } : {},
    }),
    envFile,
    passesEnvFile: Object.values(config.services).some((composeService) => getsEnvFile(composeService, envFile)),
    isSet: (variable: string) => Boolean(variables[variable]) || envFile.names.includes(variable),
    /** The folder that `~` means in this deploy. */
    home: variables["HOME"] ?? "/",
    config,
    /** The Compose file read with another VERSION. A comparison with `config` shows what depends on the version. */
    otherVersionConfig,
    /** Why running Compose services of other profiles are missing in `config`, with the way out. */
    profileProblem,
    /** The project's containers as they were before the deploy. */
    containers,
    /** All containers of the machine as they were before the deploy, including those that Compose has not created. */
    allContainers,
    /** The host ports of the machine's other services. */
    takenPorts: foreign.flatMap(({ servicePorts }) => servicePorts),
    upstreams: await readUpstreams(docker, neighbours),
    plan,
  };
}

function resolveFolder(path: string): string {
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory()) return realpathSync(path);
  throw new Error(`${path} is not a folder. Check the name of the service, or put its compose.yaml there`);
}

/** A machine that catches up with a rollback may never have run that version. It then pulls, as in a deploy. */
function withoutUnrecordedRollback(status: CutoverStatus, version: string, folder: string, script: DeployScript) {
  if (!status.isCatchUp || !status.isRollback) return status;
  const record = readRecord(recordPathOf({ deployStatus: status, folder, script }), () => undefined);
  return { ...status, isRollback: record?.kept.some((one) => one.version === version) === true };
}

/** For a machine with a damaged container, which Docker cannot inspect. Another site's container must not stop a deploy. */
async function listRelevant(docker: Docker, project: string): Promise<Container[]> {
  const [own, running] = await Promise.all([docker.list(project), docker.listRunning()]);
  return [...own, ...running.filter(({ id }) => !own.some((one) => one.id === id))];
}

/**
 * If the configurations lack a running Compose service, that service was started with --profile, or removed from the
 * file. Adds those of the first kind. Resolves to the problem if that fails.
 */
async function addOtherProfiles(
  running: readonly Container[],
  configs: readonly [Config, Config],
  readAllProfiles: () => Promise<readonly [Config, Config]>,
): Promise<string | undefined> {
  const hidden = running.map(({ composeService }) => composeService).filter((name) => !(name in configs[0].services));
  if (hidden.length === 0) return undefined;
  try {
    for (const [index, all] of (await readAllProfiles()).entries()) addComposeServices(configs[index]!, all, hidden);
    return undefined;
  } catch (error) {
    return `${[...new Set(hidden)].join(", ")} would keep the old version, because Compose cannot read the file with all profiles: ${messageOf(error)}. Correct that, or stop the containers that you no longer need`;
  }
}

function explainNoFile(error: Error): never {
  if (!error.message.includes("no configuration file provided")) throw error;
  throw new Error(`${error.message}. If the file is not compose.yaml, add COMPOSE_FILE=NAME to the project's .env`);
}

/**
 * Whether a Compose service seems to get `.env` through `env_file`. `docker compose config` prints only the resulting
 * variables, so this checks that the service has all variables of `.env`.
 */
function getsEnvFile({ environment }: ComposeService, envFile: EnvFile): boolean {
  return envFile.names.every((name) => name in environment);
}

/**
 * Copies the variables that come from `.env`, except VERSION, from `config` to `otherVersionConfig`. Otherwise a line
 * such as RELEASE=${VERSION} in `.env` would make a database seem to depend on the version, and the deploy would
 * replace it.
 */
function ignoreEnvFileChanges(otherVersionConfig: Config, config: Config, envFile: EnvFile): void {
  const keys = envFile.names.filter((key) => key !== "VERSION");
  for (const [name, composeService] of Object.entries(otherVersionConfig.services)) {
    if (!getsEnvFile(composeService, envFile)) continue;
    for (const key of keys) composeService.environment[key] = config.services[name]?.environment[key];
  }
}

function addComposeServices(config: Config, all: Config, composeServices: readonly string[]): void {
  for (const name of [...composeServices, ...findDependencies(all, composeServices)])
    if (all.services[name]) config.services[name] ??= all.services[name];
  Object.assign(config, { networks: all.networks, volumes: all.volumes });
}

/**
 * Resolves to the Docker labels of each Compose service's image. Only the labels serf.service matter, so it skips a
 * container if the Compose file sets all of those. If an image has been deleted, the container's labels are used.
 */
async function readImageLabels(docker: Docker, config: Config, containers: readonly Container[]) {
  const instances = containers.filter(({ composeService, labels }) => {
    const others = Object.entries(labels).filter(([key]) => config.services[composeService]?.labels[key] === undefined);
    return serviceNamesInLabels(Object.fromEntries(others)).length > 0;
  });
  const images = await docker.findImages(instances.map(({ imageId }) => imageId));
  return new Map(instances.map((one) => [one.composeService, images.get(one.imageId)?.labels ?? one.labels]));
}

function isDown({ down, fresh, old }: CutoverStatus): boolean {
  return down.length > 0 && [...old, ...fresh].every((one) => down.includes(instanceKey(one)));
}
