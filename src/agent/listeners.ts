/** Opens an agent's sockets for RPC and for mDNS discovery. */

import { shareOpenFiles } from "../host/processes/open-files.ts";
import type { AgentConfig } from "./config/config.ts";
import type { CreateDiscoveryDeps } from "./discovery/discovery.ts";
import type { Discovery } from "./discovery/mdns.ts";
import { prefixErrors } from "./prefix-errors.ts";
import { createRpcServer, type RpcServer, type RpcServerOptions } from "./rpc/rpc-server.ts";

type RpcDeps = Pick<RpcServerOptions, "agent" | "logger" | "metrics" | "grew">;

/** Rejects as `createRpcServer` does. */
export function openRpc(config: AgentConfig, deps: RpcDeps): Promise<RpcServer> {
  const { rpcAddress: listen, rpcAuthKey: authKey, rpcAuthTimeoutMs: authTimeoutMs } = config;
  const { clients: clientsMax, unauthenticated: unauthenticatedMax } = shareOpenFiles();
  const limits = { clientsMax, unauthenticatedMax, authTimeoutMs };
  return prefixErrors("Error starting RPC listener", () => createRpcServer({ ...deps, listen, authKey, limits }));
}

/** Loads the mDNS module only if discovery is enabled. Rejects as `createDiscovery` does. */
export async function openDiscovery(config: AgentConfig, deps: CreateDiscoveryDeps): Promise<Discovery | undefined> {
  if (config.discover === "") return undefined;
  const { createDiscovery } = await import("./discovery/discovery.ts");
  return prefixErrors("Error starting mDNS listener", () => createDiscovery(config, deps));
}
