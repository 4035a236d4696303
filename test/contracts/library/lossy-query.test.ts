/** A query between real sockets, where what each member sends first is lost. */

import { expect, onTestFinished, test } from "vitest";
import type { Host } from "../../../src/base/host.ts";
import { createNodeHost, createSerf, type SerfNode } from "../../../src/index.ts";
import { until } from "../host/worlds.ts";

const names = Array.from({ length: 10 }, (_, index) => `node-${index}`);
/** The ack and the answer. */
const lostPackets = 2;

test("a query gets every member's ack and response although their first packets are lost", async () => {
  const nodes: SerfNode[] = [];
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node.shutdown()));
  });
  /** Of each member: packets to the asker that are still to be lost. */
  const toLose = new Map<string, number>();
  let askerPort = 0;
  const told: string[] = [];
  for (const nodeName of names) {
    const host = await createNodeHost({ bindAddress: "127.0.0.1", bindPort: 0 });
    const { transport } = host;
    const sendPacket: Host["transport"]["sendPacket"] = (to, packet) => {
      const left = to.port === askerPort ? (toLose.get(nodeName) ?? 0) : 0;
      if (left > 0) toLose.set(nodeName, left - 1);
      else transport.sendPacket(to, packet);
    };
    const lossy: Host["transport"] = {
      bound: transport.bound,
      listen: (receiver) => transport.listen(receiver),
      sendPacket,
      openStream: (to, timeoutMs, handler) => transport.openStream(to, timeoutMs, handler),
      close: () => transport.close(),
    };
    const node = await createSerf({ nodeName, host: { ...host, transport: lossy } });
    node.on("query", (query) => {
      told.push(nodeName);
      query.respond(nodeName);
    });
    nodes.push(node);
    if (askerPort === 0) askerPort = transport.bound.port;
    else await node.join([`127.0.0.1:${askerPort}`]);
  }
  await until(() => nodes.every((node) => node.members().length === names.length));

  for (const name of names) toLose.set(name, lostPackets);
  const acks: string[] = [];
  const answers: string[] = [];
  for await (const { kind, from } of nodes[0]!.ask("load", "", { requestAck: true }))
    (kind === "ack" ? acks : answers).push(from);
  for (const heard of [acks, answers, told]) expect(heard.toSorted()).toEqual(names);
});
