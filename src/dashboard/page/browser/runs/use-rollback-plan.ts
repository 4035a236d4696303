import { useRef } from "preact/hooks";
import type { ListedInstance } from "../../../../base/cluster/service-instance.ts";
import { versionTag } from "../../../../base/cluster/services.ts";
import type { RollbackPlan, RunEntry } from "../../../shared/run.ts";
import { getRollbackPlan } from "../api.ts";
import { useFetched } from "../parts/fetched.tsx";

interface FetchedPlan {
  readonly plan: RollbackPlan;
  readonly deployId: string;
  /** The state of the deploy and of the instances when the plan was requested. */
  readonly basis: string;
}

/**
 * Returns the plan that `serf rollback` has after `last`, the service's last deploy. Planning asks all members of the
 * service. So the plan is fetched again only after a change, and less often if the service is large.
 */
export function useRollbackPlan(
  last: RunEntry | undefined,
  instances: readonly ListedInstance[],
): RollbackPlan | undefined {
  const service = last?.state === "running" ? undefined : last?.deploy?.service;
  const deployId = last?.id ?? "";
  const states = instances.map(({ health, node, tags }) => [node, health, tags[versionTag]]);
  const current = useRef({ deployId, basis: "" });
  current.current = { deployId, basis: JSON.stringify([deployId, last?.state, states]) };
  const fetched = useRef<FetchedPlan>(undefined);
  const read = async (): Promise<FetchedPlan> => {
    const wanted = current.current;
    if (fetched.current?.basis !== wanted.basis) fetched.current = { ...wanted, plan: await getRollbackPlan(service!) };
    return fetched.current;
  };
  const { value } = useFetched(service, { read, againMs: () => Math.max(500, 100 * instances.length) });
  return service !== undefined && value?.deployId === deployId ? value.plan : undefined;
}
