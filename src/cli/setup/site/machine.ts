/** Gives a machine the agent, the plugins and the files that its sites need. Whatever it has already stays. */

import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { waitUntilAgentMayAct } from "../../../client/agent-standing.ts";
import { expectUnit, readUnitConfig } from "../agent-unit.ts";
import { initUnit } from "../init/init-unit.ts";
import { SetupError } from "../progress.ts";
import { askAgent, readAgentState, waitForAgent } from "../running-agent.ts";
import { type Agent, runOrFail, type Server } from "../server.ts";
import type { RootSetup } from "../setup.ts";
import { expectPackage, expectPrograms, packageFolder } from "./checks.ts";

/** A machine with only Docker runs sites. The balancer's machine also gets their visitors. */
export type Role = "docker" | "balancer";

const listsOf = { docker: ["docker"], balancer: ["docker", "haproxy", "https"] };
const pluginsOf = { docker: ["docker"], balancer: ["docker", "haproxy"] };

export function askOwnAgent<T>(setup: RootSetup, ask: (agent: Agent) => Promise<T>): Promise<T> {
  return askAgent(setup.server, readUnitConfig(setup).options, ask);
}

/** Runs a command such as `serf deploy`, and resolves to whether it has succeeded. */
export async function runSerf(setup: RootSetup, ...words: string[]): Promise<boolean> {
  return (await setup.server.runSerfCommand(words, readUnitConfig(setup).options)) === 0;
}

export function isAgentRunning(setup: RootSetup): Promise<boolean> {
  return askOwnAgent(setup, async () => true).catch(() => false);
}

/** Resolves to the agent's own member, once the agent knows the services of its cluster and of its plugins. */
export async function awaitAgent(setup: RootSetup) {
  if (!(await isAgentRunning(setup)))
    throw new SetupError("the agent does not run.", 'Start it with "serf init", and repeat the command.');
  const standing = await waitUntilAgentMayAct(
    { stats: () => askOwnAgent(setup, (agent) => agent.stats()) },
    { joinWaitMs: setup.server.patienceMs, onWait: (reason) => setup.progress.begin(`Waiting, because ${reason}`) },
  );
  if (standing.problem !== undefined)
    throw new SetupError(`the agent ${standing.problem}.`, 'Run "serf doctor", and repeat the command.');
  const problem = await waitForAgent(setup.server, readUnitConfig(setup).options, async (agent) =>
    (await readAgentState(agent)).hasStartingPlugins ? "the agent's plugins have not started." : undefined,
  );
  if (problem !== undefined) throw new SetupError(problem, 'Run "serf doctor", and repeat the command.');
  return (await askOwnAgent(setup, readAgentState)).self;
}

/** Changes nothing. */
export async function checkMachine(setup: RootSetup, role: Role): Promise<void> {
  const { server } = setup;
  expectPackage(setup);
  await expectUnit(setup);
  await expectPrograms(setup, role === "balancer" ? ["haproxy", "certbot"] : []);
  if (role === "docker" || existsSync(server.path("/etc/haproxy/serf"))) return;
  for (const port of [80, 443])
    if (await isPortTaken(server, port))
      throw new SetupError(
        `another program has port ${port}, which HAProxy needs.`,
        `Find it with "ss -ltnp sport = ${port}". Stop and disable it, and repeat the command.`,
      );
}

/** On a new machine, the agent gets a key, and listens only on loopback. */
export async function startAgent(setup: RootSetup): Promise<void> {
  const commandWith = (address: string) => `serf init -bind=${address}`;
  await initUnit(setup, { flags: {}, defaultAddress: "127.0.0.1", commandWith });
}

/** The agent must run. */
export async function prepareMachine(setup: RootSetup, role: Role): Promise<void> {
  const { server, progress } = setup;
  const { plugins } = await askOwnAgent(setup, (agent) => agent.plugin("list", {}));
  if (pluginsOf[role].some((needed) => !plugins.some(({ plugin }) => plugin === needed))) {
    const lists = listsOf[role].map((name) => `${packageFolder}/setup/${name}.conf`);
    progress.noteChange(`created the files that ${packageFolder}/setup/*.conf lists`);
    await runOrFail(server, ["systemd-tmpfiles", "--create", ...lists]);
    // The agent's plugin needs the sockets that HAProxy has only with its new settings.
    if (role === "balancer") await startBalancer(setup);
    await startAgent(setup);
    await awaitAgent(setup);
  }
  if (role === "docker") return;
  if (!(await isBalancerListening(server, server.patienceMs / 6))) await startBalancer(setup);
  if (!(await isBalancerListening(server, server.patienceMs)))
    throw new SetupError("HAProxy does not listen on port 80.", 'Run "serf doctor", and repeat the command.');
}

/** Leaves an HAProxy alone that has port 80. A restart would cut off the requests of other sites. */
export async function startBalancer({ server, progress }: RootSetup): Promise<void> {
  if (await isPortTaken(server, 80)) return;
  progress.begin("Starting HAProxy");
  progress.noteChange("restarted HAProxy");
  const remedy = 'Read "journalctl -u haproxy", correct the cause, and repeat the command.';
  await runOrFail(server, ["systemctl", "daemon-reload"]);
  // After several failed starts, systemd refuses the next one for a while.
  await server.run(["systemctl", "reset-failed", "haproxy"]);
  await runOrFail(server, ["systemctl", "restart", "haproxy"], { remedy });
}

async function isBalancerListening(server: Server, patienceMs: number): Promise<boolean> {
  const deadlineMs = performance.now() + patienceMs;
  while (!(await isPortTaken(server, 80))) {
    if (performance.now() >= deadlineMs) return false;
    await sleep(200);
  }
  return true;
}

async function isPortTaken(server: Server, port: number): Promise<boolean> {
  const addresses = Object.values(server.listInterfaces()).flatMap((entries = []) =>
    entries.flatMap(({ address, family }) => (family === "IPv4" ? address : [])),
  );
  return (await Promise.all(addresses.map((address) => server.acceptsConnections({ address, port })))).includes(true);
}
