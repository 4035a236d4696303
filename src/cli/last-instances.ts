/** Maintenance is never refused, because it must work in an emergency. So a person must hear if it ends a service. */

import { formatEndpoint } from "../base/address.ts";
import type { ListedInstance } from "../base/cluster/service-instance.ts";
import { messageOf } from "../base/errors.ts";
import type { SerfClient } from "../client/client.ts";
import { askBalancers } from "../client/instance-details.ts";
import { listServices } from "../services/instances.ts";
import { findUnserved } from "../services/readers/readers.ts";
import type { Terminal } from "./command.ts";

/**
 * Warns of each service of the agent's node that no longer gets requests. An empty `service` stands for all. Never
 * rejects. Call it as the last use of the client: an agent before 0.6.0 closes the connection when it is asked about
 * balancers.
 */
export async function warnOfEndedServices(client: SerfClient, service: string, terminal: Terminal): Promise<void> {
  // Scripts are spared the question to all members.
  if (terminal.screen === undefined) return;
  const warn = (ended: string) =>
    terminal.printError(
      `Warning: ${ended} has no instance left that gets requests. "serf services -detailed ${ended}" shows why. If this maintenance is the cause, repeat the command with -disable.`,
    );
  try {
    const node = (await client.stats())["agent"]?.["name"];
    const instances = listServices(await client.members({ instances: true }), service || undefined);
    const own = servicesIn(instances.filter((one) => one.node === node));
    const rest = instances.filter((one) => one.serving && own.has(one.service));
    const healthy = servicesIn(rest);
    // These are certain, even if the balancers cannot be asked.
    for (const name of own) if (!healthy.has(name)) warn(name);
    const unserved = new Set(findUnserved(await askBalancers(client, rest)).map(({ endpoint }) => endpoint));
    const served = servicesIn(rest.filter((one) => !unserved.has(formatEndpoint(one))));
    for (const name of healthy) if (!served.has(name)) warn(name);
  } catch (error) {
    terminal.printError(
      `Warning: cannot tell whether other instances still get requests: ${messageOf(error)}. Check with "serf services -detailed".`,
    );
  }
}

function servicesIn(instances: readonly ListedInstance[]): Set<string> {
  return new Set(instances.map(({ service }) => service));
}
