import { isLoopback } from "../../host/advertised-address.ts";
import type { NodeHost } from "../../host/node-host.ts";
import { runVariables } from "../../rpc/run-variables.ts";
import type { RunRecord, RunRequest } from "../../rpc/runs.ts";
import type { Serf } from "../../serf/serf.ts";
import type { AgentConfig } from "../config/config.ts";
import { startScript } from "../scripts/script-run.ts";
import { callRun, type RunCall } from "./run-caller.ts";
import { runService } from "./run-messages.ts";
import { RunServer, type RunServerDeps } from "./run-server.ts";

/** An agent's part in `serf run`. */
export interface AgentRuns {
  /** Sends a request to one member, as `callRun` does. */
  call(request: RunRequest, payload: Uint8Array, receive: (record: RunRecord) => void): RunCall | undefined;
  /** Allows the agent to exit. Running scripts continue. */
  stop(): void;
}

/** Offers the handlers `run:NAME` of the current configuration to the members. */
export function serveRuns(
  serf: Serf,
  host: NodeHost,
  config: () => AgentConfig,
  agent: { readonly health: RunServerDeps["health"]; readonly rpcAddress: string },
): AgentRuns {
  // A reload does not change the key that the RPC server demands.
  const { rpcAuthKey } = config();
  const server = new RunServer({
    host,
    health: agent.health,
    startScript: (script, trigger, self, options) =>
      startScript(script, trigger, self, {
        ...options,
        variables: runVariables(agent.rpcAddress, rpcAuthKey, process.env),
      }),
    self: () => serf.localMember,
    scripts: () => config().eventScripts,
    acceptsRuns: () => serf.encrypted || isLoopback(host.transport.bound.address) || config().allowUnencryptedRuns,
  });
  serf.memberlist.channels.serve(runService, server);
  return { call: (request, payload, receive) => callRun(serf, request, payload, receive), stop: () => server.stop() };
}
