import { BlockList } from "node:net";
import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";
import { system } from "./system.ts";

/** The type of the result of `os.networkInterfaces`. */
export type Interfaces = Readonly<
  Record<string, readonly Pick<NetworkInterfaceInfo, "address" | "family" | "internal">[] | undefined>
>;

/** An address that other machines may reach. */
interface Candidate {
  readonly address: string;
  readonly interfaceName: string;
  /** On the loopback interface: announced by a routing daemon, or shared with a load balancer. */
  readonly internal: boolean;
}

/** The usual names of bridges to containers and virtual machines, on Linux, macOS and Windows. */
const bridgeNames =
  /^(docker|podman|cni|br-[\da-f]{12}|virbr|lx[cd]br|vboxnet|vmnet|bridge1\d\d|vEthernet|VirtualBox|VMware)/;

/**
 * Returns the address at which other nodes can reach a node that listens on `bindAddress`. If `bindAddress` means all
 * addresses of this machine, it prefers IPv4 to IPv6, then private addresses, then the interface of the default route.
 * Without a network, it returns a loopback address. HashiCorp Serf refuses to start without a private address.
 */
export function chooseAdvertisedAddress(
  bindAddress: string,
  interfaces?: Interfaces,
  defaultInterface?: string,
): string {
  if (!isAnyAddress(bindAddress)) return bindAddress;
  const [best] = listCandidates(
    bindAddress,
    interfaces ?? networkInterfaces(),
    defaultInterface ?? system.defaultInterface(),
  );
  return best?.address ?? "127.0.0.1";
}

/** A running node that has chosen its address itself. */
export interface ChosenAddress {
  /** "0.0.0.0" or "::". */
  readonly listensOn: string;
  readonly current: string;
  /** The interface of its first choice. */
  readonly home: string | undefined;
  /** No other node knows its address. */
  readonly isAlone: boolean;
}

/**
 * Returns the address that a running node should have now, or undefined if it has to wait for one. A lone node takes a
 * better address, because those of a booting machine come one by one. A member keeps its address as long as it can. It
 * then needs one of the same kind, because its cluster may not reach others.
 */
export function chooseNextAddress(
  { listensOn, current, home, isAlone }: ChosenAddress,
  interfaces: Interfaces,
  readDefaultInterface: () => string | undefined,
): string | undefined {
  const place = interfaceOf(current, interfaces);
  if (!isAlone && !isLoopback(current) && place !== undefined && place === home) return current;
  const main = readDefaultInterface();
  const candidates = listCandidates(listensOn, interfaces, main);
  const leadsOut = ({ interfaceName, internal }: Candidate) =>
    main === undefined ? !internal && !bridgeNames.test(interfaceName) : interfaceName === main;
  const kept = place === undefined ? undefined : current;
  if (isLoopback(current)) return candidates[0]?.address ?? current;
  if (isAlone) {
    const best = candidates.find((one) => one.address === current || one.interfaceName === home || leadsOut(one));
    return (best ?? candidates[0])?.address ?? "127.0.0.1";
  }
  const atHome = candidates.find((one) => one.interfaceName === home && familyOf(one.address) === familyOf(current));
  const elsewhere = candidates.find((one) => leadsOut(one) && kindOf(one.address) === kindOf(current));
  return atHome?.address ?? kept ?? elsewhere?.address;
}

/** The name of the connected interface that has this address. */
export function interfaceOf(address: string, interfaces: Interfaces): string | undefined {
  return Object.keys(interfaces).find((name) => interfaces[name]?.some((entry) => entry.address === address));
}

/** The best comes first. */
function listCandidates(listensOn: string, interfaces: Interfaces, main: string | undefined): readonly Candidate[] {
  const all = Object.entries(interfaces)
    .flatMap(([interfaceName, entries = []]) => entries.map((entry) => ({ ...entry, interfaceName })))
    .filter(
      ({ address, family }) =>
        !isLoopback(address) && !isLinkLocal(address) && (family === "IPv4" || listensOn === "::"),
    );
  const isBridge = ({ interfaceName }: Candidate) => interfaceName !== main && bridgeNames.test(interfaceName);
  // A machine with IPv6 only can still have IPv4 for its containers.
  const hasIpv4 = all.some((one) => one.family === "IPv4" && !one.internal && !isBridge(one));
  const drawbacks: readonly ((one: Candidate) => number | boolean)[] = [
    (one) => !hasIpv4 && isBridge(one),
    (one) => familyOf(one.address) === "ipv6",
    (one) => one.internal,
    (one) => kindOf(one.address),
    (one) => one.interfaceName !== main,
    isBridge,
  ];
  return all.sort((a, b) => drawbacks.map((of) => Number(of(a)) - Number(of(b))).find((order) => order !== 0) ?? 0);
}

/** 0 to 3: private and public IPv4, private and public IPv6. */
function kindOf(address: string): number {
  return (familyOf(address) === "ipv6" ? 2 : 0) + (isIn(privateNetworks, address) ? 0 : 1);
}

/** True for the addresses that mean all addresses of this machine. */
export function isAnyAddress(address: string): boolean {
  return address === "0.0.0.0" || address === "::";
}

/** True for an address that other machines cannot reach. */
export function isLoopback(address: string): boolean {
  return address.startsWith("127.") || address === "::1";
}

/**
 * True for an address that is valid only on one link. An IPv6 address of this kind is incomplete without its interface.
 */
export function isLinkLocal(address: string): boolean {
  return isIn(linkLocalNetworks, address);
}

/** RFC 1918, the shared address space of RFC 6598, and IPv6 unique local addresses. */
const privateNetworks = blockList("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7");

const linkLocalNetworks = blockList("169.254.0.0/16", "fe80::/10");

function blockList(...subnets: readonly string[]): BlockList {
  const list = new BlockList();
  for (const subnet of subnets) {
    const [base = "", prefix = ""] = subnet.split("/");
    list.addSubnet(base, Number(prefix), familyOf(base));
  }
  return list;
}

function isIn(list: BlockList, address: string): boolean {
  return list.check(address, familyOf(address));
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return address.includes(":") ? "ipv6" : "ipv4";
}
