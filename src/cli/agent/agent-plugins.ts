/** Runs the plugins of `serf agent`: creates their host and forwards signals. */

import { join } from "node:path";
import type { Agent } from "../../agent/agent.ts";
import type { AgentConfig } from "../../agent/config/config.ts";
import { opensPluginsToAnyClient } from "../../agent/rpc/client-identity.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/host.ts";
import { InstanceFiles } from "../../plugin-host/instance-files.ts";
import { PluginAdmin } from "../../plugin-host/plugin-admin.ts";
import { PluginCommands } from "../../plugin-host/plugin-commands.ts";
import { choosePluginFolders, findUnusedPlugins } from "../../plugin-host/plugin-folders.ts";
import { PluginHost } from "../../plugin-host/plugin-host.ts";
import { PluginServices } from "../../plugin-host/plugin-services.ts";
import { type SpawnThread, workerThreads } from "../../plugin-host/worker-thread.ts";
import { builtInPlugins } from "../../plugins/built-in/index.ts";
import { realTimers } from "../../plugins/runtime/scheduler.ts";

const forwardedSignals = ["SIGHUP", "SIGUSR1", "SIGUSR2"] as const;
const terminationSignals = ["SIGINT", "SIGTERM"] as const;

export interface AgentPluginsHandle {
  /** Applies changes of the files in the plugin directory, and of the agent's RPC key. */
  reload(): Promise<void>;
  /** Whether the plugin `process` runs programs. Such programs end with the agent, and may be this node's services. */
  runsPrograms(): boolean;
  /** The exit code of the program whose end has made the agent leave, or 0. */
  exitCode(): number;
  /** Stops all plugins, which takes little more than 10 seconds at most. A further signal ends the process at once. */
  stop(): Promise<void>;
}

/** Returns the function that starts plugin threads. Their bundle is in the same folder as the agent's bundle. */
export function createThreadSpawner(): SpawnThread {
  return workerThreads(join(import.meta.dirname, "serf-plugin-thread.cjs"));
}

/** Restores the service instances that plugins announced before a restart, so that no member sees them vanish. */
export function restorePluginServices({ ownTags }: Agent, config: AgentConfig): PluginServices {
  const folders = choosePluginFolders(config);
  const services = new PluginServices(ownTags.setPluginInstances.bind(ownTags), folders && new InstanceFiles(folders));
  services.takeOver();
  return services;
}

/** Starts the plugins of the plugin directory. An invalid file shows up only in the state of its plugin instance. */
export function startPlugins(
  agent: Agent,
  config: AgentConfig,
  logger: Logger,
  services: PluginServices,
): AgentPluginsHandle {
  const folders = choosePluginFolders(config);
  const unused = folders && findUnusedPlugins(config, folders);
  if (unused !== undefined) logger.log("WARN", `plugins: ${unused}`);
  const host = new PluginHost({
    agent,
    services,
    rpcAccess: () => ({ address: agent.rpcAddress, authKey: agent.rpcAuthKey }),
    spawn: createThreadSpawner(),
    timers: realTimers,
    logger,
    builtIn: builtInPlugins,
    files: folders && new InstanceFiles(folders),
  });
  const admin = new PluginAdmin(host);
  agent.plugins = new PluginCommands(host, admin, config.pluginAccess);
  if (opensPluginsToAnyClient(config)) {
    const risk = `everyone who reaches ${agent.rpcAddress} can run any command as this user`;
    logger.log("WARN", `agent: With plugin_access=anyone, ${risk}. Set rpc_auth, or remove plugin_access`);
  }
  admin.start();
  const forwardSignal = (signal: NodeJS.Signals): void => host.signal(signal as (typeof forwardedSignals)[number]);
  for (const signal of forwardedSignals) process.on(signal, forwardSignal);
  process.on("exit", () => host.killChildProcesses());
  return {
    reload: async () => {
      await admin.reload().catch((error: unknown) => logger.log("ERR", `plugins: ${messageOf(error)}`));
      host.restartHoldersOfOldKey();
    },
    runsPrograms: () => host.findDependency("process") !== undefined,
    exitCode: () => host.exitCode,
    stop: async () => {
      // A further SIGINT or SIGTERM exits immediately. The exit listener above then kills the plugins' child processes.
      for (const signal of terminationSignals) process.once(signal, () => process.exit(1));
      for (const signal of forwardedSignals) process.off(signal, forwardSignal);
      process.on("SIGHUP", () => undefined);
      await host.stop();
    },
  };
}
