/** Members and events of the HTTP API, over a stand-in for the agent. */

import { describe, expect, test } from "vitest";
import { AgentStandIn, member, userEvent } from "../../support/fakes/agent-stand-in.ts";
import { ask, askJson, EventStream, serveDashboard } from "../../support/fakes/dashboard.ts";
import { waitFor } from "../../support/wait-for.ts";

const names = (body: { members: { name: string }[] }) => body.members.map(({ name }) => name);

describe("GET /v1/members", () => {
  test("GET /v1/members lists all members, or those that match the filters", async () => {
    const agent = new AgentStandIn();
    agent.membersNow = [
      member("one", "alive", { role: "web", zone: "a=b" }),
      member("two", "failed", { role: "web" }),
      member("three", "left", {}),
    ];
    const { url } = await serveDashboard({}, agent);
    const all = await askJson(`${url}/v1/members`);
    expect(all.members).toEqual(agent.membersNow);
    expect(names(await askJson(`${url}/v1/members?status=failed&status=left`))).toEqual(["two", "three"]);
    expect(names(await askJson(`${url}/v1/members?tag=role=web&status=alive`))).toEqual(["one"]);
    expect(names(await askJson(`${url}/v1/members?tag=zone%3Da%3Db`))).toEqual(["one"]);
    expect(names(await askJson(`${url}/v1/members?tag=zone=a=b`))).toEqual(["one"]);
    expect((await askJson(`${url}/v1/members?tag==web`, {}, 400)).detail).toBe(
      'The query parameter "tag" is wrong: use key=value or key, not "=web".',
    );
    expect(names(await askJson(`${url}/v1/members?tag=role`))).toEqual(["one", "two"]);
    expect(names(await askJson(`${url}/v1/members?name=three&name=one`))).toEqual(["one", "three"]);
    expect(names(await askJson(`${url}/v1/members?name=four`))).toEqual([]);
  });

  test("GET /v1/members answers 304 until a member changes", async () => {
    const { agent, url } = await serveDashboard({ pollMs: 60_000 });
    const { headers } = await ask(`${url}/v1/members`);
    const again = { headers: { "If-None-Match": `"older", ${headers.etag}` } };
    agent.raise(userEvent("deploy"));
    expect(await ask(`${url}/v1/members`, again)).toMatchObject({ status: 304, text: "" });
    agent.raise({ kind: "member-failed", members: [member("one", "failed", {})] });
    await waitFor(async () => (await ask(`${url}/v1/members`, again)).status === 200, { what: "a new list" });
  });

  test.each([
    [
      "status=dead",
      'The query parameter "status" is wrong: expected "alive", "leaving", "left" or "failed", received "dead".',
    ],
    ["statsu=left", 'Unknown query parameter "statsu". Did you mean "status"?'],
  ])("GET /v1/members rejects the query string ?%s", async (query, detail) => {
    const { url } = await serveDashboard();
    const { headers, status, text } = await ask(`${url}/v1/members?${query}`);
    expect(headers["content-type"]).toBe("application/problem+json");
    expect([status, JSON.parse(text)]).toMatchObject([400, { title: "Bad Request", status: 400, detail }]);
  });

  test("GET /v1/members lists 10,000 members", async () => {
    const agent = new AgentStandIn();
    agent.membersNow = Array.from({ length: 10_000 }, (_, i) => member(`node-${i}`, "alive", { role: "web" }));
    const { url } = await serveDashboard({ pollMs: 60_000 }, agent);
    expect((await askJson(`${url}/v1/members`)).members).toHaveLength(10_000);
  });
});

describe("GET /v1/members/NAME", () => {
  test("GET /v1/members/NAME shows a member with its round-trip times", async () => {
    const agent = new AgentStandIn();
    agent.membersNow = ["one", "far", "near", "größe/1"].map((name) => member(name, "alive", {}));
    const at = (seconds: number) => ({ vec: [seconds], error: 0, adjustment: 0, height: 0 });
    for (const [name, seconds] of [
      ["one", 0],
      ["far", 0.2],
      ["near", 0.001],
    ] as const)
      agent.coordinates.set(name, at(seconds));
    const { url } = await serveDashboard({}, agent);
    expect(await askJson(`${url}/v1/members/one`)).toEqual({
      member: agent.membersNow[0],
      roundTripTimes: [
        { name: "near", ms: 1 },
        { name: "far", ms: 200 },
      ],
    });
    expect(await askJson(`${url}/v1/members/${encodeURIComponent("größe/1")}`)).toMatchObject({ roundTripTimes: [] });
    expect((await askJson(`${url}/v1/coordinates`)).coordinates).toContainEqual({ name: "far", ...at(0.2) });
  });

  test("GET /v1/members/NAME answers 404 for an unknown name", async () => {
    const { url } = await serveDashboard();
    const { detail } = await askJson(`${url}/v1/members/nobody`, {}, 404);
    expect(detail).toBe('No member has the name "nobody". GET /v1/members lists all members.');
  });
});

describe("GET /v1/events", () => {
  test("GET /v1/events streams member events and user events as they happen", async () => {
    const { agent, url } = await serveDashboard({ pollMs: 60_000 });
    const events = await EventStream.open(`${url}/v1/events`);
    const failed = member("one", "failed", { role: "web" });
    agent.raise({ kind: "member-failed", members: [failed] });
    expect((await events.next()).data).toMatchObject({ kind: "member-failed", members: [failed] });
    agent.raise(userEvent("deploy", "v1"));
    const { timeMs, ...user } = (await events.next()).data;
    expect(user).toEqual({ kind: "user", name: "deploy", payload: "v1", lamportTime: 9 });
    expect(Math.abs(timeMs - Date.now())).toBeLessThan(60_000);
    agent.raise({ kind: "user", lamportTime: 10, name: "bytes", payload: Uint8Array.of(0xff, 0x41), coalesce: false });
    expect((await events.next()).data).toMatchObject({ payload: "\ufffdA", payloadBase64: "/0E=" });
  });

  test("GET /v1/events resumes after Last-Event-ID or after the event ID of a member list", async () => {
    const { agent, url } = await serveDashboard({ pollMs: 60_000 });
    const { lastEventId } = await askJson(`${url}/v1/members`);
    const events = await EventStream.open(`${url}/v1/events`);
    for (const name of ["a", "b", "c"]) agent.raise(userEvent(name));
    const first = await events.next();
    expect((await events.next()).data.name).toBe("b");
    const resumed = await EventStream.open(`${url}/v1/events`, { "Last-Event-ID": first.id });
    expect((await resumed.next()).data.name).toBe("b");
    const listed = await EventStream.open(`${url}/v1/events?after=${lastEventId}`);
    expect((await listed.next()).data.name).toBe("a");
  });

  test("GET /v1/events reports missed events for an unknown Last-Event-ID", async () => {
    const { agent, url } = await serveDashboard({ pollMs: 60_000 });
    const events = await EventStream.open(`${url}/v1/events`, { "Last-Event-ID": "0badcafe-7" });
    expect((await events.next()).data.kind).toBe("missed");
    agent.raise(userEvent("deploy"));
    expect((await events.next()).data.name).toBe("deploy");
  });

  test("GET /v1/events reports suspicions and member changes for which the agent sent no event", async () => {
    const { agent, url } = await serveDashboard();
    const events = await EventStream.open(`${url}/v1/events`);
    agent.suspectsNow = [{ name: "one", sinceMs: 5, accusers: [{ name: "two", sinceMs: 5 }] }];
    expect((await events.next()).data).toMatchObject({
      kind: "member-suspicion",
      members: [{ name: "one", suspicion: { accusers: [{ name: "two" }] } }],
    });
    agent.suspectsNow = [];
    agent.membersNow = [member("one", "failed", {})];
    const found = [(await events.next()).data, (await events.next()).data];
    expect(found.map(({ kind, members }) => [kind, members[0].name])).toEqual([
      ["member-failed", "one"],
      ["member-reap", "two"],
    ]);
  });
});
