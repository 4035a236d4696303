/** Creates the mDNS discovery from an agent's options. Only agents with `-discover` load this module. */

import { type Endpoint, formatEndpoint } from "../../base/address.ts";
import { messageOf, SerfError } from "../../base/errors.ts";
import type { Host, Logger } from "../../base/host.ts";
import { checkMulticastInterface } from "../../host/network/interface-address.ts";
import { type IpFamily, MulticastLink } from "../../host/network/multicast-link.ts";
import type { JoinResult } from "../../memberlist/sync/joiner.ts";
import type { SerfMember } from "../../serf/members/member.ts";
import type { AgentOptions } from "../options/agent-options.ts";
import { Discovery, type DiscoveryLink } from "./mdns.ts";
import { mdnsPort } from "./mdns-records.ts";

type DiscoveryOptions = Pick<
  AgentOptions,
  "discover" | "nodeName" | "interface" | "mdnsInterface" | "mdnsDisableIpv4" | "mdnsDisableIpv6"
>;

export interface CreateDiscoveryDeps {
  readonly host: Host;
  readonly logger: Logger;
  /** Returns the address that this agent advertises. It is known from `start` on, and can change. */
  readonly advertised: () => Endpoint;
  readonly join: (addresses: readonly string[]) => Promise<JoinResult>;
  readonly members: () => readonly SerfMember[];
}

/** Opens the sockets. No message is sent or answered before `start`. Rejects with INVALID_ADDRESS or LISTEN_FAILED. */
export async function createDiscovery(
  options: DiscoveryOptions,
  { host, logger, advertised, join, members }: CreateDiscoveryDeps,
): Promise<Discovery> {
  const interfaceName = options.mdnsInterface === "" ? options.interface : options.mdnsInterface;
  if (interfaceName !== "") {
    checkMulticastInterface(interfaceName);
    logger.log("INFO", `agent: Starting mDNS listener on interface ${interfaceName}`);
  }
  const { clock, timers, metrics } = host;
  return new Discovery({
    clusterName: options.discover,
    nodeName: options.nodeName,
    get endpoint() {
      return advertised();
    },
    links: await openLinks(options, interfaceName, logger),
    join,
    livingMembers: () =>
      new Set(members().flatMap((member) => (member.status === "alive" ? formatEndpoint(member) : []))),
    clock,
    timers,
    logger,
    metrics,
  });
}

const groups: Readonly<Record<IpFamily, string>> = { ipv4: "224.0.0.251", ipv6: "ff02::fb" };

/** Rejects only if neither IPv4 nor IPv6 can be used, because many machines have no IPv6. */
async function openLinks(
  options: DiscoveryOptions,
  interfaceName: string,
  logger: Logger,
): Promise<readonly DiscoveryLink[]> {
  const families: IpFamily[] = [];
  if (!options.mdnsDisableIpv4) families.push("ipv4");
  if (!options.mdnsDisableIpv6) families.push("ipv6");
  const links: DiscoveryLink[] = [];
  const problems: string[] = [];
  for (const family of families) {
    try {
      links.push(await MulticastLink.open({ family, group: groups[family], port: mdnsPort, interfaceName }));
    } catch (error) {
      problems.push(messageOf(error));
      logger.log("WARN", `agent.mdns: Not using ${family === "ipv4" ? "IPv4" : "IPv6"}: ${messageOf(error)}`);
    }
  }
  if (links.length === 0) throw new SerfError("LISTEN_FAILED", problems.join("; "));
  return links;
}
