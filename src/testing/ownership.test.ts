import { getEventListeners } from "node:events";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, onTestFinished, test } from "vitest";
import { createFakeNode, createTestCluster } from "./index.ts";

async function pair(...options: [object, object] | []) {
  const cluster = await createTestCluster({ nodes: options.length === 0 ? 2 : options, time: "manual" });
  onTestFinished(() => cluster.close());
  const [a, b] = cluster.nodes;
  const received: string[] = [];
  b!.on("user", ({ payload }) => received.push(payload.toString()));
  return { cluster, a: a!, b: b!, received };
}

test("a listener that wipes its payload does not change what the cluster sees", async () => {
  const { cluster, a, b, received } = await pair();
  for (const node of [a, b]) node.on("user", ({ payload }) => payload.fill(0));
  void a.userEvent("token", "secret");
  await cluster.advance(120_000);
  expect(received).toEqual(["secret"]);
});

test("a sender can reuse its payload buffer while its user events are still queued", async () => {
  const { cluster, a, received } = await pair();
  const buffer = Buffer.alloc(4);
  const sent = Array.from({ length: 600 }, (_, index) => String(1000 + index));
  for (const text of sent) void a.userEvent("n", buffer.fill(text), { coalesce: false });
  await cluster.advance(60_000);
  expect(received).toEqual(sent);
});

test("a program can wipe the keys that it gave to a node or got from it", async () => {
  const key = Buffer.alloc(32, 7);
  const { cluster, a, received } = await pair(
    { memberlist: { keys: [key] } },
    { memberlist: { keys: [Buffer.from(key)] } },
  );
  key.fill(0);
  a.onKeysChanged((keys) => {
    for (const kept of keys) kept.fill(1);
    return undefined;
  });
  const installed = a.installKey(Buffer.alloc(32, 8)).catch(() => undefined);
  await cluster.advance(10_000);
  await installed;
  void a.userEvent("n", "readable");
  await cluster.advance(5_000);
  expect(received).toEqual(["readable"]);
});

test("a removed listener does not get the other events of the same packet", async () => {
  const node = createFakeNode();
  const names: string[] = [];
  const listener = ({ name }: { name: string }) => {
    names.push(name);
    node.off("user", listener);
  };
  node.on("user", listener);
  for (const name of ["1", "2", "3"]) node.receiveUserEvent(name);
  await node.shutdown();
  expect(names).toEqual(["1"]);
});

test("a listener gets only events raised after it was added, even if another listener added it", async () => {
  const node = createFakeNode();
  const names: string[] = [];
  const listen = () => node.once("user", ({ name }) => names.push(name) && listen());
  listen();
  for (const name of ["1", "2", "3"]) node.receiveUserEvent(name);
  node.on("user", ({ name }) => names.push(`too early: ${name}`));
  await node.shutdown();
  expect(names).toEqual(["1", "2", "3"]);
});

test("removing a listener with off also removes its abort listener from the signal", async () => {
  const node = createFakeNode();
  const { signal } = new AbortController();
  const listener = () => undefined;
  node.on("user", listener, { signal });
  node.off("user", listener);
  expect(getEventListeners(signal, "abort")).toEqual([]);
  await node.shutdown();
});

test("a running node lets an awaited event be garbage collected", async () => {
  setFlagsFromString("--expose-gc");
  const node = createFakeNode();
  const awaited = node.once("user").then((event) => new WeakRef(event));
  node.receiveUserEvent("n");
  const event = await awaited;
  await new Promise(setImmediate);
  runInNewContext("gc")();
  expect(event.deref()).toBeUndefined();
  await node.shutdown();
});
