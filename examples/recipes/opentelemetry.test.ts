import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { SpanKind, SpanStatusCode } from "@opentelemetry/api";
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-node";
import { defineCall } from "serf-ts";
import { createTestCluster } from "serf-ts/testing";
import { traced } from "./opentelemetry.ts";

const exporter = new InMemorySpanExporter();
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
beforeEach(() => exporter.reset());

const order = traced(defineCall<number, string>("order"));
const getName = traced(defineCall<number, string>("get-name"));

test("each of two concurrent calls has one trace across three nodes", async () => {
  await using cluster = await createTestCluster({
    nodes: [{}, { services: [{ name: "shop" }] }, { nodeName: "users" }],
  });
  const [web, shop, users] = cluster.nodes;
  getName.serve(users, (id) => `user ${id}`);
  order.serve(
    shop,
    async (id, { headers }) => `${await getName.callMember(shop, "users", id)} of ${headers["tenant"]}`,
  );
  const calls = [1, 2].map((id) => order.call(web.service("shop"), id, { headers: { tenant: "a" } }));
  assert.deepEqual(await Promise.all(calls), ["user 1 of a", "user 2 of a"]);

  const spans = exporter.getFinishedSpans();
  const chainBelow = (parentId?: string): string[] =>
    spans
      .filter((span) => span.parentSpanContext?.spanId === parentId)
      .map((span) => [`${SpanKind[span.kind]} ${span.name}`, ...chainBelow(span.spanContext().spanId)].join(" > "));
  const chain = "CLIENT order > SERVER order > CLIENT get-name > SERVER get-name";
  assert.deepEqual(chainBelow(), [chain, chain]);
});

test("a handler's error marks the spans of both sides", async () => {
  await using cluster = await createTestCluster({ nodes: 2 });
  const [a, b] = cluster.nodes;
  getName.serve(b, () => Promise.reject(new Error("no database")));
  await assert.rejects(getName.callMember(a, "node-2", 1), { code: "CALL_FAILED" });
  const codes = exporter.getFinishedSpans().map(({ status }) => status.code);
  assert.deepEqual(codes, [SpanStatusCode.ERROR, SpanStatusCode.ERROR]);
});
