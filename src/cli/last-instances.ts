/** Maintenance is never refused, because it must work in an emergency. So a person must hear if it ends a service. */

import type { ListedInstance } from "../base/cluster/service-instance.ts";
import { messageOf } from "../base/errors.ts";
import { escapeUnprintable } from "../base/text/unprintable.ts";
import type { SerfClient } from "../client/client.ts";
import { askAllConsumers } from "../client/instance-details.ts";
import { judgeBalancers } from "../services/consumers/outages.ts";
import { describeNote, isEmpty, type Pool, showPool } from "../services/consumers/pools.ts";
import { listServices } from "../services/instances.ts";
import type { Terminal } from "./command.ts";

/**
 * Warns of each service of the agent's node that no longer gets requests. An empty `service` stands for all. Never
 * rejects. Call it as the last use of the client: an agent before 0.6.0 closes the connection when it is asked about
 * balancers.
 */
export async function warnOfEndedServices(client: SerfClient, service: string, terminal: Terminal): Promise<void> {
  // Scripts are spared the question to all members.
  if (terminal.screen === undefined) return;
  const warn = (text: string) => terminal.printError(escapeUnprintable(`Warning: ${text}`));
  const warnOfEnd = (ended: string, where = "") =>
    warn(
      `${ended} has no instance left that gets requests${where}. "serf services -detailed ${ended}" shows why. If this maintenance is the cause, repeat the command with -disable.`,
    );
  const warnOfDoubt = (why: string) =>
    warn(`cannot tell whether other instances still get requests: ${why}. Check with "serf services -detailed".`);
  try {
    const node = (await client.stats())["agent"]?.["name"];
    const members = await client.members({ instances: true });
    const instances = listServices(members, service || undefined);
    const own = servicesIn(instances.filter((one) => one.node === node));
    const healthy = servicesIn(instances.filter((one) => one.serving && own.has(one.service)));
    // These are certain, even if the balancers cannot be asked.
    for (const name of own) if (!healthy.has(name)) warnOfEnd(name);
    const asked = instances.filter((one) => healthy.has(one.service));
    const answers = await askAllConsumers(client, asked);
    // A member that is alive and silent may have a balancer without a tag.
    const silent = answers.flatMap((one) => ("absence" in one && one.absence === "silent" ? one.member : []));
    const { pools, unknown } = judgeBalancers(answers, members, asked, silent);
    for (const pool of pools.filter(becomesEmpty)) {
      const name = pool.service || (pool.servers[0]?.instances[0]?.service ?? "");
      if (healthy.has(name)) warnOfEnd(name, ` in ${showPool(pool)}`);
    }
    const [first, ...others] = unknown;
    if (first) warnOfDoubt(`${describeNote(first)}${others.length > 0 ? ` (and ${others.length} more)` : ""}`);
  } catch (error) {
    warnOfDoubt(messageOf(error));
  }
}

/** The balancer may not have heard of the maintenance yet. */
function becomesEmpty(pool: Pool): boolean {
  return isEmpty({
    ...pool,
    servers: pool.servers.filter(({ instances }) => instances.some(({ serving }) => serving)),
  });
}

function servicesIn(instances: readonly ListedInstance[]): Set<string> {
  return new Set(instances.map(({ service }) => service));
}
