import { canonicalIp, type Endpoint, memberPortDefault } from "../base/address.ts";
import { SerfError } from "../base/errors.ts";
import { isAnyAddress } from "../host/network/advertised-address.ts";
import { listOwnAddresses } from "../host/network/machine-addresses.ts";
import { parseJoinAddress } from "../memberlist/sync/join-address.ts";

/** Reads the option `agent`. Returns a function that lists where the agent may listen now. Throws INVALID_OPTION. */
export function readAgentOption(agent: unknown): () => readonly Endpoint[] {
  const parsed = parseJoinAddress(agent === true ? "localhost" : String(agent), memberPortDefault);
  const { host = "", port = 0 } = "host" in parsed && (agent === true || typeof agent === "string") ? parsed : {};
  const address = host === "localhost" ? "0.0.0.0" : canonicalIp(host);
  if (address === undefined)
    throw new SerfError(
      "INVALID_OPTION",
      'agent must be true, or the IP address at which the agent of this machine gossips, such as "127.0.0.1:7946"',
    );
  return () => (isAnyAddress(address) ? listOwnAddresses() : [address]).map((one) => ({ address: one, port }));
}
