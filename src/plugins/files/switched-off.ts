/** Tells a program that is switched off from one that runs with a stale file. Both make its reload fail. */

import { networkInterfaces } from "node:os";
import { formatEndpoint } from "../../base/address.ts";
import { isClosed } from "../balancer/blocked-binds.ts";

/** How a reload fails without its program: through an admin API, systemd, Docker, and a pid file. */
const offMessages = [
  /dial (?:tcp 127\.0\.0\.1:\d+|tcp \[::1\]:\d+|unix \S+): connect: (?:connection refused|no such file)/,
  /is not active, cannot reload/,
  /container \S+ is not running/i,
  /the process of .* does not run|cannot signal the process of .*ENOENT/,
];
const portPattern = /(?::|listen|port)[\s"=]{0,8}([1-9]\d{1,4})\b(?!\.)/gi;
/** A file need not name these. */
const webPorts = [80, 443];
const portsMax = 64;

/**
 * The failure alone is no proof, because a program can run without its admin API, or outside its unit. So this machine
 * must also refuse connections at each port that the file has, apart from the endpoints of `instances`.
 */
export async function isSwitchedOff(failure: string, content: string, instances: ReadonlySet<string>) {
  if (!offMessages.some((message) => message.test(failure))) return false;
  const own = content.replace(/(?:[\d.]{7,15}|\[[\da-f:]{2,39}\]):\d{1,5}/g, (found) =>
    instances.has(found) ? "" : found,
  );
  const named = Array.from(own.matchAll(portPattern), ([, port]) => Number(port));
  const ports = new Set([...webPorts, ...named.filter((port) => port <= 65_535)]);
  if (ports.size > portsMax) return false;
  const probes = ownAddresses().flatMap((address) =>
    [...ports].map((port) => isClosed({ address: formatEndpoint({ address, port }) })),
  );
  return (await Promise.all(probes)).every(Boolean);
}

/** Without link-local addresses, which need the name of their interface. */
function ownAddresses(): string[] {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return all.filter(({ scopeid }) => !scopeid).map(({ address }) => address);
}
