/** A Fastify plugin that makes the service a member of the cluster for as long as it runs. */

import type { FastifyInstance } from "fastify";
import fastifyPlugin from "fastify-plugin";
import type { SerfNode } from "serf-ts";

declare module "fastify" {
  interface FastifyInstance {
    readonly serf: SerfNode;
  }
}

export interface SerfPluginOptions {
  /** Created with the options `join` and `services`. */
  readonly node: SerfNode;
}

/** `app.serf` is the node. `GET /ready` answers 200 while the node is in the cluster, otherwise 503. */
export const serfPlugin = fastifyPlugin(async (app: FastifyInstance, { node }: SerfPluginOptions) => {
  // The service starts without waiting for the cluster, so that a health check can see that it is not ready.
  let hasJoined = false;
  let isClosing = false;
  void node.joined.then(() => {
    hasJoined = true;
  });

  app.decorate("serf", node);
  app.get("/ready", async (_request, reply) => {
    const isReady = hasJoined && !isClosing && node.state === "alive";
    return reply.code(isReady ? 200 : 503).send({ isReady, members: node.members().length });
  });
  // Before the server stops listening: the other members then send no more requests to this instance.
  app.addHook("preClose", async () => {
    isClosing = true;
    await node.drain();
  });
  // After the last request, because requests may call other members.
  app.addHook("onClose", () => node.leave());
});
