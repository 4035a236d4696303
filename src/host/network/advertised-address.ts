/** Pure functions that choose the address that a node advertises. Their input comes from `machine-addresses.ts`. */

import type { NetworkInterfaceInfo } from "node:os";
import { Networks } from "../../base/networks.ts";

type AddressEntry = Pick<NetworkInterfaceInfo, "address" | "family" | "internal"> & { readonly cidr?: string | null };

/** The type of the result of `os.networkInterfaces`. */
export type Interfaces = Readonly<Record<string, readonly AddressEntry[] | undefined>>;

/** The network interfaces and addresses of this machine. */
export interface Machine {
  readonly interfaces: Interfaces;
  /** The interface of the default route, if that is known. */
  readonly defaultInterface?: string | undefined;
  /** The IPv6 addresses that are temporary or deprecated, if that is known. */
  readonly expiring?: readonly string[];
}

/**
 * An address with its interface. An `internal` address is on the loopback interface. Other machines can still reach
 * such an address if a routing daemon announces it, or if it is shared with a load balancer.
 */
export interface InterfaceAddress extends AddressEntry {
  readonly interfaceName: string;
}

/** The facts from which a node chooses its advertised address. At startup, only `listensOn` is known. */
export interface AddressSituation {
  /** "0.0.0.0" for IPv4 only, or "::". */
  readonly listensOn: string;
  /**
   * This machine's addresses in the node's connections to seeds and members on other machines. The system chose them by
   * its routing table, so they show which addresses have a route to the cluster.
   */
  readonly sources?: readonly string[];
  /** The address that the node advertises now. */
  readonly current?: string;
  /** The node's preferred address. It differs from `current` while the node uses a substitute. */
  readonly preferred?: InterfaceAddress | undefined;
  /** True if the node has joined a cluster, so that other nodes know its address. */
  readonly isMember?: boolean;
  /** True if nothing has arrived at `current`, although members know that address. */
  readonly isUnreached?: boolean;
  /** The address at which members still list this node as alive, from before its restart. */
  readonly listed?: string | undefined;
  /** Set if the machine lost `current`, `agoMs` ago. `before` lists the addresses that it had well before the loss. */
  readonly loss?: { readonly agoMs: number; readonly before: readonly string[] } | undefined;
}

export interface AddressChoice {
  readonly address: string;
  /**
   * - `best`: the best-ranked address, for a node that no member knows yet.
   * - `route`: this address has a route to the seeds or members, and the best-ranked or current one does not work.
   * - `listed`: the members know the node at this address.
   * - `own`: the node keeps its own address, or returns to it.
   * - `substitute`: this address stands in for the node's own address, which is lost or not stable.
   * - `wait`: the machine has lost this address, and the node keeps it for now.
   */
  readonly reason: "best" | "route" | "listed" | "own" | "substitute" | "wait";
}

/** How long a node waits for a lost address to return. A network restart or a DHCP renewal takes less time. */
const lostAddressWaitMs = 10_000;

/**
 * The usual names of bridges to containers and virtual machines, on Linux, macOS and Windows. `container-networks.ts`
 * has a narrower pattern for Docker and Podman alone.
 */
export const virtualBridgePattern =
  /^(docker|podman|cni|br-[\da-f]{12}|virbr|lx[cd]br|vboxnet|vmnet|bridge1\d\d|vEthernet|VirtualBox|VMware)/;
/** Every guest of VirtualBox and QEMU has this address behind its own NAT. */
const guestAddress = "10.0.2.15";

/**
 * Chooses the address of a node that listens on all addresses. Without a network, that is a loopback address.
 *
 * The choice is usually the best-ranked address of `rankAddresses`. Connections to the cluster may use another source
 * address, but that does not mean that the best-ranked one is unreachable. So the source address is chosen only if the
 * best-ranked address is local to the machine, or if the current address receives nothing.
 */
export function chooseAddress(machine: Machine, situation: AddressSituation): AddressChoice {
  const { current, isMember, isUnreached, listed, loss, preferred } = situation;
  const has = (address: string) => findInterfaceAddress(address, machine.interfaces) !== undefined;
  // Keep the address that the members list for this node. If the node advertised another, the listed address would
  // still answer, and the members would conclude that two nodes have the same name.
  if (listed !== undefined && !isLoopback(listed) && has(listed)) return { address: listed, reason: "listed" };
  if (isMember && !isUnreached && preferred !== undefined && preferred.address === current && has(current))
    return { address: current, reason: "own" };

  const options = rankAddresses(machine, situation);
  if (current === undefined || isLoopback(current)) return chooseWithoutMembers(options, options);
  // A new stable address on the node's interface counts as a new DHCP lease, which replaces the lost address. Addresses
  // that the machine had before the loss serve another purpose.
  const isNewLease = (one: RatedAddress) =>
    one.isOnPreferredInterface && one.isStable && !loss?.before.includes(one.address);
  const isWaitingForReturn = !has(current) && loss !== undefined && loss.agoMs < lostAddressWaitMs;
  if (isWaitingForReturn && !options.some((one) => one.address === preferred?.address || isNewLease(one)))
    return { address: current, reason: "wait" };
  if (isMember) return chooseAsMember(options, current, situation);
  // A booting machine gets its addresses one by one, so a node that has no members yet chooses again. It switches only
  // to an address on its preferred interface, on the default route's interface, or with a route to a seed. So a new
  // Docker bridge or VPN tunnel does not take over.
  const isWanted = (one: RatedAddress) =>
    one.address === current ||
    one.isOnPreferredInterface ||
    one.isOnDefaultRoute ||
    (one.hasRouteToPeers && !one.isBridge);
  return chooseWithoutMembers(options.filter(isWanted), options);
}

function chooseWithoutMembers(wanted: readonly RatedAddress[], all: readonly RatedAddress[]): AddressChoice {
  const best = wanted[0] ?? all[0];
  const routed = best?.isLocal && !best.hasRouteToPeers ? all.find((one) => one.hasRouteToPeers) : undefined;
  if (routed !== undefined) return { address: routed.address, reason: "route" };
  return { address: best?.address ?? "127.0.0.1", reason: "best" };
}

function chooseAsMember(
  options: readonly RatedAddress[],
  current: string,
  { isUnreached, preferred }: AddressSituation,
): AddressChoice {
  const kept = options.find(({ address }) => address === current);
  const routed = options.find((one) => one.hasRouteToPeers);
  if (isUnreached && kept?.hasRouteToPeers === false && routed !== undefined)
    return { address: routed.address, reason: "route" };
  if (preferred !== undefined && options.some(({ address }) => address === preferred.address))
    return { address: preferred.address, reason: "own" };
  const onPreferredInterface = [...(kept ? [kept] : []), ...options].filter(
    (one) => one.isOnPreferredInterface && familyOf(one.address) === familyOf(current),
  );
  // Keep the kind of address (private or public, IPv4 or IPv6), because the cluster may be unable to reach another.
  const elsewhere = options.find(
    (one) => one.isOnDefaultRoute && rankAddressKind(one.address) === rankAddressKind(current),
  );
  const next =
    onPreferredInterface.find((one) => one.isStable) ??
    kept ??
    (routed?.isStable ? routed : (elsewhere ?? onPreferredInterface[0]));
  return next === undefined ? { address: current, reason: "wait" } : { address: next.address, reason: "substitute" };
}

interface RatedAddress extends InterfaceAddress {
  readonly isBridge: boolean;
  /**
   * True for an address of a bridge, or of a guest behind NAT. Other machines cannot reach it, and often have the same
   * address themselves.
   */
  readonly isLocal: boolean;
  readonly isStable: boolean;
  /** This address is on the same interface as the node's preferred address, `AddressSituation.preferred`. */
  readonly isOnPreferredInterface: boolean;
  /** This address is on the default route's interface. If that is unknown: it is not internal, and not on a bridge. */
  readonly isOnDefaultRoute: boolean;
  readonly hasRouteToPeers: boolean;
}

/** Returns the addresses that other machines may reach, ranked by `drawbacks`, the best first. */
function rankAddresses(
  machine: Machine,
  { listensOn, preferred, sources = [] }: AddressSituation,
): readonly RatedAddress[] {
  const { defaultInterface: main, interfaces } = machine;
  const routes = sources.flatMap((source) => findInterfaceAddress(source, interfaces) ?? []);
  const all = listInterfaceAddresses(interfaces)
    .filter(
      ({ address, family }) =>
        !isLoopback(address) && !isLinkLocal(address) && (family === "IPv4" || listensOn === "::"),
    )
    .map((one): RatedAddress => {
      const { address, interfaceName, internal } = one;
      const isBridge = interfaceName !== main && virtualBridgePattern.test(interfaceName);
      return {
        ...one,
        isBridge,
        // A "cni" bridge is not local, because Kubernetes routes its addresses between machines.
        isLocal: (isBridge && !interfaceName.startsWith("cni")) || address === guestAddress,
        isStable: isStable(one, machine, preferred),
        isOnPreferredInterface: interfaceName === preferred?.interfaceName,
        isOnDefaultRoute: main === undefined ? !internal && !isBridge : interfaceName === main,
        // Compare networks, not addresses. The system prefers a temporary IPv6 address as the source of a connection,
        // but the stable address in the same network has the same route.
        hasRouteToPeers: routes.some(
          (route) => route.interfaceName === interfaceName && isInNetworkOf(one, route.address),
        ),
      };
    });
  // Bridges do not count, because an IPv6-only machine can still have IPv4 addresses for its containers.
  const hasIpv4 = all.some((one) => one.family === "IPv4" && !one.internal && !one.isBridge);
  const drawbacks: readonly ((one: RatedAddress) => number | boolean)[] = [
    (one) => !hasIpv4 && one.isBridge,
    (one) => familyOf(one.address) === "ipv6",
    (one) => one.internal,
    (one) => rankAddressKind(one.address),
    (one) => one.interfaceName !== main,
    (one) => one.isBridge,
    (one) => !one.isStable,
    (one) => !(one.isOnPreferredInterface && one.address === preferred?.address),
  ];
  return all.sort((a, b) => drawbacks.map((of) => Number(of(a)) - Number(of(b))).find((order) => order !== 0) ?? 0);
}

/**
 * False for an address that the machine may soon lose: an IPv6 address that expires, or an IPv4 address that floats
 * between machines.
 *
 * keepalived and kube-vip add a floating address as a /32 inside the network of another address of the interface, such
 * as 10.0.0.100/32 beside 10.0.0.5/24. That other address may also be `former`, which the interface had earlier.
 */
export function isStable(one: InterfaceAddress, machine: Machine, former?: InterfaceAddress): boolean {
  const { address, cidr, family, interfaceName } = one;
  if (family === "IPv6") return !machine.expiring?.includes(address);
  const siblings = [...(machine.interfaces[interfaceName] ?? []), ...(former ? [former] : [])];
  return (
    !cidr?.endsWith("/32") || !siblings.some((other) => other.address !== address && isInNetworkOf(other, address))
  );
}

/** Finds an address on the connected interfaces. */
export function findInterfaceAddress(address: string, interfaces: Interfaces): InterfaceAddress | undefined {
  return listInterfaceAddresses(interfaces).find((one) => one.address === address);
}

/** All addresses of the connected interfaces. */
export function listInterfaceAddresses(interfaces: Interfaces): InterfaceAddress[] {
  return Object.entries(interfaces).flatMap(([interfaceName, entries = []]) =>
    entries.map((entry) => ({ ...entry, interfaceName })),
  );
}

/** Whether `address` is in the network of an entry. */
function isInNetworkOf({ address: own, cidr }: AddressEntry, address: string): boolean {
  return own === address || (typeof cidr === "string" && isIn(new Networks([cidr]), address));
}

/** Returns 0 for a private IPv4 address, 1 for public IPv4, 2 for private IPv6 and 3 for public IPv6. */
function rankAddressKind(address: string): number {
  return (familyOf(address) === "ipv6" ? 2 : 0) + (isIn(privateNetworks, address) ? 0 : 1);
}

/** True for the addresses that mean all addresses of this machine. */
export function isAnyAddress(address: string): boolean {
  return address === "0.0.0.0" || address === "::";
}

/** True for an IP address that other machines cannot reach. False for a name, such as "127.example.com". */
export function isLoopback(address: string): boolean {
  return isIn(loopbackNetworks, address);
}

/** True for an address that is valid only on one link. In IPv6, such an address also needs its interface's name. */
export function isLinkLocal(address: string): boolean {
  return isIn(linkLocalNetworks, address);
}

/** True for an address that is not routed on the internet. */
export function isPrivateAddress(address: string): boolean {
  return isIn(privateNetworks, address);
}

/** RFC 1918, the shared address space of RFC 6598, and IPv6 unique local addresses. */
const privateNetworks = new Networks(["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"]);

const loopbackNetworks = new Networks(["127.0.0.0/8", "::1/128"]);

const linkLocalNetworks = new Networks(["169.254.0.0/16", "fe80::/10"]);

/** The address can have a zone, as in "fe80::1%eth0". */
function isIn(networks: Networks, address: string): boolean {
  return networks.contains(address.split("%")[0]!);
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return address.includes(":") ? "ipv6" : "ipv4";
}
