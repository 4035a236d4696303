import * as v from "valibot";
import { isLooking, notJoinedText } from "../../base/join-state.ts";
import { Problem } from "../problem.ts";
import { defineRoute, json } from "../route.ts";

const ok = {
  type: "application/json",
  schema: v.object({ status: v.literal("ok") }),
  example: { status: "ok" },
} as const;

export const showAgent = defineRoute({
  method: "GET",
  path: "/v1/agent",
  summary: "Show the agent that the server is connected to",
  description: "`stats` has the sections of `serf info`. They are a few seconds old.",
  answers: [
    {
      type: "application/json",
      schema: v.object({
        name: v.string(),
        rpcAddress: v.string(),
        connected: v.boolean(),
        problem: v.pipe(v.exactOptional(v.string()), v.description("Why the agent does not answer.")),
        readOnly: v.pipe(v.boolean(), v.description("The server refuses all changes.")),
        stats: v.record(v.string(), v.record(v.string(), v.string())),
      }),
      example: {
        name: "web-1",
        rpcAddress: "127.0.0.1:7373",
        connected: true,
        readOnly: false,
        stats: { serf: { members: "3", health_score: "0" } },
      },
    },
  ],
  handle(_, { readOnly, rpcAddress, watch }) {
    const { problem, selfName, stats } = watch;
    return json({ name: selfName, rpcAddress, connected: problem === undefined, problem, readOnly, stats });
  },
});

export const showHealth = defineRoute({
  method: "GET",
  path: "/healthz",
  summary: "Check that the server runs",
  isOpen: true,
  answers: [ok],
  handle: () => json({ status: "ok" }),
});

export const showReadiness = defineRoute({
  method: "GET",
  path: "/readyz",
  summary: "Check that the agent has joined a cluster",
  description: "Returns status 503 if the agent does not answer, or if it sees no other living member.",
  isOpen: true,
  answers: [ok],
  handle(_, { watch }) {
    const { members, problem, selfName } = watch;
    if (problem !== undefined) throw new Problem(503, `The agent does not answer: ${problem}`);
    for (const { name, status } of members) if (status === "alive" && name !== selfName) return json({ status: "ok" });
    const join = watch.stats["join"];
    if (isLooking(join?.["state"])) throw new Problem(503, `The agent ${notJoinedText(join?.["last_failure"])}.`);
    throw new Problem(503, 'The agent sees no other living member. Join a cluster with "serf join ADDRESS".');
  },
});
