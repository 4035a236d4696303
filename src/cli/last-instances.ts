/**
 * Warns the operator if maintenance leaves a service without an instance that gets requests. It is only a warning,
 * because maintenance must work in an emergency and so is never refused.
 */

import type { ListedInstance } from "../base/cluster/service-instance.ts";
import { messageOf } from "../base/errors.ts";
import { escapeUnprintable } from "../base/text/unprintable.ts";
import type { SerfClient } from "../client/client.ts";
import { askAllConsumers } from "../client/instance-details.ts";
import { classifyBalancers } from "../services/consumers/balancer-states.ts";
import { describeNote, formatPoolName, isPoolEmpty, type Pool } from "../services/consumers/pool-view.ts";
import { listServices } from "../services/instances.ts";
import type { Terminal } from "./command.ts";

/**
 * Warns if a service of the agent's node gets no requests. An empty `service` stands for all services. Never rejects.
 * Make this the client's last call, because HashiCorp Serf closes the connection when asked about balancers.
 */
export async function warnOfUnservedServices(client: SerfClient, service: string, terminal: Terminal): Promise<void> {
  // The check sends a request to all members, so it runs only on a terminal and not in scripts.
  if (terminal.screen === undefined) return;
  const warn = (text: string) => terminal.printError(escapeUnprintable(`Warning: ${text}`));
  const warnOfNoInstance = (ended: string, where = "") =>
    warn(
      `${ended} has no instance left that gets requests${where}. "serf services -detailed ${ended}" shows why. If this maintenance is the cause, repeat the command with -disable.`,
    );
  const warnOfUnknownState = (why: string) =>
    warn(`cannot tell whether other instances still get requests: ${why}. Check with "serf services -detailed".`);
  try {
    const node = (await client.stats())["agent"]?.["name"];
    const members = await client.members({ instances: true });
    const instances = listServices(members, service || undefined);
    const own = servicesIn(instances.filter((one) => one.node === node));
    const healthy = servicesIn(instances.filter((one) => one.serving && own.has(one.service)));
    // A service without a serving instance certainly gets no requests, so warn before the balancers are asked.
    for (const name of own) if (!healthy.has(name)) warnOfNoInstance(name);
    const asked = instances.filter((one) => healthy.has(one.service));
    const answers = await askAllConsumers(client, asked);
    // A live member that has not answered may run a balancer, even if none of its tags announces one.
    const silent = answers.flatMap((one) => ("absence" in one && one.absence === "silent" ? one.member : []));
    const { pools, unknown } = classifyBalancers(answers, members, asked, silent);
    for (const pool of pools.filter(becomesEmpty)) {
      const name = pool.service || (pool.servers[0]?.instances[0]?.service ?? "");
      if (healthy.has(name)) warnOfNoInstance(name, ` in ${formatPoolName(pool)}`);
    }
    const [first, ...others] = unknown;
    if (first) warnOfUnknownState(`${describeNote(first)}${others.length > 0 ? ` (and ${others.length} more)` : ""}`);
  } catch (error) {
    warnOfUnknownState(messageOf(error));
  }
}

/** Whether the pool will be empty once its balancer has removed the servers whose instances have stopped serving. */
function becomesEmpty(pool: Pool): boolean {
  return isPoolEmpty({
    ...pool,
    servers: pool.servers.filter(({ instances }) => instances.some(({ serving }) => serving)),
  });
}

function servicesIn(instances: readonly ListedInstance[]): Set<string> {
  return new Set(instances.map(({ service }) => service));
}
