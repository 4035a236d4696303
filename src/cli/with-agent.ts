import { messageOf, SerfError } from "../base/errors.ts";
import type { ResolvedOptions } from "../base/options/options.ts";
import type { SerfClient } from "../client/client.ts";
import { connectWithDialer } from "../client/connect.ts";
import { connectionClosed } from "../client/connection.ts";
import { dial } from "../client/dial.ts";
import type { Dial } from "../client/handshake.ts";
import type { ConnectOptions, ReconnectOptions } from "../client/options.ts";
import { isOwnListener } from "../host/network/socket-user.ts";
import { readOfProcess } from "../host/processes/processes.ts";
import { formatUnixAddress, rpcAddressDefault } from "../rpc/address.ts";
import { rpcAddressFromEnv, rpcKeyFromEnv } from "../rpc/run-variables.ts";
import { adviseOnRefusal, commandErrors, fail } from "./advice.ts";
import type { Terminal } from "./command.ts";
import type { rpcOptions } from "./rpc-options.ts";

/**
 * The RPC socket of the packaged agent, as docs/guides/PRODUCTION.md sets it. Commands try this socket by default,
 * because sudo and ssh drop SERF_RPC_ADDR.
 */
export const packagedPath = "/var/lib/serf/rpc.sock";
const packagedAddress = formatUnixAddress(packagedPath);

/** The error of a request. Its message already has a prefix, so `withAgent` adds none. */
class PrefixedError extends Error {}

/** Returns a `catch` handler that gives a request's error the prefix `failing`, instead of the command's prefix. */
export function rethrowWithPrefix(failing: string): (error: unknown) => never {
  return (error) => {
    throw new PrefixedError(`${failing}: ${messageOf(error)}`, { cause: error });
  };
}

/** Returns the address of the agent from the flag or the environment, or else "". */
export function agentAddress({ rpcAddress }: ResolvedOptions<typeof rpcOptions>, { environment }: Terminal): string {
  return rpcAddress || rpcAddressFromEnv(environment);
}

/**
 * Connects to the agent. Without an address, tries the default address and then the socket of the packaged agent. The
 * client later reconnects only to the address that worked.
 */
export async function findAgent(options: ConnectOptions): Promise<{ client: SerfClient; address: string }> {
  const reach = async (address: string, by: Dial = dial) => ({
    client: await connectWithDialer(by, { ...options, address }),
    address,
  });
  if (options.address) return reach(options.address);
  return reach(rpcAddressDefault, dialDefault).catch((first) => {
    if (first.code !== "CONNECTION_FAILED") throw first;
    return reach(packagedAddress).catch((second) => {
      if (second.cause?.code !== "EACCES") throw second.code === "CONNECTION_FAILED" ? first : second;
      const hint = `You have no permission to open ${packagedAddress}. If the agent listens there, use sudo.`;
      throw new SerfError("CONNECTION_FAILED", first.message, { hint });
    });
  });
}

/**
 * Connects to the default address. Any local user could listen there, and receive the commands and keys that are meant
 * for the agent of the Debian package. So while that agent runs, a listener of another user is rejected before anything
 * is sent.
 */
async function dialDefault(address: string, timeoutMs: number): ReturnType<Dial> {
  const socket = (await dial(address, timeoutMs)).on("error", () => undefined);
  const server = { address: socket.remoteAddress ?? "", port: socket.remotePort ?? 0 };
  if ((await isPackagedAgentRunning(timeoutMs)) && !(await isOwnListener(server).catch(() => false))) {
    socket.destroy();
    throw new SerfError("CONNECTION_FAILED", `${address} belongs to another user. To use it, add -rpc-addr=${address}`);
  }
  // The listener can have closed the connection during these checks.
  if (socket.destroyed) throw connectionClosed();
  return socket;
}

/** Whether the packaged agent listens at its socket. If access to the socket is denied, asks /proc/self/net/unix. */
function isPackagedAgentRunning(timeoutMs: number): Promise<boolean> {
  return dial(packagedAddress, timeoutMs).then(
    (socket) => {
      socket.destroy();
      return true;
    },
    ({ cause }) => cause?.code === "EACCES" && readOfProcess("self", "net/unix").includes(` ${packagedPath}\n`),
  );
}

/**
 * Returns the agent's RPC key from the flag or the environment. In the script of a run, the agent has put that key into
 * the environment.
 */
export function agentKey(options: ResolvedOptions<typeof rpcOptions>, terminal: Terminal): string {
  return options.rpcAuthKey || rpcKeyFromEnv(terminal.environment, agentAddress(options, terminal));
}

/**
 * Connects to the agent, calls `use` and disconnects. Resolves to the exit code of `use`. If a request fails, prints
 * the error with the prefix `failing`, such as "Error sending event", and resolves to 1. `reconnect` is for commands
 * that outlive a restart of the agent.
 */
export async function withAgent(
  options: ResolvedOptions<typeof rpcOptions>,
  terminal: Terminal,
  failing: string,
  use: (client: SerfClient, address: string) => Promise<number>,
  reconnect: boolean | ReconnectOptions = false,
): Promise<number> {
  const given = { address: agentAddress(options, terminal), authKey: agentKey(options, terminal), reconnect };
  const found = await findAgent(given).catch((error) => failToConnect(error, terminal));
  if (typeof found === "number") return found;
  try {
    return await use(found.client, found.address);
  } catch (error) {
    const problem = error instanceof PrefixedError ? error.message : `${failing}: ${messageOf(error)}`;
    return fail(problem, terminal, adviseOnRefusal(error));
  } finally {
    found.client.close();
  }
}

export function failToConnect(error: unknown, terminal: Terminal): number {
  return fail(`${commandErrors.connecting}: ${messageOf(error)}`, terminal, (error as SerfError).hint);
}
