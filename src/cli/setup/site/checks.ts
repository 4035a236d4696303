/** The checks of `serf site add`. They change nothing. */

import { X509Certificate } from "node:crypto";
import { existsSync, lstatSync, readdirSync, readFileSync } from "node:fs";
import type { ListedInstance } from "../../../base/cluster/service-instance.ts";
import { isServiceName, unknownVersion, versionTag } from "../../../base/cluster/services.ts";
import { findOwnMember } from "../../../client/own-member.ts";
import { SetupError } from "../progress.ts";
import { expectOutOfReach } from "../rights.ts";
import type { Agent, Server } from "../server.ts";
import type { RootSetup } from "../setup.ts";
import { certificatePath, type Site } from "./site-spec.ts";

export const packageFolder = "/usr/share/serf-ts";

export function expectPackage({ server }: RootSetup): void {
  if (!existsSync(server.path(packageFolder)))
    throw new SetupError(
      "this command needs the Debian package of serf-ts.",
      "Install it, or set up the site by hand as docs/guides/DEPLOY.md describes.",
    );
}

export async function expectPrograms({ server }: RootSetup): Promise<void> {
  const hasDocker = server.hasProgram("docker");
  const isInstalled = {
    "docker.io": hasDocker,
    "docker-compose": hasDocker && (await server.run(["docker", "compose", "version"])).code === 0,
    haproxy: server.hasProgram("haproxy"),
    certbot: server.hasProgram("certbot"),
  };
  const missing = Object.entries(isInstalled).flatMap(([name, isThere]) => (isThere ? [] : name));
  if (missing.length > 0)
    throw new SetupError(
      `this machine lacks ${missing.join(", ")}.`,
      `Run "apt-get install --update ${missing.join(" ")}", and repeat the command.`,
    );
}

/** Rejects if the host has no IPv4 address. Resolves to a warning if it has an IPv6 address too. */
export async function checkHost({ server }: RootSetup, { host }: Site): Promise<string | undefined> {
  const addresses = await server.lookUp(host);
  const ipv6 = addresses.filter((address) => address.includes(":"));
  if (ipv6.length === addresses.length)
    throw new SetupError(
      `${host} has no IPv4 address.`,
      "Give it an A record with this server's address. Repeat the command when that record is visible.",
    );
  if (ipv6.length === 0) return undefined;
  return `${host} also has the IPv6 address ${ipv6[0]}, but HAProxy listens only on IPv4. Visitors can fail to connect until you remove the AAAA record.`;
}

/** Resolves to the ports of HTTP and HTTPS at which a program of this machine listens. */
export async function findTakenPorts(server: Server): Promise<number[]> {
  const addresses = Object.values(server.listInterfaces()).flatMap((entries = []) =>
    entries.flatMap(({ address, family }) => (family === "IPv4" ? address : [])),
  );
  const taken: number[] = [];
  for (const port of [80, 443]) {
    const answers = await Promise.all(addresses.map((address) => server.acceptsConnections({ address, port })));
    if (answers.includes(true)) taken.push(port);
  }
  return taken;
}

/** What the agent knows that concerns a new site. */
export interface SiteFacts {
  /** The instances of the site's service in the whole cluster, without those of a failed first deploy here. */
  readonly instances: readonly ListedInstance[];
  /** The pools of the `haproxy` plugin. Undefined if the agent lacks that plugin. */
  readonly pools?: readonly { readonly name?: unknown; readonly service?: unknown }[];
}

export async function readSiteFacts(agent: Agent, site: Site): Promise<SiteFacts> {
  const self = await findOwnMember(agent);
  const isOfFailedDeploy = ({ node, tags }: ListedInstance) =>
    node === self.name && tags[versionTag] === unknownVersion;
  const { instance, options } = await agent.plugin("info", { name: "haproxy" });
  const pools = options.find(({ key }) => key === "pools")?.value;
  return {
    instances: (await agent.services(site.name)).filter((one) => !isOfFailedDeploy(one)),
    ...(instance && { pools: Array.isArray(pools) ? pools : [] }),
  };
}

/** Whether the certificate that certbot keeps under `name` is for this very host, and has not expired. */
export function hasCertificate({ server }: RootSetup, name: string, host: string): boolean {
  const path = server.path(certificatePath(name, "fullchain.pem"));
  if (!isServiceName(name) || !existsSync(path)) return false;
  const certificate = new X509Certificate(readFileSync(path));
  return (
    certificate.checkHost(host, { wildcards: false }) !== undefined && Date.parse(certificate.validTo) > Date.now()
  );
}

/** Throws if the site would take the host or the pool of another site, or the pool that certbot needs. */
export function expectOwnPool(setup: RootSetup, site: Site, { pools = [] }: SiteFacts): void {
  if (pools.some(({ name, service }) => name === site.name && service !== site.name))
    throw new SetupError(`HAProxy has a pool ${site.name} for another purpose.`, "Give the site another name.");
  // The pool `web` names no hosts, because it takes all that no other pool has. So only its certificate shows them.
  const owner = pools.find(({ name }) => name !== site.name && hasCertificate(setup, String(name), site.host));
  if (owner !== undefined)
    throw new SetupError(
      `${site.host} belongs to the site ${owner.name}, whose certificate has that name.`,
      "Give this site another host. To move a host, first remove it from that site, as in docs/guides/CHANGE-SITES.md.",
    );
}

/** Throws if the site's folder has files of another user. The user `serf` could change them once it has the folder. */
export function expectOwnFolder({ server, agentUser }: RootSetup, { name }: Site): void {
  expectOutOfReach(`${server.path("/srv")}/.`, agentUser);
  const folder = server.path(`/srv/${name}`);
  const entry = lstatSync(folder, { throwIfNoEntry: false });
  if (entry?.isDirectory() && entry.uid !== agentUser.uid && readdirSync(folder).length > 0)
    throw new SetupError(
      `${folder} has files, but does not belong to the user serf.`,
      `Move that folder away. If its files are meant for this site, run "chown -R serf: ${folder}" instead.`,
    );
}

/** Throws unless HAProxy, as the package configures it, has the ports 80 and 443 or can get them. */
export async function expectUsableBalancer({ server }: RootSetup, site: Site, { pools }: SiteFacts): Promise<void> {
  const [port] = await findTakenPorts(server);
  // The pool `acme` passes the challenges of Let's Encrypt on to certbot. The package's file for `web` has it.
  if (pools?.some(({ name }) => name === "acme")) {
    if (site.name === "web" || port !== undefined) return;
    throw new SetupError("HAProxy does not run.", 'Finish the site web, or run "systemctl start haproxy".');
  }
  if (pools !== undefined)
    throw new SetupError(
      "the haproxy plugin has your own options, without the pool acme that certbot needs.",
      "Add the site to its pools as docs/guides/SITES.md describes.",
    );
  if (site.name !== "web")
    throw new SetupError(
      "the first site of a machine must have the name web, because the package's files use it.",
      `Repeat the command with web:${site.port}${site.healthPath}.`,
    );
  if (port !== undefined)
    throw new SetupError(
      `another program has port ${port}, which HAProxy needs.`,
      `Find it with "ss -ltnp sport = ${port}". Stop and disable it, and repeat the command.`,
    );
}

/** Returns an instance that gets requests, and whose member has got an answer from the site's host by HTTPS. */
export function findHttpsAnswer(instances: readonly ListedInstance[], { host }: Site): ListedInstance | undefined {
  return instances.find(
    ({ serving, url, urlResult }) =>
      serving && url?.startsWith(`https://${host}/`) && urlResult && urlResult.state !== "fails",
  );
}
