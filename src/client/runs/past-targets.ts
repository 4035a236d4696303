/** Finds out from the records of a past run who its targets were, and how those without a record have ended. */

import type { RunProblem } from "../../platform/run-codes.ts";
import { namedTargetsMax } from "../../rpc/bodies/run-facts.ts";
import { causeOfResult } from "../../rpc/run-facts.ts";
import { type RunFacts, statusOf } from "../../rpc/runs.ts";
import { sortNaturally } from "./select-targets.ts";
import type { ReportedTargets, UnreportedTarget } from "./types.ts";

/** `reported` has the members with a record, `facts` are from those records, and `problem` is the caller's. */
export function findPastTargets(
  count: number,
  reported: readonly string[],
  facts: readonly RunFacts[],
  problem: RunProblem | undefined,
): ReportedTargets {
  const scope = facts.find(({ Scope }) => Scope)?.Scope;
  const notOk = facts.find(({ Ending }) => Ending)?.Ending?.NotOk;
  const hasSucceeded = facts.some(({ Succeeded }) => Succeeded);
  const status = hasSucceeded || (notOk !== undefined && notOk.length < namedTargetsMax) ? "ok" : "unknown";
  const absent = new Map<string, UnreportedTarget>(scope?.Nodes?.map((node) => [node, { node, status, code: status }]));
  for (const { Code, Node: node, Status } of notOk ?? []) {
    const { code } = causeOfResult({ Cause: { Code }, Reason: "", Status });
    absent.set(node, { node, status: statusOf({ Status }), code });
  }
  if (notOk === undefined)
    for (const node of findDownMembers(count, reported, problem))
      absent.set(node, { node, status: "unreachable", code: "was-down" });
  for (const node of reported) absent.delete(node);
  return {
    count,
    nodes: sortNaturally([...reported, ...absent.keys()]),
    ...(scope && { isFiltered: scope.Filtered }),
    unreported: sortNaturally([...absent.keys()]).map((node) => absent.get(node)!),
  };
}

/**
 * A caller of 1.1.0 has saved only the members that the run has missed. Those that it has skipped have a record. If the
 * others explain all missing records, they were targets, and down.
 */
function findDownMembers(count: number, reported: readonly string[], problem: RunProblem | undefined): string[] {
  const down = problem?.code === "missed" ? problem.nodes.filter((node) => !reported.includes(node)) : [];
  return reported.length + down.length === count ? down : [];
}
