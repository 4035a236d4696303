import { createHash } from "node:crypto";
import { noProblem } from "../../base/errors.ts";
import { type CommandPlan, planRollbackCommand } from "../../client/rollback/plans.ts";
import { sortBrokenFirst } from "../../services/view/versions.ts";
import type { Cluster } from "../cluster/cluster.ts";

/** Resolves to the plan of `serf rollback`. Plans with the same deploys and problems have the same `id`. */
export async function fetchRollbackPlan({ runner }: Pick<Cluster, "runner">, service: string) {
  const facts = await runner.fetchServiceFacts(service, {});
  const { problem } = facts.selected;
  const plan: CommandPlan = problem === noProblem ? planRollbackCommand(facts) : { steps: [], problems: [problem] };
  return {
    id: createHash("sha256")
      .update(JSON.stringify([plan.steps, plan.problems]))
      .digest("hex")
      .slice(0, 16),
    steps: sortBrokenFirst(plan.steps, facts.instances),
    problems: plan.problems,
    notes: [...(plan.notes ?? []), ...facts.selected.notes],
  };
}
