/** Makes the checks of an agent's start that need none of its ports and write no file. */

import { createSocket } from "node:dgram";
import { accessSync, constants, existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { SerfError } from "../../base/errors.ts";
import type { Logger } from "../../base/host.ts";
import { resolveOptions } from "../../base/options.ts";
import { maintenanceTag } from "../../base/services.ts";
import { isLoopback } from "../../host/advertised-address.ts";
import { describeFileFailure } from "../../host/file-failure.ts";
import { checkNodeName } from "../../serf/members/node-names.ts";
import { memberlistOptionsOf, serfOptions } from "../../serf/options.ts";
import { decideAdvertised, resolveNetwork } from "../addresses.ts";
import { readMaintenance } from "../data-dir/maintenance-file.ts";
import { checkHandlerFiles } from "../doctor/handler-faults.ts";
import { addressToListen } from "../rpc/rpc-listener.ts";
import { createSerfOptions } from "../serf-options.ts";
import { checkRoom } from "../services/announced-tags.ts";
import { readServices } from "../services/declaration.ts";
import { restoreState } from "../state-files.ts";
import { readCollectorAddress } from "../telemetry/stats-lines.ts";
import type { AgentConfig } from "./config.ts";

export interface Validation {
  /** Each would keep the agent from starting. */
  readonly problems: readonly SerfError[];
  readonly warnings: readonly string[];
}

export async function validateConfig(config: AgentConfig): Promise<Validation> {
  const problems: SerfError[] = [];
  const warnings: string[] = [];
  const attempt = async <T>(check: () => T | Promise<T>): Promise<T | undefined> => {
    try {
      return await check();
    } catch (error) {
      if (!(error instanceof SerfError)) throw error;
      problems.push(error);
      return undefined;
    }
  };
  const logger: Logger = {
    enabled: () => true,
    log: (level, message) => void (level === "WARN" && warnings.push(message.replace(/^agent: /, ""))),
  };
  const restored = await attempt(() => restoreState(config, logger));
  const network = await attempt(() => resolveNetwork(config));
  if (network !== undefined) await attempt(() => checkOwnAddress(network.bind.address));
  const rpc = await attempt(() => addressToListen(config.rpcAddress));
  if (rpc?.kind === "unix") await attempt(() => checkWritable("rpc_addr", rpc.path, config));
  if (config.snapshotPath !== "") await attempt(() => checkWritable("snapshot_path", config.snapshotPath, config));
  if (config.statsdAddress !== "") await attempt(() => readCollectorAddress("statsd_addr", config.statsdAddress));
  if (config.statsiteAddress !== "") await attempt(() => readCollectorAddress("statsite_addr", config.statsiteAddress));
  await attempt(() => {
    const reason = config.dataDir === "" ? undefined : readMaintenance(config);
    const tags = { ...(restored ?? config).tags, ...(reason !== undefined && { [maintenanceTag]: reason }) };
    checkRoom(tags, readServices(config.services), config.protocolVersion);
  });
  if (restored !== undefined && network !== undefined)
    await attempt(() => {
      const advertised = decideAdvertised(network, network.bind.port);
      const options = resolveOptions(serfOptions, createSerfOptions(config, restored, advertised));
      checkNodeName(options);
      memberlistOptionsOf(options);
      if (restored.keys.length === 0 && !isLoopback(network.bind.address))
        warnings.push("There is no key, so everyone who reaches the agent's port can join");
    });
  for (const script of new Set(config.eventScripts.map((handler) => handler.script))) {
    const fault = await checkHandlerFiles(script);
    if (fault !== undefined && fault.kind !== "handler-unexamined")
      warnings.push(`A handler cannot run: ${fault.detail}`);
  }
  return { problems, warnings };
}

/** Port 0 is always free. The list of interfaces would miss addresses that the system lets programs bind all the same. */
function checkOwnAddress(address: string): Promise<void> {
  const socket = createSocket(address.includes(":") ? "udp6" : "udp4");
  return new Promise<void>((resolve, reject) => {
    socket.once("error", ({ code, message }: NodeJS.ErrnoException) => {
      const problem = code === "EADDRNOTAVAIL" ? "this machine does not have that address" : message;
      const hint = "To check a configuration for another machine, add -bind=0.0.0.0.";
      reject(new SerfError("ADDRESS_NOT_AVAILABLE", `Cannot listen on ${address}: ${problem}`, { hint }));
    });
    socket.bind(0, address, resolve);
  }).finally(() => socket.close());
}

/** The agent creates the file, and `data_dir`, but no other directory. */
function checkWritable(option: string, path: string, { dataDir }: AgentConfig): void {
  const folder = dirname(path);
  if (dataDir !== "" && resolve(folder) === resolve(dataDir) && !existsSync(dataDir)) return;
  try {
    accessSync(option === "snapshot_path" && existsSync(path) ? path : folder, constants.W_OK);
  } catch (error) {
    throw new SerfError("INVALID_OPTION", `Cannot write ${option}: ${describeFileFailure(error)}`);
  }
}
