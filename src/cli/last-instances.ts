/** Maintenance is never refused, because it must work in an emergency. So a person must hear if it ends a service. */

import { formatEndpoint } from "../base/address.ts";
import { messageOf } from "../base/errors.ts";
import type { SerfClient } from "../client/client.ts";
import { hasPort, listServices } from "../services/instances.ts";
import { findUnserved } from "../services/readers/readers.ts";
import { endpointsMax } from "../services/readers/routes.ts";
import type { Terminal } from "./command.ts";

/**
 * Warns of each service of the agent's node that no longer gets requests. An empty `service` stands for all. Never
 * rejects. Call it as the last use of the client: an agent before 0.6.0 closes the connection when it is asked about
 * balancers.
 */
export async function warnOfEndedServices(client: SerfClient, service: string, terminal: Terminal): Promise<void> {
  // Scripts are spared the question to all members.
  if (terminal.screen === undefined) return;
  try {
    for (const ended of await findEndedServices(client, service)) {
      terminal.printError(
        `Warning: ${ended} has no instance left that gets requests. To undo this, repeat the command with -disable. "serf services -detailed ${ended}" shows why.`,
      );
    }
  } catch (error) {
    terminal.printError(
      `Warning: cannot tell whether other instances still get requests: ${messageOf(error)}. Check with "serf services -detailed".`,
    );
  }
}

async function findEndedServices(client: SerfClient, name: string): Promise<string[]> {
  const node = (await client.stats())["agent"]?.["name"];
  const instances = listServices(await client.members({ instances: true }), name || undefined);
  const own = new Set(instances.flatMap((one) => (one.node === node ? one.service : [])));
  const rest = instances.filter((one) => one.serving && own.has(one.service));
  const endpoints = [...new Set(rest.filter(hasPort).map(formatEndpoint))].slice(0, endpointsMax);
  const answers =
    endpoints.length === 0 ? [] : await client.routes({ endpoints, services: [], draining: [] }, []).catch(() => []);
  const unserved = new Set(findUnserved(answers).map(({ endpoint }) => endpoint));
  const served = new Set(rest.flatMap((one) => (unserved.has(formatEndpoint(one)) ? [] : one.service)));
  return [...own].filter((service) => !served.has(service));
}
