import { describe, expect, test } from "vitest";
import { ManualTimers, RestartableAgent } from "../../test/support/agents/restartable-agent.ts";
import { userEvent } from "../../test/support/fakes/agent-stand-in.ts";
import type { QueryEvent } from "../serf/events/events.ts";
import type { SerfClient } from "./client.ts";
import { connectWithDialer } from "./connect.ts";
import type { ConnectOptions, ReconnectOptions } from "./options.ts";

interface World {
  readonly server: RestartableAgent;
  readonly timers: ManualTimers;
  readonly client: SerfClient;
}

/** The random part of each delay is 0, so delays are half of the option's value. */
async function connect(reconnect: ReconnectOptions = {}, options: ConnectOptions = {}): Promise<World> {
  const server = new RestartableAgent();
  server.authKey = options.authKey ?? "";
  const timers = new ManualTimers();
  const random = { fraction: () => 0 };
  const client = await connectWithDialer(
    server.dial,
    { address: "agent:7373", ...options, reconnect },
    { timers, random },
  );
  return { server, timers, client };
}

function askedQuery(name: string): QueryEvent & { readonly answers: string[] } {
  const answers: string[] = [];
  const respond = (payload: Uint8Array | string): void =>
    void answers.push(Buffer.from(payload as Uint8Array).toString());
  return {
    kind: "query",
    lamportTime: 5,
    name,
    payload: Buffer.from("?"),
    sourceNode: "a",
    timeoutMs: 1e4,
    respond,
    answers,
  };
}

describe("a reconnecting client", () => {
  test("a reconnecting client resumes its event streams after an agent restart, and reports the gap", async () => {
    const { server, timers, client } = await connect();
    const events = client.events({ filter: "user" });
    const old = await client.stream("user");
    server.agent.raise(userEvent("before"));
    expect((await events.next()).value).toMatchObject({ name: "before" });
    await old.next();
    server.stop();
    server.start();
    await timers.fire(50);
    const gap = { done: false, value: { kind: "missed", count: 1, reconnected: true } };
    expect(await events.next()).toEqual(gap);
    expect(await old.next()).toEqual(gap);
    server.agent.raise(userEvent("after"));
    expect((await events.next()).value).toMatchObject({ name: "after" });
    expect((await old.next()).value).toMatchObject({ name: "after" });
    await events.stop();
    await old.stop();
    expect(server.agent.listeners.size).toBe(0);
    client.close();
    expect(timers.delays).toEqual([]);
  });

  test("a reconnecting client keeps its listeners after an agent restart, and emits a missed event", async () => {
    const { server, timers, client } = await connect();
    const heard: string[] = [];
    const hear = ({ name }: { readonly name: string }): void => void heard.push(name);
    client.on("user", hear);
    const stop = client.on("missed", ({ count, reconnected }) => heard.push(`missed ${count} ${reconnected}`));
    await client.stats();
    server.agent.raise(userEvent("before"));
    server.agent.raise({ kind: "member-join", members: [] });
    await client.stats();
    server.stop();
    server.start();
    await timers.fire(50);
    await client.stats();
    server.agent.raise(userEvent("after"));
    await client.stats();
    expect(heard).toEqual(["before", "missed 1 true", "after"]);
    stop();
    client.off("user", hear);
    await client.stats();
    expect(server.agent.listeners.size).toBe(0);
  });

  test("a reconnecting client rejects in-flight calls, and queues new calls until it is connected", async () => {
    const { server, timers, client } = await connect();
    server.agent.leave = () => new Promise(() => undefined);
    const underWay = client.leave();
    const lost = expect(underWay).rejects.toMatchObject({ code: "CONNECTION_CLOSED", message: "client closed" });
    server.stop();
    await lost;
    const calls = [client.userEvent("one"), client.userEvent("two"), client.join(["a"])];
    server.start();
    await timers.fire(50);
    await Promise.all(calls);
    expect(server.agent.calls).toEqual([
      ["userEvent", "one", [], false],
      ["userEvent", "two", [], false],
      ["join", ["a"], false],
    ]);
    client.close();
    expect(timers.delays).toEqual([]);
  });

  test("a reconnecting client queues a limited number of calls for a limited time", async () => {
    const { server, timers, client } = await connect({ callWaitMs: 700, callsWaitingMax: 2 });
    server.stop();
    await timers.fire(50);
    await timers.fire(100);
    const calls = [client.stats(), client.stats()];
    const refused = "dial tcp agent:7373: connect: connection refused";
    await expect(client.stats()).rejects.toMatchObject({
      code: "CONNECTION_FAILED",
      message: `not connected to agent:7373, 2 calls are waiting already: ${refused}`,
    });
    const late = expect(calls[0]).rejects.toMatchObject({
      code: "CONNECTION_FAILED",
      message: `not connected to agent:7373, waited 700 ms: ${refused}`,
    });
    await timers.fire(700);
    await late;
    server.start();
    await timers.fire(200);
    await expect(calls[1]).resolves.toMatchObject({ agent: { name: "one" } });
  });

  test("a reconnecting client backs off after each failed attempt, and gives up after attemptsMax", async () => {
    const { server, timers, client } = await connect({ delayMinMs: 100, delayMaxMs: 500, attemptsMax: 5 });
    const events = client.events();
    server.stop();
    for (const delayMs of [50, 100, 200, 250, 250]) await timers.fire(delayMs);
    const { reason, error } = await client.ended;
    expect(reason).toBe("error");
    expect(error).toMatchObject({ code: "CONNECTION_FAILED" });
    await expect(events.next()).rejects.toBe(error);
    await expect(client.stats()).rejects.toMatchObject({ code: "CONNECTION_CLOSED" });
    await expect(client.events().next()).rejects.toMatchObject({ code: "CONNECTION_CLOSED" });
    expect(timers.delays).toEqual([]);
  });

  test("a reconnecting client keeps backing off until a connection stays up", async () => {
    const { server, timers, client } = await connect({ delayMaxMs: 3_000 });
    for (const delayMs of [50, 100, 200]) {
      server.stop();
      server.start();
      await timers.fire(delayMs);
      await client.stats();
    }
    await timers.fire(3_000);
    server.stop();
    server.start();
    await timers.fire(50);
    expect(await client.members()).toHaveLength(2);
  });

  test("a reconnecting client authenticates again, and ends with an error if the key has changed", async () => {
    const { server, timers, client } = await connect({}, { authKey: "secret" });
    // This listener must not cause an unhandled rejection when the client ends with an error.
    client.on("user", () => undefined);
    server.stop();
    server.start();
    await timers.fire(50);
    expect(await client.members()).toHaveLength(2);
    server.authKey = "changed";
    server.stop();
    server.start();
    await timers.fire(100);
    expect(await client.ended).toMatchObject({
      reason: "error",
      error: { code: "AGENT_ERROR", message: "Invalid authentication token" },
    });
  });

  test("a reconnecting client without a key ends with an error if the restarted agent requires one", async () => {
    const { server, timers, client } = await connect();
    const heard: string[] = [];
    client.on("user", ({ name }) => heard.push(name));
    server.authKey = "new";
    server.stop();
    server.start();
    await timers.fire(50);
    expect(await client.ended).toMatchObject({ reason: "error", error: { message: "Authentication required" } });
  });

  test("a reconnecting client retries while the agent is at its client limit", async () => {
    const { server, timers, client } = await connect();
    server.stop();
    server.start();
    server.isFull = true;
    await timers.fire(50);
    const members = client.members();
    await timers.fire(100);
    server.isFull = false;
    await timers.fire(200);
    expect(await members).toHaveLength(2);
  });

  test("closing a client while it reconnects ends its calls, streams and timers", async () => {
    const { server, timers, client } = await connect();
    const events = client.events();
    server.stop();
    await timers.fire(50);
    const call = expect(client.stats()).rejects.toMatchObject({ code: "CONNECTION_CLOSED" });
    client.close();
    await call;
    expect(await events.next()).toEqual({ done: true, value: undefined });
    expect(await client.ended).toEqual({ reason: "closed" });
    expect(timers.delays).toEqual([]);
  });

  test("a reconnecting client does not resend a query, and its response stream fails with the connection", async () => {
    const { server, timers, client } = await connect();
    const answers = await client.query("load");
    server.agent.asked.acked?.("one");
    expect(await answers.next()).toMatchObject({ value: { kind: "ack", from: "one" } });
    server.stop();
    await expect(answers.next()).rejects.toMatchObject({ code: "CONNECTION_CLOSED" });
    const next = client.query("again");
    server.start();
    await timers.fire(50);
    await next;
    expect(server.agent.calls).toMatchObject([["query", "again", [], {}]]);
  });

  test("a response to a query from before a reconnect is not applied to a new query", async () => {
    const { server, timers, client } = await connect();
    const events = client.events({ filter: "query" });
    await client.stats();
    server.agent.raise(askedQuery("old"));
    const { value: old } = await events.next();
    server.stop();
    server.start();
    await timers.fire(50);
    await events.next();
    const asked = askedQuery("new");
    server.agent.raise(asked);
    const { value: fresh } = await events.next();
    if (old?.kind !== "query" || fresh?.kind !== "query") throw new Error("two queries were expected");
    expect([old.id, fresh.id]).toEqual([1, 2]);
    expect((await old.respond("late")).error?.message).toBe("No pending queries matching ID");
    expect(await fresh.respond("in time")).toEqual({ error: undefined });
    expect(asked.answers).toEqual(["in time"]);
  });
});
