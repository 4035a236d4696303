/** Makes all calls of `docker compose`, so that each sees the same project, and answers in the same form. */

import { type Config, nameBuiltImages, readConfig } from "./config.ts";
import type { Container } from "./container.ts";
import type { Docker } from "./docker.ts";
import type { Environment } from "./engine.ts";

/** What a call has in place of Compose's own choice in the project's folder. */
interface Choice {
  readonly name?: string;
  readonly files?: readonly string[];
  /** They replace `.env`. */
  readonly envFiles?: readonly string[];
  /** Only for reading the file. Other commands name their parts, which enables the profiles of those. */
  readonly profiles?: readonly string[];
  readonly variables?: Environment;
}

export class Compose {
  private readonly docker: Docker;
  private readonly choice: Choice;

  constructor(docker: Docker, choice: Choice) {
    this.docker = docker;
    this.choice = choice;
  }

  with(choice: Choice): Compose {
    const variables = { ...this.choice.variables, ...choice.variables };
    return new Compose(this.docker, { ...this.choice, ...choice, variables });
  }

  /** Shows the output to the caller of the deploy. Rejects if the command fails. */
  show(...args: string[]): Promise<void> {
    const { docker, command } = this.prepare(args);
    return docker.show(...command);
  }

  /** Rejects with the command's message if it fails. */
  read(...args: string[]): Promise<{ stdout: string; stderr: string }> {
    const { docker, command } = this.prepare(args);
    return docker.read(command);
  }

  /** `unset` has the variables that the file uses without a value or a default. */
  async config(): Promise<Config & { unset: string[] }> {
    const { stdout, stderr } = await this.read("config", "--format=json");
    const config = readConfig(stdout);
    const hasUnnamedImage = Object.values(config.services).some(({ build, image }) => build && image === "");
    if (hasUnnamedImage) nameBuiltImages(config, (await this.read("config", "--images")).stdout.split(/\s+/));
    const unset = [...stderr.matchAll(/(\w+)\\?" variable is not set/g)].map(([, name]) => name!);
    return { ...config, unset: [...new Set(unset)] };
  }

  /** Returns those of the containers that `up` would stop. The arguments must name the part of at least one of them. */
  async findStopped(containers: readonly Container[], ...args: string[]): Promise<Container[]> {
    const { stdout, stderr } = await this.read("--dry-run", "up", "--no-start", ...args);
    const steps = [...(stdout + stderr).matchAll(/Container (\S+) +(\w+)/g)];
    // Compose has a line for each running container that it keeps.
    const expectsSteps = containers.some(({ part, status }) => status === "running" && args.includes(part));
    if (expectsSteps && steps.length === 0)
      throw new Error(
        '"docker compose --dry-run up" does not say which containers it would stop. Use Compose 2.20 or later, without a wrapper that changes its output',
      );
    const names = steps.flatMap(([, name, step]) => (step === "Stopping" || step === "Recreate" ? name : []));
    return containers.filter(({ name }) => names.includes(name));
  }

  private prepare(args: readonly string[]) {
    const { envFiles = [], files = [], name, profiles = [], variables } = this.choice;
    const docker = this.docker.with({
      ...variables,
      COMPOSE_ANSI: "never",
      COMPOSE_PROGRESS: "plain",
      ...(name && { COMPOSE_PROJECT_NAME: name }),
      // With the flag --file, Compose would skip the `.env` of this folder. Its labels separate files by commas too.
      ...(files.length > 0 && { COMPOSE_FILE: files.join(","), COMPOSE_PATH_SEPARATOR: "," }),
    });
    const flags = [
      ...envFiles.map((path) => `--env-file=${path}`),
      ...(args[0] === "config" ? profiles.map((profile) => `--profile=${profile}`) : []),
    ];
    return { docker, command: ["compose", ...flags, ...args] };
  }
}
