/** A node in a program, an agent in a program and a client of an agent take the same calls. Whole agents, over loopback. */

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Agent, createAgent } from "../../../src/agent/index.ts";
import { connectSerf, type SerfClient } from "../../../src/client/index.ts";
import { createSerf, memberlistProfiles, type SerfNode } from "../../../src/index.ts";

const keys = ["MDEyMzQ1Njc4OWFiY2RlZg==", "ZmVkY2JhOTg3NjU0MzIxMA=="] as const;
const onLoopback = { bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", profile: "local" } as const;

let node: SerfNode;
let agent: Agent;
let served: Agent;
let client: SerfClient;

beforeAll(async () => {
  const encryptionKey = Buffer.from(keys[0], "base64");
  node = await createSerf({
    nodeName: "node",
    bind: "127.0.0.1:0",
    memberlist: { ...memberlistProfiles.local, keys: [encryptionKey] },
  });
  agent = await createAgent({ nodeName: "agent", ...onLoopback, encryptKey: keys[0] });
  served = await createAgent({ nodeName: "served", ...onLoopback, encryptKey: keys[0] });
  client = await connectSerf({ address: served.rpcAddress });
});
afterAll(async () => {
  client.close();
  await Promise.all([node.shutdown(), agent.shutdown(), served.shutdown()]);
});

describe.each(["node", "agent", "client"] as const)("common API: %s", (which) => {
  const face = () => ({ node, agent, client })[which];
  /** TypeScript cannot call functions with several forms on any of the three. */
  const emitter = () => face() as Pick<SerfNode, "on" | "once" | "off">;
  /** What a call goes through from the program to the node. */
  const settled = () => (which === "client" ? client.stats() : undefined);

  test("a node, agent or client joins a cluster and returns the number of members reached", async () => {
    const target = which === "node" ? agent.bound : { address: "127.0.0.1", port: node.localMember.port };
    const joined = await face().join([`${target.address}:${target.port}`], { replay: true });
    expect(typeof joined === "number" ? joined : joined.joined).toBe(1);
    expect((await face().members()).map(({ name }) => name)).toContain(which === "node" ? "agent" : "node");
  });

  test("a node, agent or client sends and receives user events with string and binary payloads", async () => {
    const events = face().events({ waitingMax: 100 });
    await settled();
    await face().userEvent("text", "über", { coalesce: true });
    await face().userEvent("bytes", Uint8Array.of(1, 2));
    const seen: unknown[] = [];
    for await (const event of events) {
      if (event.kind !== "user") continue;
      expect(Buffer.isBuffer(event.payload)).toBe(true);
      seen.push([event.name, event.payload.toString("latin1"), event.coalesce]);
      if (seen.length === 2) break;
    }
    expect(seen).toEqual([
      ["text", Buffer.from("über").toString("latin1"), true],
      ["bytes", "\u0001\u0002", false],
    ]);
  });

  test("a node, agent or client calls listeners until they are removed", async () => {
    const heard: string[] = [];
    const hear = ({ name }: { readonly name: string }): void => void heard.push(name);
    const stop = new AbortController();
    emitter().on("user", hear);
    emitter().once("user", ({ name }) => heard.push(`once ${name}`));
    emitter().on("user", ({ name }) => heard.push(`again ${name}`), { signal: stop.signal });
    const first = emitter().once("user");
    await settled();
    await face().userEvent("first");
    expect(await first).toMatchObject({ kind: "user", name: "first" });
    await settled();
    emitter().off("user", hear);
    stop.abort();
    const second = emitter().once("user");
    await face().userEvent("second");
    await second;
    expect(heard).toEqual(["first", "once first", "again first"]);
  });

  test("a node, agent or client sends and answers queries", async () => {
    const listening = new AbortController();
    emitter().on("query", (query) => void query.respond(`answer of ${which}`), { signal: listening.signal });
    await settled();
    const name = which === "client" ? "served" : which;
    const answers: string[] = [];
    for await (const answer of face().ask("load", "?", { filterNodes: [name], requestAck: true }))
      answers.push(answer.kind === "ack" ? `ack ${answer.from}` : answer.payload.toString());
    expect(answers.sort()).toEqual([`ack ${name}`, `answer of ${which}`]);
    listening.abort();
  });

  test("a node, agent or client changes keys given as base64 or as bytes", async () => {
    await face().installKey(keys[1]);
    await face().useKey(Buffer.from(keys[1], "base64"));
    expect([...(await face().listKeys()).keys.keys()].sort()).toEqual([...keys].sort());
    await face().useKey(keys[0]);
    await face().removeKey(Buffer.from(keys[1], "base64"));
    expect([...(await face().listKeys()).keys.keys()]).toEqual([keys[0]]);
    await expect((async () => face().installKey(new Uint8Array(5)))()).rejects.toMatchObject({ code: "INVALID_KEY" });
    await expect(face().removeKey(keys[0])).rejects.toMatchObject({ code: "KEYS_FAILED" });
  });

  test("a node, agent or client rejects invalid arguments at the call", async () => {
    // biome-ignore lint/suspicious/noExplicitAny: programs in JavaScript may pass anything
    const any = face() as any;
    const wrong: (() => unknown)[] = [
      () => any.join("127.0.0.1"),
      () => any.userEvent("x", { a: 1 }),
      () => any.userEvent(5),
      () => any.ask("x", 5),
      () => any.ask("x", "", { filterNodes: "a" }),
      () => any.events({ waitingMax: 0 }),
      () => any.updateTags({ a: "b" }, "a"),
    ];
    for (const call of wrong)
      await expect((async () => call())(), String(call)).rejects.toMatchObject({ code: "INVALID_OPTION" });
    any.events({ waitingMax: undefined, signal: undefined }).stop();
    // The next tests must not get this event.
    const arrived = which === "node" && agent.once("user");
    await any.userEvent("x", undefined, { coalesce: undefined });
    await arrived;
  });
});

test("an agent refuses a wrong filter expression, except for its RPC clients, as in HashiCorp Serf", async () => {
  const options = { filterTags: { role: "(" }, timeoutMs: 50 };
  expect(() => agent.ask("load", "", options)).toThrow("missing closing )");
  for await (const answer of client.ask("load", "", options)) expect.unreachable(answer.from);
});

test("a node, an agent and a client each report why they ended", async () => {
  const ended: Promise<void> = served.ended;
  await client.leave();
  await ended;
  expect(await served.ended).toEqual({ reason: "left" });
  expect(await client.ended).toMatchObject({ reason: "agent-gone", error: { code: "CONNECTION_CLOSED" } });
  await agent.shutdown();
  expect(await agent.ended).toEqual({ reason: "shutdown" });
  await node.shutdown();
  expect(await node.ended).toEqual({ reason: "shutdown" });
});
