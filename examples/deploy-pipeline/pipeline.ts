/** Starts the four nodes from their user-data. Beside the cluster there are a git server and a chat. */

import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { ContainerEngine } from "../shared/containers.ts";
import { eventually } from "../shared/hosts.ts";
import { addressOf, createMachines, type Machine, type Machines, root } from "./machines.ts";

const here = dirname(fileURLToPath(import.meta.url));
const serf = join(root, "dist/serf.cjs");
export const roles = ["master", "build", "store", "serve"] as const;
/** The author of commits. Nothing of this computer's git settings is used. */
const author = ["-c", "user.name=example", "-c", "user.email=example@example.com", "-c", "init.defaultBranch=main"];
const untilMsMax = 150_000;
const systemPath = "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

export class Pipeline {
  readonly machines: Machines;
  readonly folder: string;
  readonly registryToken: string;
  private closed: Promise<void> | undefined;

  private constructor(machines: Machines, folder: string, registryToken: string) {
    this.machines = machines;
    this.folder = folder;
    this.registryToken = registryToken;
  }

  static async create(engine?: ContainerEngine): Promise<Pipeline> {
    const folder = await mkdtemp(join(tmpdir(), "serf-ts-pipeline-"));
    for (const name of ["bin", "git", "logs"]) await mkdir(join(folder, name));
    await symlink(serf, join(folder, "bin/serf"));
    const secret = () => randomBytes(24).toString("hex");
    const registryToken = secret();
    const env = {
      PATH: `${folder}/bin:${process.env["PATH"]}:${systemPath}`,
      LOGS: join(folder, "logs"),
      MASTER: addressOf("master"),
      HANDLERS: "git://git/handlers.git",
      KEY: (await promisify(execFile)(process.execPath, [serf, "keygen"])).stdout.trim(),
      REGISTRY_TOKEN: registryToken,
      WEBHOOK_TOKEN: secret(),
      ...(await createCertificate(folder)),
      CHAT_URL: "http://chat/serf",
      CHAT_SECRET: secret(),
    };
    return new Pipeline(await createMachines({ folder, env }, engine), folder, registryToken);
  }

  /** Resolves when all four nodes are ready. */
  async start(): Promise<void> {
    await Promise.all(["handlers", "hello"].map((name) => this.commit(name)));
    const repositories = join(this.folder, "git");
    // Its user is not always the owner of the repositories.
    const daemon = ["git", "-c", "safe.directory=*", "daemon", "--export-all", `--base-path=${repositories}`];
    const chat = ["env", `NODE_EXTRA_CA_CERTS=${this.folder}/cert.pem`, "node", join(here, "outside/chat.mjs")];
    await Promise.all([this.boot("git", daemon), this.boot("chat", chat)]);
    await this.until("git", "git ls-remote git://git/handlers.git");
    await Promise.all(roles.map((role) => this.boot(role, ["sh", join(root, "deploy/cloud-init", role)])));
    // The nodes with role store and serve have the tag "ready" while their service answers.
    await this.until("master", "test $(serf members -status=alive | grep -cE 'ready=true|role=(master|build)') = 4");
  }

  /** Waits until a shell command succeeds in a machine. The command finds `words` as $1, $2 and so on. */
  async until(machine: Machine, command: string, ...words: readonly string[]): Promise<void> {
    const loop = `until ${command}; do sleep 0.2; done >/dev/null`;
    const shell = ["timeout", "20", "sh", "-c", loop, "sh", ...words];
    await eventually(`${command} ${words.join(" ")}`, () => this.machines.run(machine, ...shell), untilMsMax);
  }

  /** Runs a command on the master. */
  serf(...words: readonly string[]): Promise<string> {
    return this.machines.run("master", "serf", ...words);
  }

  /** Sends a request from outside of the cluster, and returns the answer. */
  curl(...words: readonly string[]): Promise<string> {
    return this.machines.run("chat", "curl", "--silent", "--max-time", "10", ...words);
  }

  /** Everything that a machine has logged. */
  log(machine: Machine): Promise<string> {
    return readFile(join(this.folder, "logs", machine), "utf8").catch(() => "");
  }

  async lastLines(): Promise<string> {
    const logs = roles.map(async (role) => `--- ${role}\n${(await this.log(role)).split("\n").slice(-40).join("\n")}`);
    return (await Promise.all(logs)).join("\n");
  }

  /** Makes the files of a folder the next commit of a repository on the git server. `changed` replaces some of them. */
  async commit(name: string, changed: Readonly<Record<string, string>> = {}): Promise<void> {
    const work = join(this.folder, "work", name);
    const bare = join(this.folder, "git", `${name}.git`);
    await cp(join(here, name), work, { recursive: true });
    for (const [file, text] of Object.entries(changed)) await writeFile(join(work, file), text);
    const git = (...words: readonly string[]) => promisify(execFile)("git", [...author, ...words], { cwd: work });
    await git("init", "--quiet");
    await git("add", "--all");
    await git("commit", "--quiet", "--allow-empty", "--message", "Next");
    await git("init", "--quiet", "--bare", bare);
    await git("push", "--quiet", "--force", bare, "HEAD:refs/heads/main");
  }

  close(): Promise<void> {
    this.closed ??= this.machines.close().finally(() => rm(this.folder, { recursive: true, force: true }));
    return this.closed;
  }

  private boot(machine: Machine, command: readonly string[]): Promise<void> {
    const log = join(this.folder, "logs", machine);
    return this.machines.start(machine, ["sh", "-c", 'exec "$@" >"$0" 2>&1', log, ...command]);
  }
}

/** Returns the master's settings for TLS. Its clients trust `cert.pem` in the folder. */
async function createCertificate(folder: string): Promise<Record<string, string>> {
  const [cert, key] = [join(folder, "cert.pem"), join(folder, "key.pem")];
  const kind = ["-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"];
  const subject = ["-subj", "/CN=master", "-addext", `subjectAltName=DNS:master,IP:${addressOf("master")}`];
  await promisify(execFile)("openssl", ["req", ...kind, ...subject, "-keyout", key, "-out", cert]);
  return { TLS_CERT: await readFile(cert, "utf8"), TLS_KEY: await readFile(key, "utf8") };
}
