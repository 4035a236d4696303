import { emptyBytes } from "../../base/bytes.ts";
import type { Logger } from "../../base/host.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import type { NodeHost } from "../../host/node-host.ts";
import { startAsRun } from "../../host/processes/process-origin.ts";
import { runVariables } from "../../rpc/run-variables.ts";
import type { RunRequest } from "../../rpc/runs.ts";
import { pingQueryName } from "../../serf/queries/internal-queries.ts";
import type { Serf } from "../../serf/serf.ts";
import { type Drains, scopeOfRun } from "../../services/own/drains.ts";
import { OwnVersions } from "../../services/own/own-versions.ts";
import type { AttachedPrograms } from "../../services/programs/attached-programs.ts";
import type { AgentConfig } from "../config/config.ts";
import type { AgentPlugins } from "../rpc/served-agent.ts";
import { startScript } from "../scripts/script-process.ts";
import { readContainers } from "../services/containers.ts";
import type { OwnTags } from "../services/own-tags.ts";
import { findSignersFile } from "./admission.ts";
import { CachedChannels } from "./cached-channels.ts";
import { ClientReservations } from "./client-reservations.ts";
import { DeployUrls } from "./deploy-urls.ts";
import { scopeOfCutover } from "./local-cutover.ts";
import { type AgentRuns, callRun } from "./run-caller.ts";
import { whyNoRuns } from "./run-guard.ts";
import { runService, signedRunService } from "./run-messages.ts";
import { RunRecords } from "./run-records.ts";
import { type RunGuard, RunServer } from "./run-server.ts";
import { RunTarget, type RunTargetDeps } from "./run-target.ts";
import { acceptsToken } from "./run-token.ts";

interface ServingAgent {
  readonly serf: Serf;
  readonly health: RunTargetDeps["health"];
  readonly ownTags: OwnTags;
  readonly plugins: AgentPlugins | undefined;
  readonly programs: Pick<AttachedPrograms, "findProblems" | "restarts">;
  readonly rpcAddress: string;
}

/** The actions that can start or end a run, or change its phase. After these, dashboards reload their list of runs. */
const stateChangingActions: readonly RunRequest["Action"][] = ["run", "drain", "release", "cancel", "stop"];
const pingDelayMs = 2_000;

/** Restores the records and drains of runs. Call it before the tags are announced, so a drained node stays drained. */
export function restoreRuns({ dataDir }: AgentConfig, drains: Drains, logger: Logger): RunRecords {
  const records = new RunRecords(dataDir, (message) => logger.log("WARN", `agent: ${escapeUnprintable(message)}`));
  for (const { id, cutover, deploy, plan } of records.all().filter(({ phase }) => phase !== "done")) {
    try {
      if (cutover !== undefined) drains.restore(id, scopeOfCutover(cutover));
      else if (plan.drainMs > 0) drains.restore(id, scopeOfRun(deploy?.service, plan.restartMs));
    } catch {
      // The drain cannot be restored: the configured tags have grown, and leave no space for its maintenance tag.
    }
  }
  return records;
}

/** Offers the handlers `run:NAME` of the current configuration to the members. */
export function serveRuns(
  agent: ServingAgent,
  records: RunRecords,
  host: NodeHost,
  config: () => AgentConfig,
): AgentRuns {
  const { serf } = agent;
  const { promise: isReady, resolve: markReady } = Promise.withResolvers<void>();
  const target = new RunTarget(createTargetDeps(agent, records, host, config), isReady);
  const guard: RunGuard = (channel) => whyNoRuns(serf, host.transport.bound, config(), channel);
  serf.memberlist.channels.serve(runService, new RunServer(target, guard));
  serf.memberlist.channels.serve(signedRunService, new RunServer(target, guard, { needsSigner: true }));
  const channels = new CachedChannels(serf, runService);
  const signedChannels = new CachedChannels(serf, signedRunService);
  const handleChange = createChangeNotifier(serf);
  const reservations = new ClientReservations(channels);
  return {
    call: ({ client, request, payload, isOwner }, receive) =>
      // Everyone may list runs, because that shows no output of scripts, and changes nothing.
      callRun(isOwner || request.Action === "list" ? channels : signedChannels, request, payload, (record) => {
        if (record.Type === "result") reservations.recordResult(client, request, record);
        if (stateChangingActions.includes(request.Action) && record.Type !== "output") handleChange();
        // The reason of a failure can quote the output of a health check.
        receive(!isOwner && record.Type === "entry" && record.Status === "failed" ? { ...record, Reason: "" } : record);
      }),
    isFromScript: ({ ID, Token }) => {
      const record = records.get(ID);
      return record?.deploy !== undefined && acceptsToken(record, Token);
    },
    cutOver: (request, clientName) => target.cutOver(request, clientName),
    release: (client) => reservations.release(client),
    markReady,
    stop: () => target.stop(),
  };
}

function createTargetDeps(
  agent: ServingAgent,
  records: RunRecords,
  host: NodeHost,
  config: () => AgentConfig,
): RunTargetDeps {
  const { health, ownTags, serf } = agent;
  const { instances } = ownTags;
  const scripts = () => config().eventScripts;
  const versions = new OwnVersions(instances, (handler) => findSignersFile(scripts(), handler) !== undefined);
  return {
    health,
    host,
    records,
    serf,
    scripts,
    sites: () => config().sites,
    instances,
    readSources: async (service) => {
      const { problem, urlProblem } = await readContainers(agent.plugins, service);
      return { problem: [problem, ...agent.programs.findProblems(service)].filter(Boolean).join("; "), urlProblem };
    },
    restarts: agent.programs.restarts,
    checks: instances.checks,
    drains: instances.drains,
    versions,
    urls: new DeployUrls({ instances, urls: instances.urls, versions }),
    isInMaintenance: () => ownTags.maintenance !== undefined,
    startScript: (script, trigger, self, options) => {
      const variables = runVariables(agent.rpcAddress, config().rpcAuthKey, process.env);
      return startAsRun(() => startScript(script, trigger, self, { ...options, variables }));
    },
  };
}

/**
 * Returns a function that sends a ping query to the cluster soon, which makes dashboards reload their list of runs.
 * Agents of every version forward a ping, and start no handler for it.
 */
function createChangeNotifier(serf: Serf): () => void {
  let isDue = false;
  const ping = (): void => {
    isDue = false;
    try {
      serf.query(pingQueryName, emptyBytes, {}, {});
    } catch {
      // The node has stopped, or has too many queries. No harm is done, because a dashboard's list also expires.
    }
  };
  return () => {
    if (!isDue) setTimeout(ping, pingDelayMs).unref();
    isDue = true;
  };
}
