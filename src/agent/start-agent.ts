import { SerfError } from "../base/errors.ts";
import { isHostNameUsedByEmbeddedNode } from "../host/machine-name.ts";
import { createMachineHost } from "../host/node-host.ts";
import { shareOpenFiles } from "../host/processes/open-files.ts";
import { type AgentNetwork, addressSourceOf, decideAdvertised } from "./addresses.ts";
import { Agent } from "./agent.ts";
import type { AgentDeps, AgentLogs, SharedParts } from "./agent-deps.ts";
import type { AgentConfig } from "./config/config.ts";
import { updateSavedPaths } from "./data-dir/former-paths.ts";
import { prefixErrors } from "./prefix-errors.ts";
import { type RestoredState, restoreState } from "./state-files.ts";
import { startTelemetry } from "./telemetry/telemetry.ts";

/**
 * Binds all sockets, then starts the node. If a port is in use or an option is invalid, it rejects with a SerfError
 * whose message is for the operator. Then nothing is left running, and no other member has noticed the agent. The
 * caller must already have locked the data directory with `claimDataDir`.
 */
export async function startAgent(
  config: AgentConfig,
  network: AgentNetwork,
  logs: AgentLogs,
  shared?: SharedParts,
): Promise<Agent> {
  const restored = await prefixErrors("Failed to setup the Serf agent", async () =>
    restoreState(config, (level, text) => logs.log(level, `agent: ${text}`)),
  );
  for (const warning of updateSavedPaths(config)) logs.log("WARN", `agent: ${warning}`);
  logs.log("INFO", "agent: Serf agent starting");
  const telemetry =
    shared?.telemetry ?? (await prefixErrors("Failed to start telemetry", async () => startTelemetry(config, logs)));
  try {
    return await startNode(config, restored, network, { logs, telemetry, shared });
  } catch (error) {
    await telemetry.close();
    throw error;
  }
}

async function startNode(
  config: AgentConfig,
  restored: RestoredState,
  network: AgentNetwork,
  deps: Omit<AgentDeps, "host">,
): Promise<Agent> {
  const what = "Failed to start the Serf agent";
  const { address: bindAddress, port: bindPort } = network.bind;
  const { logs: logger, telemetry, shared } = deps;
  const { streams: acceptedStreamsMax } = shareOpenFiles();
  const bound = await prefixErrors(what, () =>
    createMachineHost({ bindAddress, bindPort, logger, metrics: telemetry.metrics, acceptedStreamsMax }).catch(
      addEmbeddedNodeHint,
    ),
  );
  const host = shared?.wrapHost(bound) ?? bound;
  try {
    const advertised = decideAdvertised(network, host.transport.bound.port, bound.listensOn);
    const agent = await prefixErrors(
      `${what}: Error creating Serf`,
      async () => new Agent(config, restored, advertised, { ...deps, host }),
    );
    await agent.start();
    bound.watchAddress(agent.serf, addressSourceOf(network));
    return agent;
  } catch (error) {
    await host.close();
    throw error;
  }
}

/**
 * Adds a hint to an "address in use" error if a program that embeds serf-ts may be the cause. With the default options,
 * such a program takes both the host name as its node name and the agent's port.
 */
async function addEmbeddedNodeHint(error: SerfError): Promise<never> {
  if (error.code !== "ADDRESS_IN_USE" || !(await isHostNameUsedByEmbeddedNode())) throw error;
  const hint = `${error.hint} If it is a program with serf-ts, set the option \`agent: true\` of createSerf.`;
  throw new SerfError(error.code, error.message, { cause: error, hint });
}
