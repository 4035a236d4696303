/** Runs the commands `docker` and `docker compose` for one project. No shell reads their arguments. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { addAbortSignal } from "node:stream";
import { text } from "node:stream/consumers";

type Environment = Readonly<Record<string, string | undefined>>;

export interface Container {
  readonly id: string;
  readonly name: string;
  /** The service in the Compose file. */
  readonly part: string;
  readonly isStopped: boolean;
  readonly networks: readonly string[];
  /** Only those that name services. */
  readonly labels: Readonly<Record<string, string>>;
}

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
    const child = spawn("docker", args, { ...this.options, signal, stdio: ["ignore", "pipe", "pipe"] });
    const ended = once(child, "close").catch(explainStart);
    // If docker is a wrapper, the signal does not reach the real command, whose pipes would keep this process alive.
    if (signal) for (const pipe of [child.stdout, child.stderr]) addAbortSignal(signal, pipe);
    const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), ended]);
    // Compose prints its progress first, and can spread its error over several lines.
    const error = stderr
      .replace(/^ +(Image|Container|Network|Volume) .*/gm, "")
      .trim()
      .replace(/\s+/g, " ");
    if (code !== 0) throw new Error(`"docker ${args.join(" ")}" has failed: ${error}`);
    return { stdout, stderr };
  }

  /** Returns the containers of a project, without those of `docker compose run`. */
  async list(project: string): Promise<Container[]> {
    const filters = [`project=${project}`, "oneoff=False"].map((one) => `--filter=label=com.docker.compose.${one}`);
    const format =
      '{{.ID}}\t{{.Networks}}\t{{.Names}}\t{{.Label "com.docker.compose.service"}}\t{{.State}}\t{{json .Labels}}';
    const { stdout } = await this.read(["ps", "--all", "--no-trunc", ...filters, "--format", format]);
    return stdout.split("\n").flatMap((line) => {
      const [id = "", networks = "", names = "", part, state = "", labels = ""] = line.split("\t");
      if (part === undefined) return [];
      const found = [...labels.matchAll(/[",](serf\.service(?:\.[^=,]*)?)=([^,"]*)/g)];
      return {
        // Links add names such as "other/alias".
        name: names.split(",").find((name) => !name.includes("/")) ?? names,
        id,
        networks: networks.split(","),
        part,
        isStopped: ["created", "exited", "dead"].includes(state),
        labels: Object.fromEntries(found.map(([, key, value]) => [key, value])),
      };
    });
  }

  /** Returns those of the containers that `docker compose up` with these arguments would stop. */
  async findStopped(containers: readonly Container[], ...args: string[]): Promise<Container[]> {
    const { stdout, stderr } = await this.read(["compose", "--ansi=never", "--dry-run", "up", "--no-start", ...args]);
    const names = [...(stdout + stderr).matchAll(/Container (\S+) +(?:Stopping|Recreate)/g)].map(([, name]) => name);
    return containers.filter(({ name }) => names.includes(name));
  }

  /** Returns how the first of these new containers has ended, also if Docker has started it again. */
  async findExit(containers: readonly Container[], { countsSuccess }: { readonly countsSuccess: boolean }) {
    for (const container of containers) {
      const format = "--format={{.State.Status}} {{.State.ExitCode}} {{.RestartCount}}";
      const [status, code, restarts] = (await this.read(["inspect", format, container.id])).stdout.trim().split(" ");
      const hasEnded = (status === "exited" || status === "restarting") && (countsSuccess || code !== "0");
      // A restart clears the exit code.
      if (hasEnded || (status === "running" && restarts !== "0"))
        return { container, reason: `${container.name} has exited${hasEnded ? ` with code ${code}` : ""}` };
    }
    return undefined;
  }

  /** Resolves to undefined if this machine lacks the image. */
  async findImage(image: string): Promise<string | undefined> {
    const found = await this.read(["image", "inspect", "--format={{.Id}}", image]).catch(() => undefined);
    return found?.stdout.trim();
  }

  private get options() {
    return { cwd: this.folder, env: { ...this.environment, PWD: this.folder } };
  }
}

function explainStart(error: NodeJS.ErrnoException): never {
  throw error.code === "ENOENT" ? new Error("docker is not in the agent's PATH. Install Docker with Compose") : error;
}
