/** Reads all that a deploy must know of a Compose project. It changes nothing. */

import { realpathSync, statSync } from "node:fs";
import type { Terminal } from "../command.ts";
import type { DeployScript } from "../run/in-deploy.ts";
import { Docker } from "./docker.ts";
import { EnvFile } from "./env-file.ts";
import { readUpstreams } from "./nginx.ts";
import { type Config, findNeeded, type Part, planDeploy, readConfig } from "./plan.ts";

export type Project = Readonly<Awaited<ReturnType<typeof readProject>>>;

export async function readProject(
  path: string,
  version: string,
  script: DeployScript,
  variables: Terminal["environment"],
) {
  if (!statSync(path, { throwIfNoEntry: false })?.isDirectory())
    throw new Error(`${path} is not a folder. Check the name of the service, or put its compose.yaml there`);
  const folder = realpathSync(path);
  const envFile = new EnvFile(folder);
  const docker = new Docker(folder, { ...variables, VERSION: version });
  const readBoth = (...flags: string[]) =>
    Promise.all([configOf(docker, ...flags), configOf(docker.with({ VERSION: `${version}0` }), ...flags)]);
  const [[config, other], deployStatus] = await Promise.all([readBoth().catch(explainNoFile), script.cutover().look()]);
  const containers = await docker.list(config.name);
  // These parts were started with --profile, or are gone from the file.
  const hidden = containers.flatMap(({ isStopped, part }) => (isStopped || part in config.services ? [] : part));
  if (hidden.length > 0) {
    const [all, otherAll] = await readBoth("--profile=*").catch(() => [config, other] as const);
    addParts(config, all, hidden);
    addParts(other, otherAll, hidden);
  }
  // The output of Compose shows `env_file` only by its variables.
  const getsEnvFile = ({ environment }: Part) => envFile.names.every((name) => name in environment);
  // A line such as RELEASE=${VERSION} in `.env` is no reason to replace a database.
  for (const [name, part] of Object.entries(other.services).filter(([, one]) => getsEnvFile(one)))
    for (const key of envFile.names)
      if (key !== "VERSION") part.environment[key] = config.services[name]?.environment[key];
  const plan = planDeploy(script.service, config, other, containers);
  // To Compose, the old containers of a renamed part are orphans.
  const isRenamed = plan.old.some(({ part }) => !plan.own.has(part));
  const neighbours = containers.filter(({ isStopped, part }) => !isStopped && !plan.own.has(part));
  return {
    script,
    deployStatus,
    startsFirst: deployStatus.plan !== undefined,
    folder,
    version,
    docker: isRenamed ? docker.with({ COMPOSE_REMOVE_ORPHANS: "false" }) : docker,
    envFile,
    passesEnvFile: Object.values(config.services).some(getsEnvFile),
    isSet: (variable: string) => Boolean(variables[variable]) || envFile.names.includes(variable),
    config,
    /** The same file with another version. */
    other,
    /** As they were before the deploy. */
    containers,
    upstreams: await readUpstreams(docker, neighbours),
    plan,
  };
}

/** `unset` has the variables that the file uses without a value or a default. */
export async function configOf(docker: Docker, ...flags: string[]) {
  const { stdout, stderr } = await docker.read(["compose", ...flags, "config", "--format=json"]);
  const unset = [...stderr.matchAll(/(\w+)\\?" variable is not set/g)].map(([, name]) => name!);
  return { ...readConfig(stdout), unset: [...new Set(unset)] };
}

function explainNoFile(error: Error): never {
  if (!error.message.includes("no configuration file provided")) throw error;
  throw new Error(`${error.message}. If the file is not compose.yaml, add COMPOSE_FILE=NAME to the project's .env`);
}

function addParts(config: Config, all: Config, parts: readonly string[]): void {
  for (const name of [...parts, ...findNeeded(all, parts)])
    if (all.services[name]) config.services[name] ??= all.services[name];
  Object.assign(config, { networks: all.networks, volumes: all.volumes });
}
