/** One copy of a case's project, with its own name, folder, port and subnet. */

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { sh } from "../../engines/programs.ts";
import { deploy, portRangeOf, projects } from "../machine.ts";
import type { Case, Files } from "./case.ts";
import { askDocker, findByName } from "./docker-api.ts";
import { type Container, type Facts, factsOf, fillVolumes } from "./facts.ts";

let copies = 0;

export class Copy {
  private readonly name: string;
  private readonly original: Case;
  private readonly folder: string;
  private readonly compose: string;
  private readonly values: readonly (readonly [placeholder: string, value: string])[];
  private containers: readonly Container[] = [];

  constructor(name: string, original: Case) {
    copies++;
    this.name = name;
    this.original = original;
    this.folder = join(projects, name);
    this.compose = original.compose ?? "docker compose";
    this.values = Object.entries({
      "@name": name,
      "@range": portRangeOf(name),
      "@second-range": portRangeOf(`${name}-second`),
      "@port": `${2100 + copies}`,
      "@subnet": `10.${copies}.7`,
    });
  }

  /** Starts version 1, puts data into its volumes, and edits the files. */
  async start(): Promise<void> {
    const { edits = {}, files, start } = this.original;
    mkdirSync(join(this.folder, "journal"), { recursive: true });
    this.write({ ".env": "VERSION=1\n", ...files });
    await this.run(start ?? `${this.compose} up --detach`);
    this.containers = await this.inspect();
    fillVolumes(this.containers);
    this.write(edits);
  }

  /** Updates the project as an operator without serf-ts does. */
  async updateByCompose(version: string): Promise<void> {
    await this.run(`sed -i --follow-symlinks -E 's/^((export )?VERSION=)[0-9a-z]+/\\1${version}/' .env $(ls *.env)
      ${this.compose} pull --quiet --ignore-buildable --ignore-pull-failures
      ${this.compose} up --detach --build`);
  }

  deploy(version: string): Promise<string> {
    return deploy(`-handler=${this.name} -health-timeout=2m ${this.name} ${version}`);
  }

  async up(): Promise<void> {
    await this.run(`${this.compose} up --detach`);
  }

  /** The fates of containers are relative to the previous call. */
  async observe(): Promise<Facts> {
    const before = this.containers;
    this.containers = await this.inspect();
    const { probe } = this.original;
    const facts: Record<string, string> = { ...factsOf(this.containers, before) };
    if (probe) facts["probe"] = await this.run(`{ ${probe}; } 2>&1 || echo failed`);
    for (const file of [".env", ...readdirSync(join(this.folder, "journal")).map((name) => `journal/${name}`)])
      facts[file] = readFileSync(join(this.folder, file), "utf8");
    return Object.fromEntries(Object.entries(facts).map((entry) => entry.map((text) => this.generalize(text))));
  }

  async remove(): Promise<void> {
    for (const path of await findByName("containers", this.name)) await askDocker("DELETE", `${path}?force=1&v=1`);
    for (const path of await findByName("networks", this.name)) await askDocker("DELETE", path);
  }

  /** Calls Compose directly, which saves two processes each time. */
  run(script: string): Promise<string> {
    const direct = script.replaceAll("docker compose", '"$DOCKER_CONFIG/cli-plugins/docker-compose"');
    return sh(`cd ${this.folder}\n${this.specialize(direct)}`);
  }

  /** Also finds a second project that a deploy starts by mistake. Waits for the service `job`, as `up` does not. */
  private async inspect(): Promise<Container[]> {
    for (const path of await findByName("containers", `${this.name}-job`)) await askDocker("POST", `${path}/wait`);
    const paths = await findByName("containers", this.name);
    const all: Container[] = await Promise.all(
      paths.map(async (path) => JSON.parse(await askDocker("GET", `${path}/json`))),
    );
    // These containers never start. They only protect the images of a rollback from a prune.
    return all.filter(({ Config }) => !("serf-kept" in Config.Labels));
  }

  private write(files: Files): void {
    for (const [name, content] of Object.entries(files)) {
      const path = join(this.folder, name);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, this.specialize(typeof content === "string" ? content : JSON.stringify(content)));
    }
  }

  private specialize(text: string): string {
    return this.values.reduce((done, [placeholder, value]) => done.replaceAll(placeholder, value), text);
  }

  private generalize(text: string): string {
    return this.values.reduce((done, [placeholder, value]) => done.replaceAll(value, placeholder), text);
  }
}
