/** User events and queries sent by the HTTP API, over a stand-in for the agent. */

import { expect, test } from "vitest";
import { ask, askJson, loggedIn, serveDashboard } from "../../support/fakes/dashboard.ts";
import { waitFor } from "../../support/wait-for.ts";

const post = (body: string | Uint8Array = "", headers = {}) => ({ method: "POST", body, headers });

test("the HTTP API sends user events with text or binary payloads", async () => {
  const { agent, url } = await serveDashboard();
  expect(await ask(`${url}/v1/events/deploy`, post("v1"))).toMatchObject({ status: 204, text: "" });
  await ask(`${url}/v1/events/gr%C3%B6%C3%9Fe%2F1?coalesce=true`, post(Uint8Array.of(0, 255)));
  expect(agent.calls).toEqual([
    ["userEvent", "deploy", [...Buffer.from("v1")], false],
    ["userEvent", "größe/1", [0, 255], true],
  ]);
});

test("the HTTP API returns the agent's error message for a rejected event or query", async () => {
  const { url } = await serveDashboard();
  expect(await askJson(`${url}/v1/events/too-large`, post(), 400)).toEqual({
    title: "Bad Request",
    status: 400,
    detail: "user event exceeds configured limit of 512 bytes before encoding",
  });
  const lines = post("", { Accept: "application/x-ndjson" });
  expect((await askJson(`${url}/v1/queries/too-large`, lines, 400)).detail).toBe("query exceeds limit of 1024 bytes");
});

test("the HTTP API returns the acks and responses of a query as one JSON document", async () => {
  const { agent, url } = await serveDashboard();
  const path = "/v1/queries/load?node=one&node=two&tag=role=%5Eweb%24&ack=true&timeout=1m30s";
  const answered = askJson(`${url}${path}`, post("now"));
  await waitFor(() => agent.asked.ended !== undefined, { what: "the query" });
  agent.asked.acked?.("one");
  agent.asked.responded?.("one", Buffer.from("0.5"));
  agent.asked.responded?.("two", Uint8Array.of(255));
  agent.asked.ended?.("complete");
  expect(await answered).toEqual({
    acks: ["one"],
    responses: [
      { from: "one", payload: "0.5" },
      { from: "two", payload: "\ufffd", payloadBase64: "/w==" },
    ],
    unanswered: [],
  });
  expect(agent.calls).toEqual([
    [
      "query",
      "load",
      [...Buffer.from("now")],
      expect.objectContaining({
        filterNodes: ["one", "two"],
        filterTags: { role: "^web$" },
        requestAck: true,
        timeoutMs: 90_000,
      }),
    ],
  ]);
});

test("the history gets a query for other members, which the agent does not report", async () => {
  const { agent, url } = await serveDashboard();
  for (const node of ["one", "two"]) {
    agent.asked = {};
    const answered = ask(`${url}/v1/queries/for-${node}?node=${node}`, post());
    await waitFor(() => agent.asked.ended !== undefined, { what: "the query" });
    agent.asked.ended?.("complete");
    await answered;
  }
  expect((await askJson(`${url}/v1/history`)).entries).toMatchObject([{ event: { kind: "query", name: "for-two" } }]);
});

test("the HTTP API streams query responses, and stops the query when the client disconnects", async () => {
  const { agent, url } = await serveDashboard();
  const gone = new AbortController();
  const asked = fetch(`${url}/v1/queries/load`, {
    ...post("", { ...loggedIn, Accept: "application/x-ndjson" }),
    signal: gone.signal,
  });
  await waitFor(() => agent.asked.ended !== undefined, { what: "the query" });
  agent.asked.responded?.("one", Buffer.from("0.5"));
  const reader = (await asked).body!.getReader();
  expect(Buffer.from((await reader.read()).value!).toString()).toBe(
    '{"kind":"response","from":"one","payload":"0.5"}\n',
  );
  gone.abort();
  await waitFor(() => agent.calls.some((call) => String(call) === "stop,load"), { what: "the end of the query" });
});

test.each([
  ["timeout=5", 'The query parameter "timeout" is wrong: use a duration such as 500ms or 5s, not "5".'],
  ["tag=role", 'The query parameter "tag" is wrong: use the form key=value, not "role".'],
  [
    "tag=role=(",
    'The query parameter "tag" is wrong: failed to compile filter regex ((): error parsing regexp: missing closing ): `(`.',
  ],
  ["ack=yes", 'The query parameter "ack" is wrong: expected "true" or "false", received "yes".'],
  ["ack=true&ack=true", 'The query parameter "ack" was given 2 times. Give it once.'],
])("the HTTP API rejects a query with ?%s", async (query, detail) => {
  const { agent, url } = await serveDashboard();
  expect((await askJson(`${url}/v1/queries/load?${query}`, post(), 400)).detail).toBe(detail);
  expect(agent.calls).toEqual([]);
});

test("a read-only dashboard refuses to send a user event, but still lists members", async () => {
  const { agent, url } = await serveDashboard({ readOnly: true });
  const { detail } = await askJson(`${url}/v1/events/deploy`, post(), 403);
  expect(detail).toBe("POST /v1/events/{name} is refused, because the server is read-only.");
  expect(agent.calls).toEqual([]);
  await askJson(`${url}/v1/members`);
});
