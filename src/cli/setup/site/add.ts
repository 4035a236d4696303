/**
 * `serf site add`: takes an image to an HTTPS site. Each step is safe to repeat, and a repeat takes all steps again,
 * because a file that exists does not prove that its step has finished.
 */

import { existsSync, lstatSync } from "node:fs";
import { toExactExpression } from "../../../base/cluster/whole-expression.ts";
import { Docker } from "../../../compose/docker.ts";
import { variablesIn } from "../../../compose/env-file.ts";
import { findFreeRange, type HostPorts } from "../../../platform/host-ports.ts";
import { confirmAgent, expectUnit, readUnitConfig, restartUnit } from "../agent-unit.ts";
import { initUnit } from "../init/init-unit.ts";
import { prepareSiteAddress } from "../init/move-sites.ts";
import { SetupError } from "../progress.ts";
import { askAgent, readAgentState, waitForAgent } from "../running-agent.ts";
import { type AgentAccess, runOrFail } from "../server.ts";
import { type RootSetup, readInput } from "../setup.ts";
import { createSiteFiles, listSiteFolders } from "../site-folder/site-files.ts";
import * as checks from "./checks.ts";
import { describePool, registryOf, renderComposeFile, type Site } from "./site-spec.ts";

export interface SiteFlags {
  readonly agreeTos: boolean;
  /** The user for the registry, or "". */
  readonly login: string;
  /** The file with the application's variables, or "". */
  readonly envPath: string;
}

export async function addSite(setup: RootSetup, site: Site, flags: SiteFlags): Promise<void> {
  const { server, progress } = setup;
  const isFirstSite = site.name === "web";
  checks.expectPackage(setup);
  await expectUnit(setup);
  const facts = await askForFacts(setup, site, { mayBeStopped: isFirstSite });
  if (await reportExistingSite(setup, site, facts)) return;
  await checks.expectPrograms(setup);
  await checks.expectUsableBalancer(setup, site, facts);
  checks.expectOwnPool(setup, site, facts);
  checks.expectOwnFolder(setup, site);
  const hostWarning = await checks.checkHost(setup, site);
  const { variables, password } = await readSecrets(setup, flags);
  const needsCertificate = !checks.hasCertificate(setup, site.name, site.host);
  if (needsCertificate && !flags.agreeTos && !existsSync(server.path("/etc/letsencrypt/accounts")))
    throw new SetupError(
      "a certificate from Let's Encrypt needs your consent to its terms.",
      "Read them at https://letsencrypt.org/repository/, and repeat the command with -agree-tos.",
    );

  if (isFirstSite) {
    const commandWith = (address: string) => `serf init -bind=${address}`;
    await initUnit(setup, { flags: {}, defaultAddress: "127.0.0.1", commandWith });
    // If the agent did not run before, only now can it tell whether its cluster has the service.
    if (await reportExistingSite(setup, site, await askForFacts(setup, site))) return;
    await applySetupLists(setup);
  }
  const { options } = readUnitConfig(setup);
  if (password !== undefined) await logIn(setup, site, flags.login, password);
  if (needsCertificate) await getCertificate(setup, site, flags, hostWarning);
  const { self } = await askAgent(server, options, readAgentState);
  await writeSiteFiles(setup, site, self.address, variables);
  await (isFirstSite ? startBalancer(setup, options) : addPool(setup, options, site));
  await deployFirstVersion(setup, options, site, self.name, flags.envPath || `/srv/${site.name}/.env`);
  await confirmHttps(setup, options, site);
  if (hostWarning !== undefined) progress.warn(hostWarning);
}

/** Waits for the agent's join, because until then the agent does not know the services of its cluster. */
async function askForFacts(setup: RootSetup, site: Site, { mayBeStopped = false } = {}): Promise<checks.SiteFacts> {
  const { server } = setup;
  const { options } = readUnitConfig(setup);
  const isRunning = await askAgent(server, options, async () => true).catch(() => false);
  if (!isRunning && mayBeStopped) return { instances: [] };
  if (!isRunning)
    throw new SetupError(
      "the agent does not run.",
      'If this is the first site of the machine, give it the name web. Otherwise run "serf init", and repeat the command.',
    );
  if ((await server.runSerfCommand(["wait", "-joined"], options)) !== 0)
    throw new SetupError("the agent has not joined its cluster.", 'Run "serf doctor", and repeat the command.');
  return askAgent(server, options, (agent) => checks.readSiteFacts(agent, site));
}

/**
 * Resolves to true if the site exists and serves its host, and rejects if it exists but does not. The command must
 * not go on in either case. It may be repeated from an old script, and would then replace a newer version by its own.
 */
async function reportExistingSite(
  { server, progress }: RootSetup,
  site: Site,
  facts: checks.SiteFacts,
): Promise<boolean> {
  const folder = (await listSiteFolders(server)).find(({ name }) => name === site.name);
  if (facts.instances.length === 0 && folder?.version === undefined) return false;
  const flag = facts.instances.length === 0 ? '-node "$(hostname)" ' : "";
  const advice = `To deploy a version, run: serf deploy ${flag}${site.name} VERSION`;
  if (checks.findHttpsAnswer(facts.instances, site) === undefined)
    throw new SetupError(
      `${site.name} exists already, but is not known to answer at https://${site.host}.`,
      `"serf doctor" and "serf services -detailed ${site.name}" show why. A further site needs another name, such as site-blog.`,
      advice,
    );
  progress.printResult(`${site.name} serves https://${site.host} already, so its version and files stay.`, advice);
  return true;
}

async function readSecrets(setup: RootSetup, { envPath, login }: SiteFlags) {
  if (envPath === "-" && login !== "") throw new Error("-env needs a file, because -login reads standard input.");
  const fileText =
    envPath === "" ? undefined : await readInput(setup, envPath, { what: "file of -env", bytesMax: 1 << 20 });
  const variables = fileText?.replaceAll("\r\n", "\n");
  if (variables !== undefined && variablesIn(variables).includes("VERSION"))
    throw new SetupError(
      `${envPath} has VERSION, but each deploy sets that variable.`,
      "Remove it from the file, and repeat the command.",
    );
  if (login === "") return { variables, password: undefined };
  const password = await readInput(setup, "-", { what: `password of ${login}`, bytesMax: 1 << 16 });
  if (password.trim() === "") throw new Error("the password is empty. Type it, or pass it on standard input.");
  return { variables, password };
}

async function applySetupLists({ server, progress }: RootSetup): Promise<void> {
  const lists = ["docker", "haproxy", "https"].map((name) => `${checks.packageFolder}/setup/${name}.conf`);
  progress.noteChange(`created the files that ${checks.packageFolder}/setup/*.conf lists`);
  await runOrFail(server, ["systemd-tmpfiles", "--create", ...lists]);
}

/** Logs in as the user `serf`, because deploys do not use root's login. */
async function logIn({ server, progress }: RootSetup, site: Site, user: string, password: string): Promise<void> {
  const registry = registryOf(site);
  progress.begin(`Logging in to ${registry ?? "Docker Hub"}`);
  const command = ["docker", "login", `--username=${user}`, "--password-stdin", ...(registry ? [registry] : [])];
  const remedy = "Check the user, the password and the image's name, and repeat the command.";
  await runOrFail(server, command, { asAgentUser: true, input: password, remedy });
  progress.noteChange("saved the login for the user serf");
}

async function getCertificate(setup: RootSetup, site: Site, { agreeTos }: SiteFlags, hostWarning: string | undefined) {
  const { server, progress } = setup;
  progress.begin(`Getting a certificate for ${site.host}`);
  // Once HAProxy has port 80, it passes the challenge on to the port in certbot's cli.ini.
  const portFlags = (await checks.findTakenPorts(server)).includes(80) ? [] : ["--http-01-port=80"];
  const consent = agreeTos ? ["--agree-tos", "--register-unsafely-without-email"] : [];
  const request = ["certonly", "-n", "--standalone", `--cert-name=${site.name}`, `--domains=${site.host}`];
  const remedy = `Check that ${site.host} points at this server, and that port 80 is open. Then repeat the command.`;
  await runOrFail(server, ["certbot", ...request, ...portFlags, ...consent], {
    showsOutput: true,
    remedy: [remedy, hostWarning ?? ""].join(" ").trim(),
  });
  progress.noteChange(`got the certificate ${site.name}`);
}

async function writeSiteFiles(setup: RootSetup, site: Site, address: string, variables: string | undefined) {
  const { server, progress } = setup;
  const folder = server.path(`/srv/${site.name}`);
  const composeFile = renderComposeFile(site, findFreeRange(await listTakenHostPorts(setup, site)));
  // A link leads to a folder that the operator has prepared.
  if (!lstatSync(folder, { throwIfNoEntry: false })?.isSymbolicLink())
    await runOrFail(server, ["install", "-d", "--mode=0750", "--owner=serf", "--group=serf", folder]);
  progress.noteChange(`created ${folder}`);
  prepareSiteAddress(setup, address);
  for (const copy of await createSiteFiles(server, folder, { address, composeFile, variables }))
    progress.warn(`a file of the site had other content, which is now in ${copy}.`);
  progress.noteChange(`wrote .env and compose.yaml in ${folder}`);
}

/** Resolves to the host ports of the other sites: those of running containers, and the ranges of stopped sites. */
async function listTakenHostPorts({ server }: RootSetup, site: Site): Promise<HostPorts[]> {
  const containers = await new Docker((args) => server.run(["docker", ...args]), "/", {}).listRunning();
  const inFiles = (await listSiteFolders(server)).flatMap(({ name, composeFile }) =>
    [...composeFile.matchAll(/\b[1-5]\d{4}-[1-5]\d{4}(?=:)/g)].map(([ports]) => ({ site: name, address: "", ports })),
  );
  const all = [...containers.flatMap(({ servicePorts }) => servicePorts), ...inFiles];
  return all.filter((one) => one.site !== site.name);
}

/** Both units have got new settings from the lists, and the agent has got its plugins. */
async function startBalancer(setup: RootSetup, access: AgentAccess): Promise<void> {
  const { server, progress } = setup;
  progress.begin("Starting HAProxy");
  // An HAProxy that has port 80 runs with the new settings already. A restart would cut off the requests of other sites.
  const action = (await checks.findTakenPorts(server)).includes(80) ? "reload" : "restart";
  progress.noteChange("restarted HAProxy");
  await runOrFail(server, ["systemctl", "daemon-reload"]);
  const remedy = 'Read "journalctl -u haproxy", correct the cause, and repeat the command.';
  await runOrFail(server, ["systemctl", action, "haproxy"], { remedy });
  await restartUnit(setup);
  await confirmAgent(setup, access, { endpoint: undefined, mustJoin: false });
}

async function addPool({ server, progress }: RootSetup, access: AgentAccess, site: Site): Promise<void> {
  progress.begin(`Adding ${site.host} to HAProxy`);
  const option = `pools.${site.name}=${JSON.stringify(describePool(site))}`;
  if ((await server.runSerfCommand(["plugin", "configure", "haproxy", option], access)) !== 0)
    throw new Error(`HAProxy has not taken the pool ${site.name}.`);
  progress.noteChange(`added the pool ${site.name} to the haproxy plugin`);
}

/** `envPath` is the file in which the operator can correct variables. A repeat copies that of -env to `.env` again. */
async function deployFirstVersion(setup: RootSetup, access: AgentAccess, site: Site, node: string, envPath: string) {
  const { server, progress } = setup;
  progress.begin(`Deploying ${site.name} ${site.version}`);
  progress.noteChange(`started a deploy of ${site.name}`);
  // The deploy of an interrupted try goes on, and can finish while this try replaces the site's files. Without -force,
  // this deploy would then be skipped: `.env` would lack VERSION, and the container would keep the earlier variables.
  const command = ["deploy", `-node=${toExactExpression(node)}`, "-force", site.name, site.version];
  if ((await server.runSerfCommand(command, access)) !== 0)
    throw new SetupError(
      "the deploy has failed.",
      `Correct the cause that the deploy names above: an argument of this command, or a variable in ${envPath}. Then repeat the command.`,
    );
}

/** A deploy can succeed without a result for the URL, so ask the agent what its request has got. */
async function confirmHttps({ server, progress }: RootSetup, access: AgentAccess, site: Site): Promise<void> {
  const problem = await waitForAgent(server, access, async (agent) =>
    checks.findHttpsAnswer(await agent.services(site.name), site) ? undefined : `${site.url} does not answer.`,
  );
  if (problem !== undefined)
    throw new SetupError(problem, `The site is deployed. Run "serf doctor" to find the cause.`);
  progress.printResult(
    `https://${site.host} serves ${site.name} ${site.version}.`,
    `To let a CI job deploy it, run: serf site allow-ci ${site.name} PUBLIC_KEY_FILE`,
  );
}
