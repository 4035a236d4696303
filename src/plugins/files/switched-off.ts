/** After a failed reload, finds out whether the program is not running at all, or still runs with the old file. */

import { areOwnPortsClosed, ownPortsMax } from "../system.ts";

/** The errors of a reload if the program is not running: from an admin API, systemd, Docker, and a pid file. */
const offMessages = [
  /dial (?:tcp 127\.0\.0\.1:\d+|tcp \[::1\]:\d+|unix \S+): connect: (?:connection refused|no such file)/,
  /is not active, cannot reload/,
  /container \S+ is not running/i,
  /the process of .* does not run|cannot signal the process of .*ENOENT/,
];

/**
 * Whether a reload has failed because the program is not running. The error message is not proof: a program can run
 * without its admin API, or outside its systemd unit. So each of the program's `ports` must also refuse connections.
 */
export async function isSwitchedOff(failure: string, ports: readonly number[]): Promise<boolean> {
  const saysSo = offMessages.some((message) => message.test(failure));
  return saysSo && ports.length <= ownPortsMax && areOwnPortsClosed(ports);
}
