/** The schemas of runs, deploys and rollbacks in the API and in the history. */

import * as v from "valibot";

const count = v.pipe(v.number(), v.integer(), v.minValue(0));

export const runState = v.picklist(["running", "ok", "failed", "unknown"]);

const restart = v.exactOptional(v.literal(true));

const failureOfRun = v.pipe(
  v.exactOptional(v.string()),
  v.description("The first member that has failed or has not run it, and why."),
);

/** The fields of a run's event in the history. */
export const runEvent = {
  kind: v.literal("run"),
  name: v.string(),
  id: v.string(),
  state: runState,
  summary: v.string(),
  reason: failureOfRun,
  deploy: v.exactOptional(v.object({ service: v.string(), version: v.string(), restart })),
  by: v.exactOptional(v.string()),
};

export const runRow = v.object({
  node: v.string(),
  status: v.pipe(
    v.string(),
    v.description("waiting, draining, running, restarting or checking, and then a status of `serf run`."),
  ),
  exitCode: v.optional(v.number()),
  reason: v.string(),
  output: v.string(),
  /** The beginning of the output is missing. */
  outputCut: v.boolean(),
  durationMs: v.number(),
});

const deploy = v.optional(
  v.object({
    service: v.string(),
    version: v.string(),
    former: v.exactOptional(v.record(v.string(), v.string())),
    restart,
  }),
);

const deploySteps = v.array(
  v.object({
    service: v.string(),
    handler: v.string(),
    from: v.string(),
    version: v.string(),
    nodes: v.array(v.string()),
  }),
);

export const rollbackPlan = v.object({
  id: v.string(),
  steps: v.pipe(deploySteps, v.description("The deploys, in their order.")),
  problems: v.pipe(v.array(v.string()), v.description("Why there is no deploy, or which members are left out.")),
  notes: v.array(v.string()),
});

const rollback = v.pipe(
  v.exactOptional(deploySteps),
  v.description("The deploys that roll this one back. In a list, only the last deploy of a service can have them."),
);

const waiting = v.pipe(v.optional(v.string()), v.description("Why it is held up. Only if this server has started it."));

export const run = v.object({
  id: v.string(),
  name: v.string(),
  state: runState,
  dryRun: v.boolean(),
  deploy,
  rollback,
  notes: v.optional(v.array(v.string())),
  /** Present only for a run that this server has started. */
  warnings: v.optional(v.array(v.string())),
  waiting,
  startedMs: v.optional(v.number()),
  by: v.optional(v.string()),
  /** Set while this server can stop the run, so that no further script starts. */
  stoppable: v.optional(v.boolean()),
  problem: v.string(),
  results: v.array(runRow),
});

export const runEntry = v.object({
  id: v.string(),
  name: v.string(),
  state: runState,
  deploy,
  rollback,
  startedMs: v.number(),
  by: v.pipe(v.string(), v.description("Without a signature, it begins with `claimed:`.")),
  summary: v.string(),
  reason: failureOfRun,
  progress: v.pipe(
    v.exactOptional(
      v.object({
        targets: count,
        done: count,
        phases: v.array(v.object({ node: v.string(), phase: v.string() })),
        waiting,
      }),
    ),
    v.description("Only while it runs."),
  ),
});
