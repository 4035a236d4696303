/** State of the agent, health checks and metrics of the HTTP API, over a stand-in for the agent. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { SerfError } from "../../../src/base/errors.ts";
import type { Cluster } from "../../../src/dashboard/cluster/cluster.ts";
import type { AgentMetric } from "../../../src/rpc/views.ts";
import { AgentStandIn, member, userEvent } from "../../support/fakes/agent-stand-in.ts";
import { ask, askJson, EventStream, serveDashboard } from "../../support/fakes/dashboard.ts";
import { requirePeer } from "../../support/peers/peers.ts";

const promtool = requirePeer("promtool");

test("the HTTP API shows the agent's state, and reports when the agent disconnects", async () => {
  const { server, url } = await serveDashboard({ readOnly: true });
  expect(await askJson(`${url}/v1/agent`)).toEqual({
    name: "one",
    rpcAddress: server.address,
    connected: true,
    readOnly: true,
    stats: { agent: { name: "one" }, event_handlers: {} },
  });
  const events = await EventStream.open(`${url}/v1/events`);
  await server.close();
  expect((await events.next()).data).toMatchObject({ kind: "agent", connected: false });
  expect(await askJson(`${url}/v1/agent`)).toMatchObject({ connected: false, problem: expect.stringMatching(/./) });
  expect((await askJson(`${url}/readyz`, {}, 503)).detail).toMatch(/^The agent does not answer: ./);
  await askJson(`${url}/healthz`);
  expect((await ask(`${url}/metrics`)).text).toContain("\nserf_agent_up 0\n");
});

test("/readyz succeeds once the agent sees another alive member", async () => {
  const { agent, url } = await serveDashboard({ token: "t" });
  expect((await askJson(`${url}/readyz`, {}, 503)).detail).toBe(
    'The agent sees no other living member. Join a cluster with "serf join ADDRESS".',
  );
  agent.raise({ kind: "member-join", members: [member("two", "alive", {})] });
  agent.membersNow = [member("one", "alive", {}), member("two", "alive", {})];
  await expect.poll(async () => (await ask(`${url}/readyz`)).status).toBe(200);
  expect(await askJson(`${url}/healthz`)).toEqual({ status: "ok" });
});

test("/metrics counts members, events and round-trip times for Prometheus", async () => {
  const agent = new AgentStandIn();
  agent.membersNow = [member("one", "alive", {}), member("near", "alive", {}), member("far", "alive", {})];
  for (const [name, seconds] of [
    ["one", 0],
    ["near", 0.002],
    ["far", 0.3],
  ] as const)
    agent.coordinates.set(name, { vec: [seconds], error: 0, adjustment: 0, height: 0 });
  const { url } = await serveDashboard({ pollMs: 60_000 }, agent);
  const events = await EventStream.open(`${url}/v1/events`);
  agent.raise(userEvent("deploy"));
  agent.raise({ kind: "member-failed", members: [member("far", "failed", {})] });
  await events.next();
  await events.next();
  await ask(`${url}/metrics`);
  const { headers, text } = await ask(`${url}/metrics`);
  expect(headers["content-type"]).toBe("text/plain; version=0.0.4; charset=utf-8");
  const lines = text.split("\n");
  expect(lines).toEqual(
    expect.arrayContaining([
      "serf_agent_up 1",
      'serf_members{status="alive"} 2',
      'serf_members{status="failed"} 1',
      "serf_members_suspected 0",
      'serf_member_events_total{event="failed"} 1',
      'serf_member_events_total{event="join"} 0',
      "serf_user_events_total 1",
      'serf_round_trip_seconds_bucket{le="0.001"} 0',
      'serf_round_trip_seconds_bucket{le="0.0025"} 1',
      'serf_round_trip_seconds_bucket{le="+Inf"} 1',
      "serf_round_trip_seconds_count 1",
    ]),
  );
});

const serfTsStats = { agent: { name: "one" }, event_handlers: {}, runtime: { version: "node v20.0.0" } };

/** A metric for every row of docs/reference/TELEMETRY.md. */
function everyMetric(): readonly AgentMetric[] {
  const page = readFileSync(new URL("../../../docs/reference/TELEMETRY.md", import.meta.url), "utf8");
  const kinds = { c: "counter", g: "gauge", ms: "sample" } as const;
  return [...page.matchAll(/^\| `([a-z]+\.[^`]+)` \| (c|g|ms) \|/gm)].map(([, name = "", kind]) => ({
    name,
    kind: kinds[kind as keyof typeof kinds],
    count: 2,
    value: 3,
  }));
}

test.skipIf(promtool === undefined)("promtool finds no problem in the dashboard's metrics", async () => {
  const agent = new AgentStandIn();
  agent.stats = () => ({ ...serfTsStats, serf: { health_score: "0", event_queue: "3" } });
  agent.metricsNow = everyMetric();
  const { url } = await serveDashboard({}, agent);
  const { text } = await ask(`${url}/metrics`);
  expect(text).toContain("\nserf_agent_event_queue_messages 3\n");
  expect(text).toContain("\nserf_agent_memberlist_probe_node_seconds_count 2\n");
  expect(execFileSync(promtool!, ["check", "metrics"], { input: text, encoding: "utf8" })).toBe("");
});

test("/metrics exports the agent's telemetry with units and labels", async () => {
  const agent = new AgentStandIn();
  agent.stats = () => serfTsStats;
  agent.metricsNow = [
    { name: "memberlist.udp.sent", kind: "counter", count: 24, value: 2122 },
    { name: "memberlist.probeNode", kind: "sample", count: 10, value: 6.5 },
    { name: "runtime.gc_pause_ns", kind: "sample", count: 1, value: 5e8 },
    { name: "serf.events", kind: "counter", count: 2, value: 2 },
    { name: 'serf.events.a"b', kind: "counter", count: 2, value: 2 },
  ];
  const { url } = await serveDashboard({}, agent);
  const lines = (await ask(`${url}/metrics`)).text.split("\n");
  expect(lines).toEqual(
    expect.arrayContaining([
      "serf_agent_memberlist_udp_sent_bytes_total 2122",
      "# TYPE serf_agent_memberlist_probe_node_seconds summary",
      "serf_agent_memberlist_probe_node_seconds_sum 0.0065",
      "serf_agent_memberlist_probe_node_seconds_count 10",
      "serf_agent_runtime_gc_pause_seconds_sum 0.5",
      "serf_agent_events_total 2",
      'serf_agent_events_by_name_total{name="a\\"b"} 2',
    ]),
  );
});

test("the dashboard requests telemetry only once from an agent that does not support the command", async () => {
  const agent = new AgentStandIn();
  agent.stats = () => serfTsStats;
  const { cluster } = await serveDashboard({}, agent);
  let asked = 0;
  const older: Cluster = Object.assign(Object.create(cluster), {
    telemetry: async () => {
      asked += 1;
      throw new SerfError("AGENT_ERROR", "Unsupported command");
    },
  });
  const { url } = await serveDashboard({ cluster: older }, agent);
  for (let i = 0; i < 2; i++) expect((await ask(`${url}/metrics`)).text).toContain("\nserf_agent_up 1\n");
  expect(asked).toBe(1);
});
