/** Asks Compose about a site's folder. Runs as the user `serf`. */

import { realpathSync } from "node:fs";
import * as v from "valibot";
import { Compose } from "../../../compose/compose.ts";
import { type Config, readConfig } from "../../../compose/config.ts";
import { type Container, placeholderLabel } from "../../../compose/container.ts";
import { Docker } from "../../../compose/docker.ts";
import type { Engine } from "../../../compose/engine.ts";
import { EnvFile } from "../../../compose/env-file.ts";
import { Secrets } from "../../../compose/secrets.ts";
import { withSiteLogin } from "../../../compose/site-folder.ts";
import { listComposeFiles, listSharedFiles, projectOf } from "./layout.ts";
import { anyVersion, findLabelled } from "./our-compose-file.ts";

export class SiteProject {
  /** The folder's path after all links, as a deploy uses it. */
  readonly folder: string;
  readonly docker: Docker;
  private readonly compose: Compose;

  constructor(folder: string, engine: Engine, version = anyVersion) {
    this.folder = realpathSync(folder);
    // Compose quotes the lines of `.env` that it cannot read.
    const secrets = new Secrets([this.folder, version]);
    secrets.add(new EnvFile(this.folder).entries);
    const variables = withSiteLogin(process.env, this.folder);
    this.docker = new Docker(engine, this.folder, variables, { say: () => {}, hide: (text) => secrets.hide(text) });
    this.compose = new Compose(this.docker, { variables: { VERSION: version } });
  }

  /** Reads all Compose files, as a deploy does. */
  readAll(): Promise<Config> {
    return this.compose.config();
  }

  /** Reads only the owner's files that all machines share. Without our file, they may lack the image. */
  readShared(): Promise<Config> {
    return this.readLeniently(listSharedFiles(this.folder));
  }

  /** Accepts a Compose service without an image, such as one that only our file still has. */
  async readLeniently(files: readonly string[]): Promise<Config> {
    const compose = this.compose.with({ files, profiles: ["*"] });
    return readConfig((await compose.read("config", "--format=json", "--no-consistency")).stdout);
  }

  /** Throws if the project would use a volume of another project, as two sites with the same `name` for it would. */
  async refuseForeignVolumes(config: Config): Promise<void> {
    const wanted = listVolumes(config, { isExternal: false });
    if (wanted.length === 0) return;
    const all = await this.docker.listResources("volume");
    const own = await this.docker.listResources("volume", config.name);
    const foreign = wanted.find((name) => all.includes(name) && !own.includes(name));
    if (foreign !== undefined)
      throw new Error(
        `the volume ${foreign} has the data of another or a removed site. For a volume of its own, take "name" out of the Compose file. To share that data, add "external: true". If you no longer need the data, run "docker volume rm ${foreign}".`,
      );
  }

  /** Creates the containers of a new project, without starting them. */
  async createContainers(): Promise<void> {
    await this.refuseForeignVolumes(await this.readAll());
    await this.compose.read("create");
  }

  /** Creates one container of each of these Compose services, with these existing volumes. */
  async createWithVolumes(wanted: readonly { name: string; volumes: readonly { source: string }[] }[]): Promise<void> {
    const labels = { [placeholderLabel]: "true" };
    const services = Object.fromEntries(wanted.map(({ name, volumes }) => [name, { labels, volumes }]));
    const external = wanted.flatMap(({ volumes }) => volumes).map(({ source }) => [source, { external: true }]);
    const args = wanted.flatMap(({ name }) => [`--scale=${name}=1`, name]);
    const override = { services, volumes: Object.fromEntries(external) };
    await this.compose.withOverride(listComposeFiles(this.folder), override, (compose) =>
      compose.read("create", "--no-recreate", ...args),
    );
  }

  listContainers(): Promise<Container[]> {
    return this.docker.list(projectOf(this.folder));
  }
}

export const applicationSchema = v.object({ declaration: v.string(), url: v.string(), repository: v.string() });

/** Returns what the Compose files say of the site's application. That also works for a site without our file. */
export async function describeApplication(task: { readonly folder: string; readonly name: string }, engine: Engine) {
  const project = new SiteProject(task.folder, engine);
  const { services } = await project.readLeniently(listComposeFiles(project.folder));
  const application = services[findLabelled(task.name, services) ?? ""];
  if (application === undefined)
    throw new Error(`no Compose service in ${task.folder} has a label serf.service for ${task.name}.`);
  const { image, labels } = application;
  if (!image.endsWith(`:${anyVersion}`))
    throw new Error(`the application's image in ${task.folder} does not end in ":\${VERSION}".`);
  const repository = image.slice(0, image.lastIndexOf(":"));
  return { declaration: labels["serf.service"]!, url: labels["serf.url"] ?? "", repository };
}

/** Returns Docker's names of the volumes that the Compose files declare. */
export function listVolumes({ volumes }: Config, { isExternal }: { readonly isExternal: boolean }): string[] {
  return Object.values(volumes).flatMap((one) => (one?.name && Boolean(one.external) === isExternal ? one.name : []));
}

/** Returns the sources of the mounts to which containers can write. */
export function listWritableMounts({ services }: Config): { type: string; source: string }[] {
  const mounts = Object.values(services).flatMap(({ volumes }) => volumes);
  return mounts.filter((one) => ["volume", "bind"].includes(one.type) && one["read_only"] !== true);
}
