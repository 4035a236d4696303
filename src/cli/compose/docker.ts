/** Runs the commands `docker` and `docker compose` for one project. No shell reads their arguments. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { addAbortSignal } from "node:stream";
import { text } from "node:stream/consumers";
import { type Container, readContainers } from "./container.ts";

type Environment = Readonly<Record<string, string | undefined>>;

export class Docker {
  private readonly folder: string;
  private readonly environment: Environment;

  constructor(folder: string, environment: Environment) {
    this.folder = folder;
    this.environment = environment;
  }

  with(variables: Environment): Docker {
    return new Docker(this.folder, { ...this.environment, ...variables });
  }

  /** Shows the output to the caller of the deploy. Rejects if the command fails. */
  async show(...args: string[]): Promise<void> {
    const child = spawn("docker", args, { ...this.options, stdio: ["ignore", "inherit", "inherit"] });
    const [code] = await once(child, "close").catch(explainStart);
    if (code !== 0) throw new Error(`"docker ${args.join(" ")}" has failed`);
  }

  /** Rejects with the command's message if it fails. */
  async read(args: readonly string[], signal?: AbortSignal): Promise<{ stdout: string; stderr: string }> {
    const { code, stdout, stderr } = await this.run(args, signal);
    if (code !== 0) throw failure(args, stderr);
    return { stdout, stderr };
  }

  /** Returns the containers of one project or of all, without those of `docker compose run`. */
  async list(project?: string): Promise<Container[]> {
    const labels = [project ? `project=${project}` : "project", "oneoff=False"];
    const filters = labels.map((one) => `--filter=label=com.docker.compose.${one}`);
    const ids = (await this.read(["ps", "--all", "--quiet", ...filters])).stdout.split("\n").filter(Boolean);
    if (ids.length === 0) return [];
    const args = ["container", "inspect", ...ids];
    const { code, stdout, stderr } = await this.run(args);
    // A container can be removed between the two commands. Docker then fails, but prints the others.
    const isOnlyGone = stderr
      .trim()
      .split("\n")
      .every((line) => /no such container/i.test(line));
    if (code !== 0 && !isOnlyGone) throw failure(args, stderr);
    return readContainers(stdout);
  }

  /** Returns those of the containers that `docker compose up` with these arguments would stop. */
  async findStopped(containers: readonly Container[], ...args: string[]): Promise<Container[]> {
    const { stdout, stderr } = await this.read(["compose", "--ansi=never", "--dry-run", "up", "--no-start", ...args]);
    const names = [...(stdout + stderr).matchAll(/Container (\S+) +(?:Stopping|Recreate)/g)].map(([, name]) => name);
    return containers.filter(({ name }) => names.includes(name));
  }

  /** Resolves to undefined if this machine lacks the image. Each digest has the form REPOSITORY@HASH. */
  async findImage(image: string): Promise<{ id: string; digests: string[] } | undefined> {
    const format = "--format={{.Id}}{{range .RepoDigests}} {{.}}{{end}}";
    const found = await this.read(["image", "inspect", format, image]).catch(() => undefined);
    const [id, ...digests] = found?.stdout.trim().split(" ") ?? [];
    return id ? { id, digests } : undefined;
  }

  private async run(args: readonly string[], signal?: AbortSignal) {
    const child = spawn("docker", args, { ...this.options, signal, stdio: ["ignore", "pipe", "pipe"] });
    const ended = once(child, "close").catch(explainStart);
    // If docker is a wrapper, the signal does not reach the real command, whose pipes would keep this process alive.
    if (signal) for (const pipe of [child.stdout, child.stderr]) addAbortSignal(signal, pipe);
    const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), ended]);
    return { code, stdout, stderr };
  }

  private get options() {
    return { cwd: this.folder, env: { ...this.environment, PWD: this.folder } };
  }
}

function failure(args: readonly string[], stderr: string): Error {
  // Compose prints its progress first, and can spread its error over several lines.
  const error = stderr
    .replace(/^ +(Image|Container|Network|Volume) .*/gm, "")
    .trim()
    .replace(/\s+/g, " ");
  return new Error(`"docker ${args.join(" ")}" has failed: ${error}`);
}

function explainStart(error: NodeJS.ErrnoException): never {
  throw error.code === "ENOENT" ? new Error("docker is not in the agent's PATH. Install Docker with Compose") : error;
}
