import * as v from "valibot";
import { describeCaller } from "../../rpc/runs.ts";
import { toJson } from "../json.ts";
import { type Run, type RunEntry, summarizeRun } from "../page/run.ts";
import { duration, flag, pairLists, wholeNumber } from "../parameters.ts";
import { Problem } from "../problem.ts";
import { defineRoute, json } from "../route.ts";
import { runState } from "../schemas.ts";
import { rowOf } from "../served-runs.ts";

const row = v.object({
  node: v.string(),
  status: v.pipe(
    v.string(),
    v.description("waiting, draining, running, restarting or checking, and then a status of `serf run`."),
  ),
  exitCode: v.exactOptional(v.number()),
  reason: v.string(),
  output: v.string(),
  outputCut: v.boolean(),
  durationMs: v.number(),
});
const results = [
  { node: "web-1", status: "ok", exitCode: 0, reason: "", output: "done\n", outputCut: false, durationMs: 840 },
];
const answers = [
  {
    type: "application/json",
    schema: v.object({
      id: v.string(),
      name: v.string(),
      state: runState,
      dryRun: v.boolean(),
      problem: v.string(),
      results: v.array(row),
    }),
    example: { id: "ID", name: "deploy", state: "ok", dryRun: false, problem: "", results },
  },
];

const batch = v.pipe(
  v.string(),
  v.regex(/^\d+%?$/, "use a number or a share such as 25%"),
  v.description("a number or a percentage"),
  v.transform((text) => (text.endsWith("%") ? (text as `${number}%`) : Number(text))),
);

export const startRun = defineRoute({
  method: "POST",
  path: "/v1/runs/{name}",
  summary: "Run a handler, as `serf run` does",
  description:
    "The request body is the payload, with no line feed added. The status is 502 unless all members are ok. `wait=false` answers at once. The run continues if the client disconnects, but not if the server ends.",
  changes: true,
  query: {
    node: v.optional(v.array(v.string())),
    tag: v.optional(pairLists),
    batch: v.optional(batch),
    maxFailures: v.optional(wholeNumber),
    pause: v.optional(duration),
    timeout: v.optional(duration),
    waitHealthy: v.optional(flag),
    dryRun: v.optional(flag),
    wait: v.optional(flag),
  },
  body: "payload",
  bodyExample: "v1.2.3",
  answers,
  async handle({ body, name, query }, { runs }) {
    const { node: nodes, pause: pauseMs, tag: tags, timeout: timeoutMs, wait = true, ...rest } = query;
    const targets = { ...(nodes && { nodes }), ...(tags && { tags }) };
    const run = await new Promise<Run>((resolve, reject) => {
      runs
        .run(name, body, { ...rest, ...targets, pauseMs, timeoutMs }, wait ? () => undefined : resolve)
        .then(resolve, reject);
    });
    if (run.state === "ok" || run.state === "running") return json(run);
    const problem = new Problem(
      502,
      `The run ${run.state === "failed" ? "failed" : "is not confirmed"}: ${summarizeRun(run)}`,
    );
    return { status: problem.status, type: "application/problem+json", body: toJson({ ...problem.json, ...run }) };
  },
});

const entry = {
  id: "ID",
  name: "deploy",
  state: "ok",
  startedMs: 1_700_000_000_000,
  by: "ann (signed)",
  summary: "2 ok",
};

export const listRuns = defineRoute({
  method: "GET",
  path: "/v1/runs",
  summary: "List the runs that members remember, newest first",
  answers: [
    {
      type: "application/json",
      schema: v.object({
        runs: v.array(
          v.object({
            id: v.string(),
            name: v.string(),
            state: runState,
            startedMs: v.number(),
            by: v.pipe(v.string(), v.description("Without a signature, it begins with `claimed:`.")),
            summary: v.string(),
          }),
        ),
        unanswered: v.pipe(v.array(v.string()), v.description("The members whose runs are missing.")),
      }),
      example: { runs: [entry], unanswered: [] },
    },
  ],
  async handle(_, context) {
    const { runs, unanswered } = await context.runs.list();
    const entries = runs.map(({ from, id, name, problem, results, signer, startedMs, state, user }): RunEntry => {
      const by = describeCaller({ From: from, Signer: signer, User: user });
      return { id, name, state, startedMs, by, summary: summarizeRun({ problem, results: results.map(rowOf) }) };
    });
    return json({ runs: entries, unanswered: unanswered.map(({ node }) => node) });
  },
});

export const showRun = defineRoute({
  method: "GET",
  path: "/v1/runs/{name}",
  summary: "Show a run by its id, also one of `serf run`",
  answers,
  handle: async ({ name }, { runs }) => json(await runs.find(name)),
});

export const stopRun = defineRoute({
  method: "DELETE",
  path: "/v1/runs/{name}",
  summary: "Start no more scripts of a run",
  changes: true,
  answers: [],
  handle({ name }, { runs }) {
    runs.stop(name);
    return {};
  },
});
