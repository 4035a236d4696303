import assert from "node:assert/strict";
import { test } from "node:test";
import { Registry } from "prom-client";
import { createTestCluster } from "serf-ts/testing";
import { createPrometheusMetrics } from "./prometheus-metrics.ts";

test("a Prometheus scrape has the node's traffic and event metrics, but no user event names", async () => {
  const registry = new Registry();
  await using cluster = await createTestCluster({ nodes: [{ metrics: createPrometheusMetrics(registry) }, {}] });
  const [node, other] = cluster.nodes;
  const received = node.once("user");
  await other.userEvent("chosen-by-a-member");
  await received;
  await cluster.advance(5_000);

  const scrape = await registry.metrics();
  assert.match(scrape, /^serf_user_events_total 1$/m);
  assert.match(scrape, /^serf_member_joins_total 2$/m);
  assert.match(scrape, /^serf_udp_sent_bytes_total [1-9]\d*$/m);
  assert.match(scrape, /^serf_probe_duration_seconds_count [1-9]\d*$/m);
  assert.doesNotMatch(scrape, /chosen/);
});
