/** The networks of this machine's containers. Other machines use the same addresses for their own containers. */

import { networkInterfaces } from "node:os";
import { Networks } from "../../base/networks.ts";

/** The names that Docker and Podman give to their bridges. */
const bridgeName = /^(docker\d+|docker_gwbridge|br-[\da-f]{12}|(cni-)?podman\d+)$/;

export class ContainerNetworks {
  /** The networks seen so far, by CIDR. None is removed, because Node does not list a bridge without containers. */
  private readonly networks = new Map<string, Networks>();
  private readonly bridges: RegExp;

  constructor(bridges = bridgeName) {
    this.bridges = bridges;
  }

  /** Reads the networks of the machine's container bridges again. Returns true if it found a new network. */
  refresh(): boolean {
    const { size } = this.networks;
    for (const { cidr } of listBridgeAddresses(this.bridges))
      if (cidr !== null) this.networks.set(cidr, new Networks([cidr]));
    return this.networks.size > size;
  }

  contains(address: string): boolean {
    return [...this.networks.values()].some((network) => network.contains(address));
  }

  /**
   * Whether `address` would reach a local container instead of the member that announces it. True if `address` is in a
   * container network of this machine, and `owner`, the member's own address, is outside that network.
   */
  hides(address: string, owner: string): boolean {
    return [...this.networks.values()].some((network) => network.contains(address) && !network.contains(owner));
  }
}

function listBridgeAddresses(bridges: RegExp) {
  try {
    return Object.entries(networkInterfaces()).flatMap(([name, all]) => (bridges.test(name) && all) || []);
  } catch {
    // A sandbox can forbid listing the network interfaces.
    return [];
  }
}
