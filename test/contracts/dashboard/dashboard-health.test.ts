/** The dashboard never reports a cluster as well that is not, and remembers what happened. */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { createRpcServer } from "../../../src/agent/rpc/rpc-server.ts";
import { SerfError } from "../../../src/base/errors.ts";
import { silentLogger, silentMetrics } from "../../../src/host/loggers.ts";
import { AgentStandIn, member } from "../../support/fakes/agent-stand-in.ts";
import { ask, askJson, EventStream, serveDashboard, serveDashboardOf } from "../../support/fakes/dashboard.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const soon = { timeout: 20_000 };
const post = { method: "POST" };
const [one, two, three] = [
  member("one", "alive", {}),
  member("two", "failed", {}),
  member("three", "alive", {}),
] as const;
const metrics = async (url: string) => (await ask(`${url}/metrics`)).text.split("\n");
const troubles = async (url: string) =>
  (await metrics(url)).filter((line) => /^serf_member_(failed|missing)/.test(line));
const remembered = ['serf_member_failed{member="two"} 1', 'serf_member_missing{member="three"} 1'];

function agentWith(...membersNow: AgentStandIn["membersNow"]): AgentStandIn {
  return Object.assign(new AgentStandIn(), { membersNow });
}

test("after an agent restart, the dashboard reports a gap and keeps failures until the members return", async () => {
  const { server, url } = await serveDashboard({}, agentWith(one, two, three));
  const events = await EventStream.open(`${url}/v1/events`);
  await server.close();
  const agent = agentWith(one);
  const again = await createRpcServer({
    listen: server.address,
    authKey: "",
    agent,
    logger: silentLogger,
    metrics: silentMetrics,
    limits: {},
  });
  onTestFinished(() => again.close());
  while ((await events.next()).data.kind !== "missed");
  await expect.poll(() => troubles(url), soon).toEqual(remembered);
  agent.membersNow = [one, member("two", "alive", {}), three];
  agent.raise({ kind: "member-join", members: agent.membersNow });
  await expect.poll(() => troubles(url), soon).toEqual([]);
});

test("member failures survive a restart of both agent and dashboard, until an operator removes them", async () => {
  const dataDirectory = await sandbox.folder();
  await (await serveDashboard({ dataDirectory }, agentWith(one, two, three))).close();
  const { url } = await serveDashboard({ dataDirectory }, agentWith(one));
  expect(await troubles(url)).toEqual(remembered);
  expect((await askJson(`${url}/v1/history?text=not+running`)).entries).toHaveLength(1);
  await ask(`${url}/v1/missing`, { method: "DELETE" });
  expect(await troubles(url)).toEqual([remembered[0]]);
  await ask(`${url}/v1/force-leave/two`, post);
  expect(await troubles(url)).toEqual([]);
});

test("the dashboard is not ready and lists no services while its agent searches for its cluster", async () => {
  const agent = agentWith(one, three);
  agent.stats = () => ({
    agent: { name: "one" },
    event_handlers: {},
    join: { state: "searching", last_failure: "a: refused" },
  });
  const { url } = await serveDashboard({}, agent);
  for (const path of ["/readyz", "/v1/services", "/v1/http_sd"])
    expect((await askJson(url + path, {}, 503)).detail).toContain("a: refused");
  expect(await metrics(url)).toContain("serf_agent_joining 1");
  const warningOf = async () => (await ask(`${url}/v1/events/deploy`, post)).headers["serf-warning"];
  expect(await warningOf()).toBe("No other member was reached. The agent has not joined its cluster yet.");
  agent.stats = () => ({ agent: { name: "one" }, event_handlers: {}, join: { state: "joined" } });
  expect(await warningOf()).toBeUndefined();
  agent.userEvent = () => Promise.reject(new Error("the node has not joined its cluster yet"));
  await askJson(`${url}/v1/events/deploy`, post, 503);
  // The code counts, whatever the words are.
  agent.userEvent = () => Promise.reject(new SerfError("NOT_JOINED", "later", { refusal: "too-many-held-events" }));
  await askJson(`${url}/v1/events/deploy`, post, 503);
});

test("the dashboard is not ready and lists no services while another node holds its agent's name", async () => {
  const agent = agentWith(one, three);
  agent.stats = () => ({ agent: { name: "one" }, event_handlers: {}, serf: { name_held_by: "127.0.0.1:1" } });
  const { url } = await serveDashboard({}, agent);
  for (const path of ["/readyz", "/v1/services"]) await askJson(url + path, {}, 503);
  expect(await metrics(url)).toContain("serf_agent_joining 1");
});

test("a service that goes down appears in the dashboard's service list, metrics and history", async () => {
  const { agent, url } = await serveDashboard(
    {},
    agentWith(member("one", "alive", { "svc.api": "9000:up", old: "1" })),
  );
  agent.membersNow = [member("one", "alive", { "svc.api": "9000:down", "svc.db": "5432" })];
  agent.raise({ kind: "member-update", members: agent.membersNow });
  await expect
    .poll(() => metrics(url), soon)
    .toEqual(
      expect.arrayContaining([
        'serf_member_unhealthy{member="one"} 1',
        'serf_service_down{service="api",member="one"} 1',
        'serf_service_available{service="api"} 0',
        'serf_service_available{service="db"} 1',
      ]),
    );
  expect((await askJson(`${url}/v1/services/api`)).services).toEqual([
    {
      service: "api",
      node: "one",
      address: "127.0.0.1",
      port: 9000,
      health: "down",
      available: false,
      reason: "",
      id: "api",
      weight: 1,
      tags: {},
      serving: false,
      why: "down",
    },
  ]);
  await askJson(`${url}/v1/services/web`, {}, 404);
  const { entries } = await askJson(`${url}/v1/history?topic=health&member=one&since=2020-01-01T03:00+01:00`);
  expect(entries[0].event.tagChanges).toEqual([
    { tag: "old", from: "1" },
    { tag: "svc.api", from: "9000:up", to: "9000:down" },
    { tag: "svc.db", to: "5432" },
  ]);
  for (const choice of ["until=2020-01-01T03:00Z", "since=2120-01-01T03:00Z", "member=two", "before=1"])
    expect((await askJson(`${url}/v1/history?${choice}`)).entries).toEqual([]);
  await askJson(`${url}/v1/history?since=2020-13-01T03:00Z`, {}, 400);
});

test("a run through the HTTP API returns 200 only on success, and respects read-only mode and the token", async () => {
  const eventHandlers = ['run:deploy=version=$(cat); echo "got $version"; [ "$version" = good ]'];
  const agent = await createAgent(
    { nodeName: "a", bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", eventHandlers, tags: { role: "web" } },
    { printLine: () => undefined },
  );
  onTestFinished(() => agent.shutdown());
  const serve = async (options = {}) => {
    const { close, url } = await serveDashboardOf(
      { address: agent.rpcAddress, authKey: "" },
      { listen: "127.0.0.1:0", ...options },
    );
    onTestFinished(close);
    return `${url}/v1/runs`;
  };
  const [runs, guarded] = [await serve(), await serve({ readOnly: true, token: "t" })];
  const good = { ...post, body: "good" };
  expect((await askJson(`${runs}/deploy`, good)).state).toBe("ok");
  expect((await askJson(`${runs}/deploy?wait=false&tag=role=db&tag=role=web`, good, 502)).results).toEqual([]);
  const { id, results } = await askJson(`${runs}/deploy`, { ...post, body: "bad" }, 502);
  expect(results).toMatchObject([{ node: "a", status: "failed", exitCode: 1, output: "got bad\n" }]);
  const headers = { Authorization: "Bearer t" };
  await askJson(`${guarded}/${id}`, {}, 401);
  await askJson(`${guarded}/deploy`, { ...good, headers }, 403);
  expect(await askJson(`${guarded}/${id}`, { headers })).toMatchObject({
    state: "failed",
    results: [{ output: "got bad\n" }],
  });
});

test("a run outlives its HTTP request, and starts no more scripts after it is stopped", async () => {
  const options = { bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", eventHandlers: ["run:deploy=true"] };
  const first = await createAgent({ ...options, nodeName: "a" }, { printLine: () => undefined });
  onTestFinished(() => first.shutdown());
  const startJoin = [`127.0.0.1:${first.bound.port}`];
  const second = await createAgent({ ...options, nodeName: "b", startJoin }, { printLine: () => undefined });
  onTestFinished(() => second.shutdown());
  const { close, url } = await serveDashboardOf({ address: second.rpcAddress, authKey: "" }, { listen: "127.0.0.1:0" });
  onTestFinished(close);
  const run = `${url}/v1/runs/${(await askJson(`${url}/v1/runs/deploy?batch=1&pause=1h&wait=false`, post)).id}`;
  await expect
    .poll(() => askJson(run), soon)
    .toMatchObject({ state: "running", results: [{ status: "ok" }, { status: "waiting" }] });
  await ask(run, { method: "DELETE" });
  await expect
    .poll(() => askJson(run), soon)
    .toMatchObject({ state: "failed", results: [{ status: "ok" }, { status: "skipped" }] });
});

test("the dashboard's runs, queries and doctor include members that the agent has forgotten", async () => {
  const dataDirectory = await sandbox.folder();
  await (await serveDashboard({ dataDirectory }, agentWith(one, two, three))).close();
  const options = { bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", eventHandlers: ["run:deploy=true"] };
  const agent = await createAgent({ ...options, nodeName: "one", tags: { role: "web" } });
  onTestFinished(() => agent.shutdown());
  const access = { address: agent.rpcAddress, authKey: "" };
  const { close, url } = await serveDashboardOf(access, { listen: "127.0.0.1:0", dataDirectory });
  onTestFinished(close);
  expect.soft((await askJson(`${url}/v1/queries/q?timeout=1ms`, post)).unanswered).toEqual(["one", "three", "two"]);
  expect
    .soft((await askJson(`${url}/v1/doctor`)).findings[0])
    .toMatchObject({ severity: "problem", members: ["three", "two"] });
  expect((await askJson(`${url}/v1/runs/deploy`, post, 502)).results).toMatchObject([
    { node: "one", status: "ok" },
    { node: "three", status: "unreachable" },
    { node: "two", status: "unreachable" },
  ]);
  for (const choice of ["node=one", "tag=role=web"]) await askJson(`${url}/v1/runs/deploy?${choice}`, post);
  const { id } = await askJson(`${url}/v1/runs/deploy`, post, 502);
  await close();
  const restarted = await serveDashboardOf(access, { listen: "127.0.0.1:0", dataDirectory });
  onTestFinished(restarted.close);
  expect((await askJson(`${restarted.url}/v1/runs/${id}`)).state).toBe("failed");
});

const available = async (url: string) =>
  (await metrics(url)).filter((line) => line.startsWith("serf_service_available"));

async function startAgent(nodeName: string, options: Parameters<typeof createAgent>[0] = {}) {
  const common = { nodeName, bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", profile: "local" } as const;
  const agent = await createAgent({ ...common, ...options }, { printLine: () => undefined });
  onTestFinished(() => agent.shutdown());
  return agent;
}

/** Starts the agent "ops" with a dashboard. */
async function startWatched() {
  const ops = await startAgent("ops");
  const { close, url } = await serveDashboardOf({ address: ops.rpcAddress, authKey: "" }, { listen: "127.0.0.1:0" });
  onTestFinished(close);
  return { url, startJoin: [`127.0.0.1:${ops.bound.port}`] };
}

test("a service whose last member has left is unavailable until another agent prunes the member", async () => {
  const { startJoin, url } = await startWatched();
  const other = await startAgent("other", { startJoin });
  const db = await startAgent("db", { startJoin, tags: { "svc.db": "5432" } });
  await expect.poll(() => available(url), soon).toEqual(['serf_service_available{service="db"} 1']);
  await db.leave();
  await expect.poll(() => askJson(`${url}/v1/members/db`), soon).toMatchObject({ member: { status: "left" } });
  expect(await available(url)).toEqual(['serf_service_available{service="db"} 0']);
  await other.forceLeave("db", { prune: true });
  await expect.poll(() => available(url), soon).toEqual([]);
});

test("a service whose last member has left stays unavailable when the agent restarts", async () => {
  const dataDirectory = await sandbox.folder();
  const web = member("one", "alive", { "svc.web": "80" });
  const left = [member("db", "left", { "svc.db": "5432" }), member("old", "left", web.tags)];
  await (await serveDashboard({ dataDirectory }, agentWith(web, ...left))).close();
  const { url } = await serveDashboard({ dataDirectory }, agentWith(web));
  expect(await available(url)).toContain('serf_service_available{service="db"} 0');
  expect(await troubles(url)).toEqual([]);
  await askJson(`${url}/v1/members/old`, {}, 404);
  await ask(`${url}/v1/force-leave/db?prune=true`, post);
  expect(await available(url)).toEqual(['serf_service_available{service="web"} 1']);
});

test("the history keeps the output of a failed check after the service has recovered", async () => {
  const script = join(await sandbox.folder(), "check");
  await writeFile(script, "true");
  const { startJoin, url } = await startWatched();
  const check = { command: `sh ${script}`, interval: "200ms" };
  await startAgent("web-2", { startJoin, services: [{ name: "api", port: 9000, check }] });
  const find = async (text: string) => (await askJson(`${url}/v1/history?text=${text}`)).entries;
  await expect.poll(() => available(url), soon).toEqual(['serf_service_available{service="api"} 1']);
  await writeFile(script, "echo starting; echo too many clients; exit 2");
  await expect.poll(() => find("too many clients"), soon).toHaveLength(1);
  await writeFile(script, "true");
  await expect.poll(() => available(url), soon).toEqual(['serf_service_available{service="api"} 1']);
  expect(await find("api on web-2 is down")).toMatchObject([
    {
      event: {
        kind: "member-update",
        tagChanges: [{ tag: "svc.api", from: "9000:up", to: "9000:down" }],
        checks: [{ member: "web-2", name: "api", output: expect.stringContaining("starting\ntoo many clients") }],
      },
    },
  ]);
});

test("a service whose last member vanished during a restart of the agent is unavailable in the metrics", async () => {
  const dataDirectory = await sandbox.folder();
  const db = member("db", "alive", { "svc.db": "5432" });
  await (await serveDashboard({ dataDirectory }, agentWith(one, db))).close();
  const { url } = await serveDashboard({ dataDirectory }, agentWith(one));
  expect(await metrics(url)).toContain('serf_service_available{service="db"} 0');
  await ask(`${url}/v1/missing`, { method: "DELETE" });
  expect((await metrics(url)).join()).not.toContain('service="db"');
});

test("the targets for Prometheus have unhealthy, failed and missing members, but none that left", async () => {
  const dataDirectory = await sandbox.folder();
  const api = { "svc.api": "9000" };
  const sick = member("one", "alive", { "svc.api": "9000:down", "svc.db": "5432", "a-b": "c" });
  const listed = [sick, member("two", "failed", api), member("gone", "left", api)];
  await (await serveDashboard({ dataDirectory }, agentWith(...listed, member("three", "alive", api)))).close();
  const { url } = await serveDashboard({ dataDirectory }, agentWith(...listed));
  expect(await askJson(`${url}/v1/http_sd?service=API`)).toMatchObject([
    {
      targets: ["127.0.0.1:9000"],
      labels: { node: "one", __meta_serf_service: "api", __meta_serf_health: "down", __meta_serf_tag_a_b: "c" },
    },
    { labels: { __meta_serf_node: "two", __meta_serf_status: "failed" } },
    { labels: { __meta_serf_node: "three", __meta_serf_status: "missing" } },
  ]);
  expect(await askJson(`${url}/v1/http_sd`)).toHaveLength(4);
  expect(await askJson(`${url}/v1/http_sd?service=web`)).toEqual([]);
});
