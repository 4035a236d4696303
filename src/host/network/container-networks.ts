/** The networks of this machine's containers. Other machines have the same addresses, for other containers. */

import { BlockList, isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";

/** The names that Docker and Podman give to their bridges. */
const bridgeName = /^(docker\d+|docker_gwbridge|br-[\da-f]{12}|(cni-)?podman\d+)$/;

export class ContainerNetworks {
  /** A bridge without containers is not listed, so a network stays once it was seen. */
  private readonly networks = new Map<string, BlockList>();

  /** Returns whether a network has been added. */
  refresh(): boolean {
    const { size } = this.networks;
    for (const { cidr } of listBridgeAddresses()) {
      if (cidr === null || this.networks.has(cidr)) continue;
      const [address = "", bits] = cidr.split("/");
      const list = new BlockList();
      list.addSubnet(address, Number(bits), familyOf(address));
      this.networks.set(cidr, list);
    }
    return this.networks.size > size;
  }

  /** Whether the address is in one of these networks, and `owner` is not. */
  hides(address: string, owner: string): boolean {
    const isIn = (list: BlockList, one: string) => list.check(one, familyOf(one));
    return [...this.networks.values()].some((list) => isIn(list, address) && !isIn(list, owner));
  }
}

function listBridgeAddresses() {
  try {
    return Object.entries(networkInterfaces()).flatMap(([name, all]) => (bridgeName.test(name) && all) || []);
  } catch {
    // A sandbox can forbid the question.
    return [];
  }
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return isIPv6(address) ? "ipv6" : "ipv4";
}
