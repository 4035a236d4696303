import { whyNoNetworks } from "../support/network/netns.ts";
import { whyNoRelay } from "../support/network/packet-relay.ts";
import { requirePeer } from "../support/peers/peers.ts";
import { whyNoMounts } from "../support/system/mounts.ts";

/** Undefined if the faults can be had here, otherwise why not. */
export async function whyNoFaults(): Promise<string | undefined> {
  for (const peer of ["serf", "socat", "faketime"] as const)
    if (requirePeer(peer) === undefined) return `the faults need ${peer}`;
  return whyNoMounts() ?? (await whyNoNetworks()) ?? whyNoRelay();
}

/** The same for the trial of pools. */
export async function whyNoPools(): Promise<string | undefined> {
  for (const peer of ["haproxy", "nginx", "dig", "ssh-keygen"] as const)
    if (requirePeer(peer) === undefined) return `the trial of pools needs ${peer}`;
  return whyNoMounts() ?? (await whyNoNetworks());
}

/** The same for the trial of deploys. */
export async function whyNoDeploys(): Promise<string | undefined> {
  for (const peer of ["haproxy", "nginx", "caddy"] as const)
    if (requirePeer(peer) === undefined) return `the trial of deploys needs ${peer}`;
  return whyNoMounts() ?? (await whyNoNetworks());
}
