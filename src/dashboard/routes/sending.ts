import * as v from "valibot";
import type { QueryAnswer } from "../../api-helpers/answers.ts";
import { isSeekingCluster, notJoinedText } from "../../base/cluster/join-state.ts";
import { encodeFilters, FilterCompiler, type QueryFilter, selectAddressed } from "../../serf/queries/query-filter.ts";
import { payloadJson, toJson } from "../http/json.ts";
import { duration, flag, pairs } from "../http/parameters.ts";
import { WrongParameter } from "../http/problem.ts";
import { defineRoute, json } from "../http/route.ts";
import type { Member } from "../shared/member.ts";
import { payload } from "../shared/schemas.ts";

const ndjson = "application/x-ndjson";

export const sendEvent = defineRoute({
  method: "POST",
  path: "/v1/events/{name}",
  summary: "Send a user event to all members",
  description:
    "The request body is the payload. With `coalesce=true`, agents may deliver only the newest of several events with the same name that arrive in quick succession. If the agent has not joined its cluster yet, it keeps the event for up to 10 minutes, and sends it to the other members when it joins. The answer then has the header `Serf-Warning`.",
  changes: true,
  query: { coalesce: v.optional(flag) },
  body: "payload",
  bodyExample: "v1.2.3",
  answers: [],
  async handle({ body, name, query, signal }, { pool }) {
    const isHeld = await pool.use(signal, async (client) => {
      await client.userEvent(name, body, { coalesce: query.coalesce ?? false });
      // Ignores a failure of `stats`, because a handler of the event may have stopped the agent.
      return isSeekingCluster((await client.stats().catch(() => undefined))?.["join"]?.["state"]);
    });
    return isHeld ? { headers: { "Serf-Warning": `No other member was reached. The agent ${notJoinedText()}.` } } : {};
  },
});

const response = { from: v.string(), ...payload };
const unanswered = v.pipe(
  v.array(v.string()),
  v.description("The chosen members without a response, also failed ones."),
);

export const sendQuery = defineRoute({
  method: "POST",
  path: "/v1/queries/{name}",
  summary: "Ask the members a query",
  description: `The request body is the payload. With the header \`Accept: ${ndjson}\`, each answer is sent as it comes, as a line of JSON. Otherwise you get all answers in one JSON document when the query ends. \`node\` and \`tag\` choose the members to ask. Write a tag as \`key=expression\`, with a regular expression for its value. With \`ack=true\`, members also confirm that they received the query.`,
  changes: true,
  query: {
    node: v.optional(v.array(v.string())),
    tag: v.optional(pairs),
    ack: v.optional(flag),
    timeout: v.optional(duration),
  },
  body: "payload",
  bodyExample: "",
  answers: [
    {
      type: "application/json",
      schema: v.object({ acks: v.array(v.string()), responses: v.array(v.object(response)), unanswered }),
      example: { acks: ["web-1"], responses: [{ from: "web-1", payload: "0.42" }], unanswered: ["web-2"] },
    },
    {
      type: ndjson,
      schema: v.variant("kind", [
        v.object({ kind: v.literal("ack"), from: v.string() }),
        v.object({ kind: v.literal("response"), ...response }),
        v.object({ kind: v.literal("end"), acks: v.number(), responses: v.number(), unanswered }),
      ]),
      example: { kind: "response", from: "web-1", payload: "0.42" },
    },
  ],
  async handle({ accepted, body, name, openStream, query, signal }, { cluster, watch }) {
    const { ack = false, node = [], tag = {}, timeout = 0 } = query;
    const params = { filterNodes: node, filterTags: tag, requestAck: ack, timeoutMs: timeout, signal };
    const awaited = listQueryTargets({ nodes: node, tags: tag }, [...watch.members, ...watch.unlisted]);
    if (accepted === ndjson) openStream();
    // Unlike `ask`, `cluster.query` reports before the first answer whether the agent has accepted the query.
    const answers = await cluster.query(name, body, params);
    // The agent reports only the queries that are meant for its own member.
    if (!awaited.has(watch.selfName))
      watch.history.add("messages", { timeMs: Date.now(), kind: "query", name, ...payloadJson(body), lamportTime: 0 });
    return accepted === ndjson
      ? { type: ndjson, body: streamAnswerLines(answers, awaited) }
      : json(await collectAnswers(answers, awaited));
  },
});

/** The names of the members that a query is meant for. Throws a Problem for a filter that members would ignore. */
function listQueryTargets(filter: QueryFilter, members: readonly Member[]): Set<string> {
  const filters = encodeFilters(filter) ?? [];
  const compiler = new FilterCompiler();
  for (const one of filters) {
    const test = compiler.compile(one);
    if ("problem" in test) throw new WrongParameter("tag", test.problem);
  }
  const present = members.filter(({ status }) => status !== "left");
  return new Set(
    selectAddressed(filters, present)
      .map(({ name }) => name)
      .sort(),
  );
}

async function* streamAnswerLines(answers: AsyncIterable<QueryAnswer>, awaited: Set<string>): AsyncGenerator<string> {
  const counts = { acks: 0, responses: 0 };
  for await (const answer of answers) {
    const { from, kind } = answer;
    counts[`${kind}s`] += 1;
    if (kind === "response") awaited.delete(from);
    yield `${toJson({ kind, from, ...(kind === "response" && payloadJson(answer.payload)) })}\n`;
  }
  yield `${toJson({ kind: "end", ...counts, unanswered: [...awaited] })}\n`;
}

async function collectAnswers(answers: AsyncIterable<QueryAnswer>, awaited: Set<string>): Promise<object> {
  const acks: string[] = [];
  const responses: { readonly from: string }[] = [];
  for await (const answer of answers) {
    if (answer.kind === "ack") acks.push(answer.from);
    else responses.push({ from: answer.from, ...payloadJson(answer.payload) });
  }
  for (const { from } of responses) awaited.delete(from);
  return { acks, responses, unanswered: [...awaited] };
}
