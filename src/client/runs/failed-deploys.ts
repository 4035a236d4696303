/** Explains why the version of an instance is unknown, from the records of deploys. */

import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { unknownVersion, versionTag } from "../../base/cluster/services.ts";
import { isServiceDrain } from "../../services/drain-marks.ts";
import type { SerfClient } from "../client.ts";
import { planRollback, rollbackCommand } from "./rollback.ts";

/** The most services whose deploys are looked up. Each look-up sends a request to every member with the service. */
const servicesMax = 8;

export interface FailedDeploy {
  readonly service: string;
  /** The members on which the failed deploy has left the service's version unknown. */
  readonly nodes: readonly string[];
  /** The explanation, such as "the deploy of 3 has failed (run ID). To go back: serf deploy -node=a shop 2". */
  readonly text: string;
}

/**
 * Finds the failed deploys that have left instances with an unknown version. It asks the members only if there is such
 * an instance, and leaves out a service whose members do not answer.
 */
export async function findFailedDeploys(
  client: Pick<SerfClient, "listRuns">,
  instances: readonly ListedInstance[],
): Promise<FailedDeploy[]> {
  const doubtful = instances.filter(
    ({ health, reason, tags }) => tags[versionTag] === unknownVersion && health !== "failed" && !isServiceDrain(reason),
  );
  const found: FailedDeploy[] = [];
  for (const service of [...new Set(doubtful.map((one) => one.service))].slice(0, servicesMax)) {
    const list = await client.listRuns({ service }).catch(() => undefined);
    const last = list?.runs.find(({ deploy }) => deploy?.service === service);
    if (last?.state !== "failed") continue;
    const nodes = [...new Set(doubtful.flatMap((one) => (one.service === service ? one.node : [])))];
    const command = rollbackCommand(planRollback(last, list?.runs));
    const back = command && ` To go back: ${command}`;
    found.push({ service, nodes, text: `the deploy of ${last.deploy!.version} has failed (run ${last.id}).${back}` });
  }
  return found;
}
