import * as v from "valibot";
import { Problem } from "../http/problem.ts";
import { defineRoute, json } from "../http/route.ts";

const ok = {
  type: "application/json",
  schema: v.object({ status: v.literal("ok") }),
  example: { status: "ok" },
} as const;

export const showAgent = defineRoute({
  method: "GET",
  path: "/v1/agent",
  summary: "Show the agent that the server is connected to",
  description:
    "The field `stats` has the same data as `serf info`, but can be a few seconds old. The field `pools` appears only if a load balancer or one of its pools has a problem. `pools.empty` lists the pools without a working server, and `pools.unknown` describes the load balancers that cannot be queried.",
  answers: [
    {
      type: "application/json",
      schema: v.object({
        name: v.string(),
        rpcAddress: v.string(),
        connected: v.boolean(),
        problem: v.pipe(v.exactOptional(v.string()), v.description("Why the agent does not answer.")),
        readOnly: v.pipe(v.boolean(), v.description("The server refuses all changes.")),
        missing: v.pipe(
          v.exactOptional(v.array(v.string())),
          v.description("Members that were alive before a restart of the agent, and that it has not met since."),
        ),
        history: v.pipe(
          v.exactOptional(v.object({ problem: v.exactOptional(v.string()) })),
          v.description("Only if history is kept on disk. `problem` explains why it cannot be saved."),
        ),
        listsId: v.pipe(v.exactOptional(v.string()), v.description("Changes with `/v1/instance-lists`.")),
        pools: v.pipe(
          v.exactOptional(
            v.object({
              empty: v.array(
                v.object({ name: v.string(), label: v.string(), reason: v.string(), services: v.array(v.string()) }),
              ),
              unknown: v.array(v.string()),
            }),
          ),
          v.description("Only if a pool has no server that takes requests, or a load balancer cannot be asked."),
        ),
        impairedPools: v.pipe(
          v.exactOptional(v.array(v.object({ reason: v.string(), service: v.string() }))),
          v.description("Only if a pool takes requests, but lacks a server or cannot reach it."),
        ),
        statusInputs: v.pipe(
          v.exactOptional(v.looseObject({})),
          v.description("For the page. Its format can change in any release. In programs, use `/v1/statuses`."),
        ),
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
  handle(_, { balancers, directory, epoch, outages, readOnly, rpcAddress, services, watch }) {
    const { missing, problem, selfName, stats } = watch;
    const { empty = [], impaired, unknown = [] } = balancers.troubles ?? {};
    const { doubt, pools, previous = new Map() } = services.inputs;
    const starts = outages
      .list(Infinity)
      .flatMap(({ name, outages }) =>
        outages.map(({ fromMs, isPartial, isPlanned }) => [name, { fromMs, isPartial, isPlanned }]),
      );
    return json({
      name: selfName,
      rpcAddress,
      connected: problem === undefined,
      problem,
      readOnly,
      ...(missing.length > 0 && { missing }),
      history: directory && { problem: directory.problem },
      ...(watch.lists.revision > 0 && { listsId: `${epoch}-${watch.lists.revision}` }),
      // API clients may treat the presence of `pools` as an alarm, so impaired pools have a field of their own.
      ...(empty.length + unknown.length > 0 && { pools: { empty, unknown } }),
      impairedPools: impaired,
      ...((pools?.length !== 0 || previous.size > 0) && {
        statusInputs: { doubt, pools, previous: [...previous], starts },
      }),
      stats,
    });
  },
});

export const showHealth = defineRoute({
  method: "GET",
  path: "/healthz",
  summary: "Check that the server runs",
  openTo: "all",
  answers: [ok],
  handle: () => json({ status: "ok" }),
});

export const showReadiness = defineRoute({
  method: "GET",
  path: "/readyz",
  summary: "Check that the agent has joined a cluster",
  description: "Returns status 503 if the agent does not answer, has not joined, or sees no other living member.",
  openTo: "all",
  answers: [ok],
  handle(_, { watch }) {
    const { doubt, members, selfName } = watch;
    if (doubt !== undefined) throw new Problem(503, doubt);
    for (const { name, status } of members) if (status === "alive" && name !== selfName) return json({ status: "ok" });
    throw new Problem(503, 'The agent sees no other living member. Join a cluster with "serf join ADDRESS".');
  },
});
