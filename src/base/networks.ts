import { ipToBytes } from "./address.ts";
import { SerfError } from "./errors.ts";

/** An IP network, always stored as IPv6. An IPv4 network is mapped into ::ffff:0:0/96. */
export interface Network {
  /** 16 bytes. The bits beyond the prefix are ignored. */
  readonly bytes: Uint8Array;
  readonly prefixBits: number;
  readonly isIpv4: boolean;
}

const ipv4Prefix = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff];
const ipv4PrefixBits = 96;

/** Parses "10.0.0.0/8" or "fd00::/8". An address without a prefix length is a network of that one address. */
export function parseNetwork(text: string): Network | undefined {
  const [, address = "", bits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const bytes = ipToBytes(address);
  const prefixBits = bits === undefined ? 128 : Number(bits) + (address.includes(":") ? 0 : ipv4PrefixBits);
  if (bytes === undefined || prefixBits > 128) return undefined;
  const isIpv4 = bytes.length === 4;
  return { bytes: isIpv4 ? Uint8Array.of(...ipv4Prefix, ...bytes) : bytes, prefixBits, isIpv4 };
}

/**
 * True if the network contains `address`, which has 4 or 16 bytes. An IPv6 network that covers ::ffff:0:0/96, such as
 * ::/0, contains every IPv4 address.
 */
export function isInNetwork({ bytes, prefixBits }: Network, address: Uint8Array): boolean {
  const leadingBytes = bytes.length - address.length;
  for (let at = 0; at * 8 < prefixBits; at++) {
    const byte = at < leadingBytes ? ipv4Prefix[at]! : address[at - leadingBytes]!;
    const ignoredBits = Math.max(0, (at + 1) * 8 - prefixBits);
    if (byte >> ignoredBits !== bytes[at]! >> ignoredBits) return false;
  }
  return true;
}

/**
 * A list of networks that follows Go's rules. Each network needs a prefix length ("/8"), and contains only addresses of
 * its own IP version. An IPv4 address written as IPv6 ("::ffff:10.0.0.1") counts as IPv4.
 */
export class Networks {
  private readonly networks: readonly Network[];

  /** `cidrs` are "10.0.0.0/8", "fd00::/8" and the like. Throws INVALID_OPTION for anything else. */
  constructor(cidrs: readonly string[]) {
    this.networks = cidrs.map(readCidr);
  }

  /** Like `contains`, but an empty list allows every address. Use it for a list of allowed networks. */
  allows(address: string): boolean {
    return this.networks.length === 0 || this.contains(address);
  }

  /** Returns false for a string that is not an IP literal, or that has a zone. */
  contains(address: string): boolean {
    const bytes = ipToBytes(address);
    if (bytes === undefined) return false;
    return this.networks.some((network) => network.isIpv4 === (bytes.length === 4) && isInNetwork(network, bytes));
  }
}

function readCidr(text: string): Network {
  const network = text.includes("/") ? parseNetwork(text.trim()) : undefined;
  if (network !== undefined && (!network.isIpv4 || network.prefixBits >= ipv4PrefixBits)) return network;
  throw new SerfError("INVALID_OPTION", `"${text}" is not a network such as 10.0.0.0/8 or fd00::/8`);
}
