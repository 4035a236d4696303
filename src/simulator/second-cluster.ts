import { formatEndpoint, isSameEndpoint } from "../base/address.ts";
import type { SerfOptions } from "../serf/options.ts";
import { Serf } from "../serf/serf.ts";
import { strangerPrefix } from "./checkers/separation.ts";
import type { SimulatedNode } from "./simulated-node.ts";
import type { Simulation } from "./simulation.ts";

/**
 * Starts another cluster of two nodes, one of them at the address of a node that has stopped. It does nothing while a
 * member still sends packets there: gossip does not name its receiver, so only a label or a key keeps it out.
 */
export function takeOverAddress(simulation: Simulation, former: SimulatedNode, options: Partial<SerfOptions>): void {
  const { lives, network } = simulation;
  const sendsThere = ({ endedMs, serf }: SimulatedNode) =>
    endedMs === undefined && serf.memberlist.allMembers().some((member) => isSameEndpoint(member, former.host));
  if (network.isTaken(former.host) || lives.some(sendsThere)) return;
  for (const place of [former.host, simulation.newPlace()]) {
    const { address, port } = place;
    const nodeName = `${strangerPrefix}${address}-${port}`;
    const serf = new Serf({ ...options, nodeName }, network.createHost({ address, port, name: nodeName }), (event) => {
      const met = "members" in event && event.members.find(({ name }) => !name.startsWith(strangerPrefix));
      if (met) simulation.report("separation", `${nodeName} of another cluster lists ${met.name}`);
    });
    serf.start();
    if (place !== former.host) serf.join([formatEndpoint(former.host)], false, () => undefined);
  }
}
