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

test("a request that runs while the service closes can still call another member", async () => {
  await using cluster = await createTestCluster({ nodes: [{ nodeName: "store" }, { services: [{ name: "web" }] }] });
  const [store, node] = cluster.nodes;
  store.serve("save", () => "saved");
  const app = fastify({ return503OnClosing: false });
  await app.register(serfPlugin, { node });
  app.get("/order", async (_request, reply) => {
    void app.close();
    await cluster.until(() => !app.server.listening);
    reply.header("connection", "close");
    return `${await node.call("store", "save")}, ${(await store.fetchServices()).length} instances`;
  });
  const answer = await fetch(`${await app.listen({ host: "127.0.0.1", port: 0 })}/order`);
  assert.equal(await answer.text(), "saved, 0 instances");
  await node.ended;
});
