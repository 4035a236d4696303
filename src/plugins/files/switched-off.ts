/** Tells a program that is switched off from one that runs with a stale file. Both make its reload fail. */

import { areOwnPortsClosed, ownPortsMax } from "../system.ts";

/** How a reload fails without its program: through an admin API, systemd, Docker, and a pid file. */
const offMessages = [
  /dial (?:tcp 127\.0\.0\.1:\d+|tcp \[::1\]:\d+|unix \S+): connect: (?:connection refused|no such file)/,
  /is not active, cannot reload/,
  /container \S+ is not running/i,
  /the process of .* does not run|cannot signal the process of .*ENOENT/,
];

/**
 * The failure alone is no proof, because a program can run without its admin API, or outside its unit. So this machine
 * must also refuse connections at each of the program's `ports`.
 */
export async function isSwitchedOff(failure: string, ports: readonly number[]): Promise<boolean> {
  const saysSo = offMessages.some((message) => message.test(failure));
  return saysSo && ports.length <= ownPortsMax && areOwnPortsClosed(ports);
}
