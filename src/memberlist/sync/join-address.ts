import { canonicalIp } from "../../base/address.ts";
import { programName } from "../../base/text/program-name.ts";

export interface JoinAddress {
  /** The `name` of a join address `name/host`. Empty if the address has none. */
  readonly nodeName: string;
  /** An IP literal without brackets, or a host name; never empty. */
  readonly host: string;
  readonly port: number;
}

/** A join address of the form `srv:NAME`. The DNS SRV records of that name give the hosts and ports to join. */
export interface JoinService {
  readonly service: string;
}

const servicePrefix = "srv:_";
export const commandPrefix = "exec=";
export const commandRefusal = "only -retry-join of the agent's own configuration can name a command";
const providerAdvice =
  "cloud providers are not built in. Use -retry-join 'exec=COMMAND' with a command that prints addresses";

/** Whether a seed names a command that prints addresses. */
export function isSeedCommand(seed: string): boolean {
  return seed.startsWith(commandPrefix);
}

/** Returns a seed as members and clients may see it. The arguments of a command can have credentials. */
export function publicSeed(seed: string): string {
  return isSeedCommand(seed) ? commandPrefix + programName(seed.slice(commandPrefix.length)) : seed;
}

/**
 * Reads `srv:_service._protocol.name`, or `[name/]host[:port]`: "10.0.0.1", "web-1/10.0.0.1:7946",
 * "seeds.example:7000", "[fe80::1]:7946", "fe80::1". An IPv6 address with a port needs brackets. Without them, every
 * colon belongs to the address. HashiCorp's memberlist reads hosts and ports the same way.
 */
export function parseJoinAddress(
  text: string,
  defaultPort: number,
): JoinAddress | JoinService | { readonly problem: string } {
  // A node name can contain slashes, a host cannot.
  const slash = text.lastIndexOf("/");
  // This prefix clashes with no valid address: HashiCorp's memberlist would read "srv" as a host with an invalid port.
  if (slash < 0 && text.startsWith(servicePrefix)) return readService(text.slice(servicePrefix.length - 1));
  if (slash === 0) return { problem: "empty node name provided" };
  const nodeName = slash < 0 ? "" : text.slice(0, slash);
  const { host, port } = splitPort(text.slice(slash + 1));
  // Skip these checks for an IP address: in a member's `name/IP`, the name may contain "exec=" or "provider=".
  if (canonicalIp(host) === undefined) {
    if (isSeedCommand(text)) return { problem: commandRefusal };
    if (/(^|\s)provider=/.test(text)) return { problem: providerAdvice };
  }
  if (host === "") return { problem: `no host in "${text}"` };
  if (/[\s[\]/]/.test(host)) return { problem: `"${host}" is neither a host name nor an IP address` };
  if (port === undefined) return { nodeName, host, port: defaultPort };
  if (!/^\d{1,5}$/.test(port) || Number(port) > 65_535) {
    return { problem: `"${port}" is not a port. Use a number from 0 to 65535` };
  }
  return { nodeName, host, port: Number(port) };
}

function readService(service: string): JoinService | { readonly problem: string } {
  if (/^_[\w-]+\._(tcp|udp)\.[\w.-]+$/i.test(service)) return { service };
  return { problem: `"${service}" is not a service name such as srv:_serf._tcp.example.org` };
}

function splitPort(text: string): { readonly host: string; readonly port: string | undefined } {
  const bracketed = /^\[([^[\]]*)\](?::(.*))?$/.exec(text);
  if (bracketed !== null) return { host: bracketed[1]!, port: bracketed[2] };
  const colon = text.indexOf(":");
  if (colon < 0 || colon !== text.lastIndexOf(":")) return { host: text, port: undefined };
  return { host: text.slice(0, colon), port: text.slice(colon + 1) };
}
