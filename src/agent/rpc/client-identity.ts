/** Decides whether an RPC client is the agent's owner: without `rpc_auth`, root or the agent's user on this machine. */

import type { Socket } from "node:net";
import { networkInterfaces } from "node:os";
import { canonicalIp, type Endpoint } from "../../base/address.ts";
import { describeFileFailure } from "../../host/files/file-failure.ts";
import { isLoopback } from "../../host/network/advertised-address.ts";
import { countsAsOwner, findSocketUser } from "../../host/network/socket-user.ts";
import type { AgentConfig } from "../config/config.ts";

/** Whether every client counts as the agent's owner, because it needs `rpc_auth` or access to the Unix socket. */
export function admitsOnlyOwner(rpcAddress: string, authKey: string): boolean {
  return authKey !== "" || rpcAddress.startsWith("unix://");
}

/** Whether a client can run any command without being the owner. */
export function opensPluginsToAnyClient({ pluginAccess, rpcAddress, rpcAuthKey }: AgentConfig): boolean {
  return pluginAccess === "anyone" && !admitsOnlyOwner(rpcAddress, rpcAuthKey);
}

/**
 * Checks whether the client of a TCP connection is the owner, and resolves to undefined if so. Otherwise it resolves to
 * the reason, such as "it runs as user 1000". In doubt, the client is not the owner. Never rejects.
 */
export async function whyNotOwner(socket: Socket, findUser = findSocketUser): Promise<string | undefined> {
  const gone = "it has disconnected";
  const client = endpointOf(socket.remoteAddress, socket.remotePort);
  const server = endpointOf(socket.localAddress, socket.localPort);
  if (client === undefined || server === undefined) return gone;
  try {
    if (!isOnThisMachine(client, server)) return "it is on another machine, or in another container";
    const user = await findUser(client, server);
    // If the connection was reset meanwhile, its addresses may belong to another user's connection by now.
    if (!(await isConnected(socket))) return gone;
    if (user === "not-listed") return "its user is unknown";
    return countsAsOwner(user) ? undefined : `it runs as user ${user}`;
  } catch (error) {
    return `its user is unknown: ${describeFileFailure(error)}`;
  }
}

function endpointOf(text: string | undefined, port: number | undefined): Endpoint | undefined {
  const address = canonicalIp(text?.replace(/%.*/, "") ?? "");
  return address === undefined || port === undefined ? undefined : { address, port };
}

function isOnThisMachine({ address }: Endpoint, server: Endpoint): boolean {
  if (isLoopback(address) || address === server.address) return true;
  return Object.values(networkInterfaces()).some((all) => all?.some((own) => canonicalIp(own.address) === address));
}

/** Tests the connection with an empty write, because Node does not notice a reset while it reads nothing. */
function isConnected(socket: Socket): Promise<boolean> {
  return new Promise((resolve) => socket.write("", (error) => resolve(!error)));
}
