/** Finds services whose containers can get each other's ports when Docker starts. */

import type { Fault } from "../../rpc/examination.ts";
import type { AgentPlugins } from "../rpc/served-agent.ts";
import { listContainers } from "../services/containers.ts";

const namedMax = 8;

/** Returns no note if Docker fails or is slow. The doctor reports that as a problem of the plugin `docker`. */
export async function findPortNotes(plugins: AgentPlugins | undefined, limitMs: number): Promise<Fault[]> {
  const { containers } = await listContainers(plugins, AbortSignal.timeout(limitMs));
  const sites = [...new Set(containers.flatMap(({ any_port, services }) => (any_port ? services[0] : [])))].sort();
  if (sites.length < 2) return [];
  const names = `${sites.slice(0, namedMax).join(", ")}${sites.length > namedMax ? " and more" : ""}`;
  return [{ kind: "ports-shared", detail: `Docker chooses the ports of ${names} from one range` }];
}
