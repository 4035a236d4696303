import { expectNumber, expectOptions, expectText } from "../api-helpers/arguments.ts";
import { rpcAddressDefault } from "../rpc/address.ts";
import { SerfClient } from "./client.ts";
import type { RpcConnection } from "./connection.ts";
import { dial } from "./dial.ts";
import { type Dial, openConnection } from "./handshake.ts";
import { type ConnectOptions, resolveReconnectLimits } from "./options.ts";
import { ReconnectingLink, type ReconnectSettings, realTimersAndRandom } from "./reconnecting.ts";

/**
 * Connects to an agent, performs the handshake and authenticates. Rejects with CONNECTION_FAILED, TIMEOUT, AGENT_ERROR
 * ("Invalid authentication token") or INVALID_OPTION, or with the reason of the signal.
 */
export function connectSerf(options: ConnectOptions = {}): Promise<SerfClient> {
  expectOptions("connectSerf", options);
  return connectWithDialer(dial, options);
}

/** @internal Does the same as `connectSerf` with a given dialer. Tests also pass their own timers and random numbers. */
export async function connectWithDialer(
  dialAgent: Dial,
  options: ConnectOptions,
  { timers, random }: Pick<ReconnectSettings, "timers" | "random"> = realTimersAndRandom,
): Promise<SerfClient> {
  const { address = rpcAddressDefault, authKey = "", timeoutMs = 10_000, signal, reconnect = false } = options;
  expectText("address", address);
  expectText("authKey", authKey);
  expectNumber("timeoutMs", timeoutMs, 0);
  const limits = reconnect === false ? undefined : resolveReconnectLimits(reconnect);
  const destination = { address, authKey, timeoutMs };
  const connect = (until?: AbortSignal): Promise<RpcConnection> =>
    openConnection(destination, { dial: dialAgent, timers }, until);
  const connection = await connect(signal);
  const link =
    limits === undefined ? connection : new ReconnectingLink(connection, { address, limits, timers, random, connect });
  return new SerfClient(link, connect);
}
