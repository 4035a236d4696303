/** Maintenance is never refused, because it must work in an emergency. So a person must hear if it ends a service. */

import { formatEndpoint } from "../base/address.ts";
import type { SerfClient } from "../client/client.ts";
import { hasPort, listServices } from "../services/instances.ts";
import { findUnserved } from "../services/readers/readers.ts";
import { endpointsMax } from "../services/readers/routes.ts";
import type { Terminal } from "./command.ts";

/**
 * Call it before the change, and its result afterwards, as the last use of the client: an agent before 0.6.0 closes the
 * connection when it is asked about balancers. Scripts are spared the question to all members.
 */
export async function watchLastInstances(client: SerfClient, terminal: Terminal): Promise<() => Promise<void>> {
  if (terminal.screen === undefined) return () => Promise.resolve();
  const readServing = async () => listServices(await client.members({ instances: true })).filter((one) => one.serving);
  const node = (await client.stats())["agent"]?.["name"];
  const own = new Set((await readServing()).flatMap((one) => (one.node === node ? one.service : [])));
  return async () => {
    const rest = (await readServing()).filter(({ service }) => own.has(service));
    const endpoints = [...new Set(rest.filter(hasPort).map(formatEndpoint))].slice(0, endpointsMax);
    const answers =
      endpoints.length === 0 ? [] : await client.routes({ endpoints, services: [], draining: [] }, []).catch(() => []);
    const unserved = new Set(findUnserved(answers).map(({ endpoint }) => endpoint));
    for (const service of own) {
      if (rest.some((one) => one.service === service && !unserved.has(formatEndpoint(one)))) continue;
      terminal.printError(
        `Warning: ${service} has no instance left that gets requests. To undo this, repeat the command with -disable. "serf services -detailed ${service}" shows why.`,
      );
    }
  };
}
