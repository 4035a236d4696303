import * as v from "valibot";
import { utf8Decode } from "../../base/bytes.ts";
import { planRollback } from "../../client/rollback/rollback.ts";
import type { DeployOptions, ListedRun, RunList, RunOptions } from "../../client/runs/types.ts";
import { instancesOf } from "../../services/instances.ts";
import type { History } from "../history/history.ts";
import { toJson } from "../http/json.ts";
import { describedFlag, duration, flag, pairLists, wholeNumber } from "../http/parameters.ts";
import { Problem } from "../http/problem.ts";
import { defineRoute, json } from "../http/route.ts";
import { findRunEvent, withFinalResult } from "../runs/final-result.ts";
import { mergeKnownDeploys } from "../runs/known-deploys.ts";
import { explainFailure } from "../runs/run-facts.ts";
import { toDashboardRun } from "../runs/served-runs.ts";
import { progressOf, type Run, type RunEntry, summarizeRun } from "../shared/run.ts";
import { runEntry as runEntrySchema, run as runSchema } from "../shared/run-schemas.ts";

const facts = { counts: { ok: 1 }, unfinished: {}, problems: [] };
const results = [
  {
    node: "web-1",
    status: "ok",
    code: "ok",
    exitCode: 0,
    reason: "",
    output: "done\n",
    outputCut: false,
    durationMs: 840,
  },
];
export const runAnswers = [
  {
    type: "application/json",
    schema: runSchema,
    example: { id: "ID", name: "backup", state: "ok", dryRun: false, problem: "", facts, results },
  },
];

const batch = v.pipe(
  v.string(),
  v.regex(/^\d+%?$/, "use a number or a share such as 25%"),
  v.description("a number or a percentage"),
  v.transform((text) => (text.endsWith("%") ? (text as `${number}%`) : Number(text))),
);

const query = {
  node: v.optional(v.array(v.string())),
  tag: v.optional(pairLists),
  batch: v.optional(batch),
  maxFailures: v.optional(wholeNumber),
  pause: v.optional(duration),
  timeout: v.optional(duration),
  waitHealthy: v.optional(flag),
  dryRun: v.optional(flag),
  wait: v.optional(flag),
};

export const startRun = defineRoute({
  method: "POST",
  path: "/v1/runs/{name}",
  summary: "Run a handler, as `serf run` does",
  description:
    "The request body is the payload, with no line feed added. The answer comes when the run has ended, and has status 502 unless the run has succeeded on all members. With `wait=false`, the answer comes as soon as the run has started. The run continues if you disconnect, but not if the dashboard stops.",
  changes: true,
  query,
  body: "payload",
  bodyExample: "nightly",
  answers: runAnswers,
  handle: ({ body, name, query }, { runs }) =>
    startAndRespond(query, (options, begun) => runs.run(name, body, options, begun)),
});

export const startDeploy = defineRoute({
  method: "POST",
  path: "/v1/deploys/{name}",
  summary: "Deploy a version of a service, as `serf deploy` does",
  description: "The request body is the version. The answer has the same form as that of `POST /v1/runs/{name}`.",
  changes: true,
  query: {
    ...query,
    drain: v.optional(duration),
    drainTimeout: v.optional(duration),
    force: v.optional(flag),
    handler: v.optional(v.string()),
    healthTimeout: v.optional(duration),
    minAvailable: v.optional(wholeNumber),
    rollback: v.optional(describedFlag("`true` marks the deploy as a step of a rollback, as `serf rollback` does")),
  },
  body: "payload",
  bodyExample: "1.2",
  answers: runAnswers,
  handle({ body, name, query }, { runs }) {
    const { drain: drainMs, drainTimeout: drainTimeoutMs, healthTimeout: healthTimeoutMs, rollback, ...rest } = query;
    const ofDeploy: DeployOptions = {
      drainMs,
      drainTimeoutMs,
      healthTimeoutMs,
      ...(rollback && { purpose: "rollback" }),
    };
    const version = utf8Decode(body).trim();
    return startAndRespond(rest, (options, begun) => runs.deploy(name, version, { ...options, ...ofDeploy }, begun));
  },
});

type Query = { readonly [K in keyof typeof query]?: v.InferOutput<(typeof query)[K]> };

export async function startAndRespond(
  query: Query,
  start: (options: RunOptions, begun: (run: Run) => void) => Promise<Run>,
) {
  const { node: nodes, pause: pauseMs, tag: tags, timeout: timeoutMs, wait = true, ...rest } = query;
  const targets = { ...(nodes && { nodes }), ...(tags && { tags }) };
  const run = await new Promise<Run>((resolve, reject) => {
    start({ ...rest, ...targets, pauseMs, timeoutMs }, wait ? () => undefined : resolve).then(resolve, reject);
  });
  if (run.state === "ok" || run.state === "running") return json(run);
  const problem = new Problem(
    502,
    `The run ${run.state === "failed" ? "failed" : "is not confirmed"}: ${summarizeRun(run)}`,
  );
  return { status: problem.status, type: "application/problem+json", body: toJson({ ...problem.json, ...run }) };
}

const entry = {
  id: "ID",
  name: "deploy",
  state: "ok",
  startedMs: 1_700_000_000_000,
  by: "ann (signed)",
  summary: "1 ok",
  facts,
};

const listAnswers = [
  {
    type: "application/json",
    schema: v.object({
      runs: v.array(runEntrySchema),
      unanswered: v.pipe(v.array(v.string()), v.description("The members whose runs are missing.")),
    }),
    example: { runs: [entry], unanswered: [] },
  },
];

export const listRuns = defineRoute({
  method: "GET",
  path: "/v1/runs",
  summary: "List the runs that members remember, newest first",
  answers: listAnswers,
  handle: async (_, { runs, watch }) => respondWithRuns(await runs.list(), watch.history),
});

export const listDeploys = defineRoute({
  method: "GET",
  path: "/v1/deploys",
  summary: "List the last deploy of each service",
  answers: listAnswers,
  async handle(_, context) {
    const { runs, unanswered } = await context.runs.list("deploys");
    const last = new Map(runs.toReversed().flatMap((run) => (run.deploy ? [[run.deploy.service, run]] : [])));
    // Targets whose first deploy has not begun are not asked, so a running deploy is expected to lack results.
    const listed = [...last.values()].map((run) => (run.state === "running" ? { ...run, problem: "" } : run));
    return respondWithRuns({ runs: listed, unanswered }, context.watch.history, runs);
  },
});

/** The most deploys that are listed for one service. */
const deploysMax = 100;

export const listDeploysOfService = defineRoute({
  method: "GET",
  path: "/v1/deploys/{name}",
  summary: "List the deploys of a service, newest first",
  description: `Returns the service's last ${deploysMax} deploys. If someone has started the deploy handler with \`serf run\`, that run is listed too. The dashboard adds deploys from its own records that no live member reports, such as deploys that were refused, or that ran on members that have since failed.`,
  answers: listAnswers,
  async handle({ name }, { runs, watch }) {
    const service = name.toLowerCase();
    const list = await runs.list();
    const unanswered = list.unanswered.map(({ node }) => node);
    const owners = unanswered
      .flatMap((node) => watch.members.get(node) ?? [])
      .map((one) => watch.lists.withInstances(one));
    const found = mergeKnownDeploys(service, {
      own: runs.ownDeploys.map(entryOf),
      listed: entriesOf(list.runs, watch.history),
      events: watch.history.events({ topic: ["runs"], text: service }),
      silent: owners.flatMap((one) => (instancesOf(one, service).length > 0 ? one.name : [])),
    });
    return json({ runs: found.slice(0, deploysMax), unanswered });
  },
});

function rollbackOf(run: Run | ListedRun, history: RunList["runs"] | undefined) {
  const rollback = planRollback(run, history);
  return rollback.length > 0 && { rollback };
}

function respondWithRuns({ runs, unanswered }: RunList, history: History, all = runs) {
  return json({ runs: entriesOf(runs, history, all), unanswered: unanswered.map(({ node }) => node) });
}

function entriesOf(runs: RunList["runs"], history: History, all = runs): RunEntry[] {
  // Pages poll this, and the history can have thousands of older runs.
  const ids = new Set(runs.map(({ id }) => id));
  const events = history.events({ topic: ["runs"] }, ({ runId }) => ids.has(runId));
  return runs.map((listed) => {
    const { deploy, id } = listed;
    const isLastDeploy = deploy && all.find((one) => one.deploy?.service === deploy.service)?.id === id;
    return {
      ...withFinalResult(entryOf(toDashboardRun(listed)), findRunEvent(id, events)),
      ...(isLastDeploy && rollbackOf(listed, all)),
    };
  });
}

function entryOf(run: Omit<Run, "dryRun">): RunEntry {
  const { by = "", deploy, facts, id, name, startedMs = 0, state } = run;
  const progress = state === "running" && { progress: progressOf(run) };
  return {
    id,
    name,
    state,
    deploy,
    startedMs,
    by,
    summary: summarizeRun(run),
    ...explainFailure(facts),
    facts,
    ...progress,
  };
}

export const showRun = defineRoute({
  method: "GET",
  path: "/v1/runs/{name}",
  summary: "Show the run whose id is `{name}`, even one from `serf run`",
  answers: runAnswers,
  async handle({ name }, { runs }) {
    const run = await runs.find(name);
    if (run.deploy === undefined || run.dryRun || run.state === "running") return json(run);
    const history = await runs.list("deploys").catch(() => undefined);
    return json({ ...run, ...rollbackOf(run, history?.runs) });
  },
});

export const stopRun = defineRoute({
  method: "DELETE",
  path: "/v1/runs/{name}",
  summary: "Start no more scripts of a run",
  description:
    "Here `{name}` is the id of a run. The run starts no more scripts, but running scripts finish. You can also stop a rolling run (one that goes through the members in batches) that was started with `serf run`, unless that run was signed with `-sign`.",
  changes: true,
  answers: [],
  async handle({ name }, { runs }) {
    await runs.stop(name);
    return {};
  },
});
