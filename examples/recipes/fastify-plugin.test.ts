import assert from "node:assert/strict";
import { test } from "node:test";
import fastify from "fastify";
import { createTestCluster } from "serf-ts/testing";
import { serfPlugin } from "./fastify-plugin.ts";

test("the Fastify service is ready once its node has joined, and leaves the cluster when it closes", async () => {
  await using cluster = await createTestCluster({ nodes: 1, time: "manual" });
  const [other] = cluster.nodes;
  const node = await cluster.createSerf({ nodeName: "web", join: cluster.addresses });
  const app = fastify();
  await app.register(serfPlugin, { node });
  const askReady = () => app.inject("/ready");

  assert.equal((await askReady()).statusCode, 503);
  await cluster.until(async () => (await askReady()).statusCode === 200);
  assert.deepEqual((await askReady()).json(), { isReady: true, members: 2 });

  const closed = app.close();
  await cluster.until(() => app.serf.state === "shutdown");
  await closed;
  assert.equal(other.member("web")?.status, "left");
});
