/**
 * The container engine of examples and tests: a Podman in namespaces and folders of its own, which takes root.
 * With SERF_TS_USE_DOCKER=1, it is the machine's engine if the docker command reaches one.
 * The scripts of both are in `engine`.
 */

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { eventually } from "./hosts.ts";
import { isInstalled } from "./programs.ts";

const scripts = fileURLToPath(new URL("engine", import.meta.url));
const images = fileURLToPath(new URL("../../out/cache/serf-ts/images", import.meta.url));
const programs = "podman runc netavark iptables apt-get npm bash tar awk ip mount flock nsenter setpriv unshare".split(
  " ",
);
const outputBytesMax = 64 * 1024 * 1024;

export interface ContainerEngine {
  /** The engine's name and version. */
  readonly title: string;
  /** Runs the docker command and returns its output without the last line break. Rejects with its error text. */
  docker(...words: readonly string[]): Promise<string>;
  /** Builds the Dockerfile of a folder. */
  build(tag: string, folder: string): Promise<void>;
  /** Runs a program where `docker` works and published ports of containers are on localhost. Returns its output. */
  run(program: string, ...args: readonly string[]): Promise<string>;
  /** Opens a shell there in this terminal, or runs one command in it. */
  shell(command?: string): Promise<void>;
  /** Removes the containers and images that were made here, and no others. An engine of its own ends. */
  close(): Promise<void>;
}

/** Undefined if the machine has no engine and cannot run one. */
export async function openEngine(): Promise<ContainerEngine | undefined> {
  const machineEngine = process.env["SERF_TS_USE_DOCKER"] === "1" ? await openMachineEngine() : undefined;
  return machineEngine ?? (await openOwnEngine());
}

async function openMachineEngine(): Promise<ContainerEngine | undefined> {
  const version = await readVersion(process.env).catch(() => undefined);
  if (version === undefined) return undefined;
  const label = `serf-ts=${process.pid}`;
  const env = { ...withPath(join(scripts, "machine")), SERF_TS_LABEL: label };
  const engine = createEngine(`Docker ${version}`, env, [], async () => {
    const ids = await engine.docker("ps", "--all", "--quiet", "--filter", `label=${label}`);
    if (ids !== "") await engine.docker("rm", "--force", "--volumes", ...ids.split("\n"));
    await engine.docker("image", "prune", "--all", "--force", "--filter", `label=${label}`);
  });
  return engine;
}

async function openOwnEngine(): Promise<ContainerEngine | undefined> {
  if (process.platform !== "linux" || process.getuid?.() !== 0 || !programs.every(isInstalled)) return undefined;
  const trial = output("unshare --net --mount mount -t tmpfs tmpfs /run".split(" "), process.env);
  const mayMakeNamespaces = await trial.then(
    () => true,
    () => false,
  );
  if (!mayMakeNamespaces) return undefined;

  const shared = {
    ...withPath(scripts),
    SERF_TS_IMAGES: images,
    SERF_TS_NETWORK: `/proc/${process.pid}/ns/net`,
  };
  await output([join(scripts, "make-base-images")], shared);

  const folder = await mkdtemp(join(tmpdir(), "serf-ts-engine-"));
  const env = { ...shared, DOCKER_HOST: `unix://${folder}/socket` };
  // `start` gets SIGTERM when this program dies, but no Ctrl-C: the containers end first.
  const command = ["--pdeathsig", "TERM", "unshare", "--net", "--mount", join(scripts, "start"), folder];
  const service = spawn("setpriv", command, { env, stdio: ["ignore", "ignore", "pipe"], detached: true });
  let errors = "";
  service.stderr.setEncoding("utf8").on("data", (text: string) => {
    errors = `${errors}${text}`.slice(-2000);
  });
  const hasEnded = () => service.exitCode !== null || service.signalCode !== null;
  const close = async () => {
    if (!hasEnded() && service.kill()) await once(service, "exit");
  };
  try {
    await eventually("the container engine to start", () => hasEnded() || existsSync(join(folder, "socket")));
    if (hasEnded()) throw new Error(`the container engine did not start: ${errors}`);
    const inside = ["nsenter", "--net", "--target", String(service.pid)];
    return createEngine(`Podman ${await readVersion(env)}`, env, inside, close);
  } catch (error) {
    await close();
    throw error;
  }
}

/** `inside` are the words that run a program where published ports are on localhost. */
function createEngine(
  title: string,
  env: NodeJS.ProcessEnv,
  inside: readonly string[],
  close: () => Promise<void>,
): ContainerEngine {
  const run = (...words: readonly string[]) => output([...inside, ...words], env);
  return {
    title,
    run,
    close,
    docker: (...words) => run("docker", ...words),
    async build(tag, folder) {
      await run("docker", "build", "--tag", tag, folder);
    },
    async shell(command) {
      const shell = process.env["SHELL"] ?? "sh";
      const [program = shell, ...args] = [...inside, shell, ...(command === undefined ? [] : ["-c", command])];
      const [status] = await once(spawn(program, args, { env, stdio: "inherit" }), "exit");
      if (command !== undefined && status !== 0) throw new Error(`${command} ended with ${status}`);
    },
  };
}

function readVersion(env: NodeJS.ProcessEnv): Promise<string> {
  return output(["docker", "version", "--format", "{{.Server.Version}}"], env);
}

async function output([program = "", ...args]: readonly string[], env: NodeJS.ProcessEnv): Promise<string> {
  const { stdout } = await promisify(execFile)(program, args, { env, maxBuffer: outputBytesMax });
  return stdout.trimEnd();
}

/** The environment of this program, with a folder whose programs come first. */
function withPath(folder: string): NodeJS.ProcessEnv {
  return { ...process.env, PATH: [folder, process.env["PATH"]].join(delimiter) };
}
