/** Checks of the machine and of DNS. They change nothing. */

import { existsSync, lstatSync, readdirSync } from "node:fs";
import { SetupError } from "../progress.ts";
import { expectOutOfReach } from "../rights.ts";
import type { RootSetup } from "../setup.ts";

export const packageFolder = "/usr/share/serf-ts";

export function expectPackage({ server }: RootSetup): void {
  if (!existsSync(server.path(packageFolder)))
    throw new SetupError(
      "this command needs the Debian package of serf-ts.",
      "Install it, or set up the site by hand as docs/guides/DEPLOY.md describes.",
    );
}

/** Rejects unless the machine has Docker, Compose and the `others`. */
export async function expectPrograms({ server }: RootSetup, others: readonly string[]): Promise<void> {
  const hasDocker = server.hasProgram("docker");
  const hasCompose = hasDocker && (await server.run(["docker", "compose", "version"])).code === 0;
  const missing = [
    ...(hasDocker ? [] : ["docker.io"]),
    ...(hasCompose ? [] : ["docker-compose"]),
    ...others.filter((name) => !server.hasProgram(name)),
  ];
  if (missing.length > 0)
    throw new SetupError(
      `this machine lacks ${missing.join(", ")}.`,
      `Run "apt-get install --update ${missing.join(" ")}", and repeat the command.`,
    );
}

/** Rejects if a host has no IPv4 address. Resolves to a warning for each host that has an IPv6 address too. */
export async function checkHosts({ server }: RootSetup, hosts: readonly string[]): Promise<string[]> {
  const warnings: string[] = [];
  for (const host of hosts) {
    const addresses = await server.lookUp(host);
    const ipv6 = addresses.filter((address) => address.includes(":"));
    if (ipv6.length === addresses.length)
      throw new SetupError(
        `${host} has no IPv4 address.`,
        "Give it an A record with this server's address. Repeat the command when that record is visible.",
      );
    if (ipv6.length > 0)
      warnings.push(
        `${host} also has the IPv6 address ${ipv6[0]}, but HAProxy listens only on IPv4. Visitors can fail to connect until you remove the AAAA record.`,
      );
  }
  return warnings;
}

/** Throws if the site's folder has files of another user. The user `serf` could change them once it has the folder. */
export function expectOwnFolder({ server, agentUser }: RootSetup, name: string): void {
  expectOutOfReach(`${server.path("/srv")}/.`, agentUser);
  const folder = server.path(`/srv/${name}`);
  const entry = lstatSync(folder, { throwIfNoEntry: false });
  if (entry?.isDirectory() && entry.uid !== agentUser.uid && readdirSync(folder).length > 0)
    throw new SetupError(
      `${folder} has files, but does not belong to the user serf.`,
      `Move that folder away. If its files are meant for this site, run "chown -R serf: ${folder}" instead.`,
    );
}
