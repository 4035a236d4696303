/** Collects what an agent knows of its network, and of nodes that are not live members. */

import { networkInterfaces } from "node:os";
import { formatEndpoint } from "../../base/address.ts";
import { type Interfaces, interfaceOf, isAnyAddress, isLoopback } from "../../host/advertised-address.ts";
import { type NamedAddress, namesMax, type Surroundings } from "../../rpc/examination.ts";
import { wasInCluster } from "../data-dir/former-cluster.ts";
import type { ExaminedParts } from "./examined-parts.ts";
import type { SeedFacts } from "./seed-tests.ts";

export function describeSurroundings(parts: ExaminedParts, { outsideSeeds, hasMemberSeed }: SeedFacts): Surroundings {
  const { joining, membership } = parts.agent.serf;
  const failed = membership.withStatus("failed").map((one) => ({ name: one.name, address: formatEndpoint(one) }));
  const interfaces = readInterfaces();
  const offline = interfaces && whyOffline(parts, interfaces);
  return {
    outsideSeeds,
    hasMemberSeed,
    failed: firstByName(failed),
    unmet: firstByName(joining.rejoiner?.unmet ?? []),
    isLeftAlone: !joining.hasJoined && !joining.isLooking && wasInCluster(parts.config().dataDir),
    ...(offline !== undefined && { offline }),
  };
}

/** All members choose the same ones, so that their reports can be compared. */
function firstByName(members: readonly NamedAddress[]): NamedAddress[] {
  return [...members].sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, namesMax);
}

/** Node lists only interfaces that are up and have a carrier. A configured address may belong to a NAT router. */
function whyOffline({ agent, config, host }: ExaminedParts, interfaces: Interfaces): string | undefined {
  const { address: bound } = host.transport.bound;
  const own = isAnyAddress(bound) && config().advertise === "" ? agent.serf.localMember.address : bound;
  if (!isAnyAddress(own) && !isLoopback(own) && interfaceOf(own, interfaces) === undefined)
    return `no connected interface has its address ${own}`;
  const isConnected = Object.values(interfaces).some((entries) => entries?.some(({ internal }) => !internal));
  return isConnected ? undefined : "its machine has no connected interface";
}

/** Undefined if the process is out of open files, or in a sandbox that hides the interfaces. */
function readInterfaces(): Interfaces | undefined {
  try {
    return networkInterfaces();
  } catch {
    return undefined;
  }
}
