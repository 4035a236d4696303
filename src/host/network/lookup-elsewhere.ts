/** Resolves a name for a request that must not reach this machine's loopback, or a link-local metadata service. */

import { resolve4, resolve6 } from "node:dns/promises";
import { BlockList, isIP, type LookupFunction } from "node:net";
import { lookUpName, toLookupFunction } from "./lookup.ts";

export const ownMachineCode = "OWN_MACHINE";

interface Resolver {
  /** Asks the system, which also reads /etc/hosts. */
  inSystem(name: string): Promise<readonly string[]>;
  inDns(name: string): Promise<readonly string[]>;
}

const resolverOfSystem: Resolver = {
  inSystem: async (name) => (await lookUpName(name)).map(({ address }) => address),
  inDns: async (name) => (await Promise.all([resolve4, resolve6].map((ask) => ask(name).catch(() => [])))).flat(),
};

/**
 * The loopback, link-local and unspecified addresses. A connection to "0.0.0.0" or "::" also reaches loopback.
 * `BlockList` matches the IPv4-mapped IPv6 form of an address too.
 */
const ownMachine = new BlockList();
ownMachine.addSubnet("0.0.0.0", 8);
ownMachine.addSubnet("127.0.0.0", 8);
ownMachine.addSubnet("169.254.0.0", 16);
ownMachine.addSubnet("::", 96, "ipv6");
ownMachine.addSubnet("fe80::", 10, "ipv6");

export function isOwnMachine(address: string): boolean {
  return ownMachine.check(address.replace(/%.*/, ""), isIP(address) === 4 ? "ipv4" : "ipv6");
}

/**
 * Returns a `lookup` function that omits loopback and link-local addresses, and fails if no others remain. A connection
 * then uses exactly the addresses that were checked, so a second DNS answer cannot redirect it.
 */
export function lookupElsewhere({ inDns, inSystem }: Resolver = resolverOfSystem): LookupFunction {
  const others = (addresses: readonly string[]) => addresses.filter((address) => !isOwnMachine(address));
  const find = async (name: string) => {
    const known = others(await inSystem(name));
    // If the system returns only local addresses, ask DNS. Debian maps the machine's own name to a loopback address in
    // /etc/hosts, but clients on other machines get the address from DNS.
    const mayBeInDns = name.includes(".") && !/(^|\.)localhost\.?$/.test(name);
    const found = known.length === 0 && mayBeInDns ? others(await inDns(name)) : known;
    if (found.length === 0) throw Object.assign(new Error(`${name} is on this machine`), { code: ownMachineCode });
    return found.map((address) => ({ address, family: isIP(address) }));
  };
  return toLookupFunction(find);
}
