import * as v from "valibot";
import { Problem } from "../http/problem.ts";
import { defineRoute, json } from "../http/route.ts";
import { fetchRollbackPlan } from "../runs/rollback-plan.ts";
import { rollbackPlan } from "../shared/run-schemas.ts";
import { runAnswers, startAndRespond } from "./runs.ts";

const step = { service: "shop", handler: "deploy", from: "1.3", version: "1.2", nodes: ["web-1"] };

export const showRollback = defineRoute({
  method: "GET",
  path: "/v1/rollbacks/{name}",
  summary: "Show the plan of a service's rollback, as `serf rollback -dry-run` does",
  answers: [
    { type: "application/json", schema: rollbackPlan, example: { id: "ID", steps: [step], problems: [], notes: [] } },
  ],
  handle: async ({ name }, { cluster }) => json(await fetchRollbackPlan(cluster, name.toLowerCase())),
});

export const startRollback = defineRoute({
  method: "POST",
  path: "/v1/rollbacks/{name}",
  summary: "Roll a service back, as `serf rollback` does",
  description:
    "`plan` is the `id` of the plan that you have checked. If that is no longer the current plan, or has no deploy, the status is 409 and nothing changes. Otherwise the answer is the plan's first deploy, as soon as it has started. Follow the rollback with `GET /v1/deploys/{name}`.",
  changes: true,
  query: { plan: v.string() },
  answers: runAnswers,
  async handle({ name, query: { plan } }, { cluster, runs }) {
    const { id, problems, steps } = await fetchRollbackPlan(cluster, name.toLowerCase());
    if (steps.length === 0) throw new Problem(409, problems.join(" "));
    if (id !== plan) throw new Problem(409, "Nothing was rolled back: the plan has changed. Check the new plan.");
    return startAndRespond({ wait: false }, (_, begun) => runs.rollBack(steps, begun));
  },
});
