/** The state of a check, as the plugin `check` prints it and as the agent reads it. */

import * as v from "valibot";
import type { HealthCheck } from "./health-check.ts";

const statusSchema = () =>
  v.object({
    name: v.string(),
    state: v.picklist(["unknown", "up", "warning", "down"]),
    /** When the state last changed, in ISO 8601 and UTC. Null while the state is unknown. */
    since: v.nullable(v.string()),
    result: v.string(),
    output: v.exactOptional(v.string()),
    /** The role that the node has only while the check passes. */
    role: v.exactOptional(v.string()),
    /** When the last check began. Null if that check failed. */
    passed_at: v.nullable(v.string()),
    /** How long a service that flapped stays down although its checks pass. 0 if it does not wait. */
    returns_in_seconds: v.number(),
  });

export type CheckStatus = v.InferOutput<ReturnType<typeof statusSchema>>;

export function statusOf({ name, state, sinceMs, result, output, passedMs }: HealthCheck, waitMs = 0): CheckStatus {
  return {
    name,
    state: state ?? "unknown",
    since: state === undefined ? null : new Date(sinceMs).toISOString(),
    result,
    ...(output !== undefined && { output }),
    passed_at: passedMs === undefined ? null : new Date(passedMs).toISOString(),
    returns_in_seconds: Math.ceil(waitMs / 1000),
  };
}

/** Parses the answer of the plugin `check` to its action `status`. Throws if the answer has another shape. */
export function readStatuses(answer: unknown): readonly CheckStatus[] {
  return v.parse(v.object({ result: v.object({ json: v.array(statusSchema()) }) }), answer).result.json;
}
