/**
 * The machines of this example. They are containers if this computer has an engine, otherwise network namespaces.
 * Both kinds have the same addresses and names, and see the same two folders: this clone and `folder`.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { symlink, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type ContainerEngine, openEngine } from "../shared/containers.ts";
import { Hosts, requireHosts } from "../shared/hosts.ts";
import { isInstalled, requirePrograms } from "../shared/programs.ts";

const here = dirname(fileURLToPath(import.meta.url));
export const root = join(here, "../..");
const image = "serf-ts-deploy-pipeline";
/** Makes the image `busybox` from Debian's package, so that no registry on the internet is needed. */
const importBase =
  "mkdir -p /tmp/busybox/bin && cp /bin/busybox /tmp/busybox/bin && " +
  "tar -C /tmp/busybox -c . | podman import --quiet - docker.io/library/busybox";
const prefix = "10.79.0";
const addresses = { master: 2, build: 3, store: 4, serve: 5, git: 8, chat: 9 };
export type Machine = keyof typeof addresses;

export const addressOf = (machine: Machine) => `${prefix}.${addresses[machine]}`;

export interface Setup {
  /** Machines find their names in the file `hosts` here, and write their output into `logs`. */
  readonly folder: string;
  readonly env: Readonly<Record<string, string>>;
}

export interface Machines {
  /** The engine and its version. */
  readonly title: string;
  /** Images and containers are real. */
  readonly hasEngine: boolean;
  /** Runs a command as the first process of a new machine. */
  start(machine: Machine, command: readonly string[]): Promise<void>;
  /** Runs a command in a machine, and returns its output without the last line break. Rejects if it fails. */
  run(machine: Machine, ...words: readonly string[]): Promise<string>;
  /** Opens a shell in a machine for the user of this program, until it ends. */
  shell(machine: Machine): Promise<void>;
  close(): Promise<void>;
}

/** Containers bring these programs along. Network namespaces take them from this computer. */
export const namespacePrograms = ["bash", "tar", "curl"];

/** Returns the engine, or undefined for network namespaces. Ends the example as skipped if it can use neither. */
export async function openEngineOrHosts(): Promise<ContainerEngine | undefined> {
  requirePrograms("git", "openssl");
  const engine = await openEngine();
  if (engine === undefined) await requireHosts(...namespacePrograms);
  // Podman needs catatonit for `--init`.
  else if (engine.title.startsWith("Podman") && !isInstalled("catatonit")) {
    await engine.close();
    requirePrograms("catatonit");
  }
  return engine;
}

/** Without an engine, the machines are network namespaces. */
export async function createMachines(setup: Setup, engine: ContainerEngine | undefined): Promise<Machines> {
  const names = Object.keys(addresses).map((name) => `${addressOf(name as Machine)} ${name}\n`);
  await writeFile(join(setup.folder, "hosts"), `127.0.0.1 localhost\n${names.join("")}`);
  return engine === undefined ? createNamespaces(setup) : createContainers(setup, engine);
}

/** The engine needs no setup: Podman in the containers of `build` and `serve` builds and runs the images. */
async function createContainers({ folder, env }: Setup, engine: ContainerEngine): Promise<Machines> {
  const id = basename(folder).toLowerCase();
  const started = new Set<string>();
  await engine.build(image, here);
  await engine.docker("network", "create", "--subnet", `${prefix}.0/24`, id);
  const volumes = [`${root}:${root}:ro`, `${folder}:${folder}`, `${folder}/hosts:/etc/hosts:ro`, "/var/lib/containers"];
  const shared = [
    ...["--detach", "--init", "--stop-signal", "KILL", "--network", id],
    ...volumes.flatMap((volume) => ["--volume", volume]),
    ...Object.entries(env).flatMap(([name, value]) => ["--env", `${name}=${value}`]),
  ];
  return {
    title: engine.title,
    hasEngine: true,
    start: async (machine, command) => {
      const name = `${id}-${machine}`;
      started.add(name);
      const own = ["--name", name, "--hostname", machine, "--ip", addressOf(machine)];
      // Containers in a container need these rights.
      if (machine === "build" || machine === "serve") own.push("--privileged");
      await engine.docker("run", ...shared, ...own, image, ...command);
      if (machine === "build") await engine.docker("exec", name, "sh", "-c", importBase);
    },
    run: (machine, ...words) => engine.docker("exec", `${id}-${machine}`, ...words),
    shell: (machine) => engine.shell(`docker exec --interactive --tty ${id}-${machine} bash || true`),
    close: async () => {
      await engine.docker("rm", "--force", "--volumes", ...started);
      await engine.docker("network", "rm", id);
      await engine.close();
    },
  };
}

/** `outside/no-engine.mjs` plays Podman and the registry here. */
async function createNamespaces({ folder, env }: Setup): Promise<Machines> {
  for (const name of ["podman", "docker-registry"])
    await symlink(join(here, "outside/no-engine.mjs"), join(folder, "bin", name));
  const hosts = await Hosts.create(prefix);
  // Commands that are run later have the /etc of this computer.
  const setUp = 'mount --bind "$0/hosts" /etc/hosts && PATH=$0/bin:$PATH LOGS=$0/logs exec "$@"';
  const enter = ["sh", "-c", setUp, folder] as const;
  const firstBoot = ["sh", join(here, "first-boot.sh"), folder];
  return {
    title: "network namespaces, without a container engine",
    hasEngine: false,
    start: async (machine, command) => {
      await hosts.start(machine, [...firstBoot, machine, ...command], { address: addressOf(machine), env });
    },
    run: async (machine, ...words) => (await hosts.host(machine).run(...enter, ...words)).trimEnd(),
    shell: async (machine) => {
      const namespace = (await hosts.host(machine).run("ip", "netns", "identify")).trim();
      const words = ["netns", "exec", namespace, ...enter, "bash"];
      await once(spawn("ip", words, { env: { ...process.env, ...env }, stdio: "inherit" }), "exit");
    },
    close: () => hosts.close(),
  };
}
