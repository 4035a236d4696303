/** How an agent in a program joins by its own options. */

import { afterEach, describe, expect, test } from "vitest";
import type { Agent } from "../../../src/agent/agent.ts";
import { type AgentOptions, createAgent } from "../../../src/agent/index.ts";
import { createSerf } from "../../../src/index.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { useSandbox } from "../../support/sandbox.ts";

const _sandbox = useSandbox();
const running: Agent[] = [];
afterEach(async () => {
  await Promise.all(running.splice(0).map((agent) => agent.shutdown()));
});

async function start(nodeName: string, options: Partial<AgentOptions> = {}): Promise<Agent> {
  const onLoopback = { bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", profile: "local" } as const;
  const agent = await createAgent({ nodeName, ...onLoopback, ...options });
  running.push(agent);
  return agent;
}

const membersOf = (agent: Agent) => agent.serf.members().map(({ name }) => name);

/** Where nobody listens: the port of an agent that has ended. */
async function deadAddress(): Promise<string> {
  const agent = await start("dead");
  const { address, port } = agent.bound;
  await agent.shutdown();
  return `${address}:${port}`;
}

describe("createAgent", () => {
  test("createAgent resolves after the agent has joined an address in startJoin", async () => {
    const { address, port } = (await start("a")).bound;
    expect(membersOf(await start("b", { startJoin: [`${address}:${port}`] }))).toEqual(["b", "a"]);
  });

  test("createAgent rejects and frees the port if no address in startJoin answers", async () => {
    const address = await deadAddress();
    const bind = await deadAddress();
    await expect(start("b", { bind, startJoin: [address] })).rejects.toMatchObject({ code: "JOIN_FAILED" });
    expect((await start("c", { bind })).bound.port).toBe(Number(bind.split(":")[1]));
  });

  test("an agent retries the addresses in retryJoin until a member answers", async () => {
    const bind = await deadAddress();
    const agent = await start("b", { retryJoin: [bind], retryIntervalMs: 1_000 });
    expect(membersOf(agent)).toEqual(["b"]);
    await start("a", { bind });
    await expect.poll(() => membersOf(agent), { timeout: 10_000 }).toEqual(["b", "a"]);
  });

  test("an agent shuts down after retryMax failed join attempts", async () => {
    const agent = await start("b", { retryJoin: [await deadAddress()], retryIntervalMs: 1_000, retryMax: 1 });
    await agent.ended;
    expect(agent.serf.state).toBe("shutdown");
  });

  test("createAgent treats an undefined option as unset", async () => {
    const agent = await start("b", { startJoin: undefined, tags: undefined } as unknown as Partial<AgentOptions>);
    expect(agent.serf.localMember.tags).toEqual({});
  });
});

test("commands warn while no seed has answered, and serf info shows why", async () => {
  const { rpcAddress } = await start("b", { retryJoin: ["127.0.0.1:1"] });
  const serf = (command: string, ...words: string[]) => commandHere([command, `-rpc-addr=${rpcAddress}`, ...words]);
  const why = expect.stringMatching(/has not joined its cluster yet .*connection refused/);
  expect(await serf("event", "deploy")).toMatchObject({ code: 0, stderr: why });
  expect(await serf("query", "-timeout=10ms", "load")).toMatchObject({ code: 0, stderr: why });
  expect(await serf("reachability")).toMatchObject({ code: 0, stderr: why });
  expect((await serf("info")).stdout).toMatch(
    /last_failure = .*refused\n\tseeds = 127.0.0.1:1\n.*\n\tstate = searching/,
  );
});

test.each([10, 5_000])(
  "a user event of %i bytes arrives although its node or agent starts, sends and shuts down at once",
  async (bytes) => {
    const receiver = await start("receiver");
    const heard: string[] = [];
    receiver.on("user", ({ name }) => heard.push(name));
    const join = [`127.0.0.1:${receiver.bound.port}`];
    const starts = {
      agent: () => start("agent", { retryJoin: join, userEventBytesMax: 9_000 }),
      node: () => createSerf({ nodeName: "node", bind: "127.0.0.1:0", join, userEventBytesMax: 9_000 }),
    };
    for (const [name, startJob] of Object.entries(starts)) {
      const job = await startJob();
      await job.userEvent(name, new Uint8Array(bytes), { coalesce: false });
      await job.shutdown();
      await expect.poll(() => heard, { timeout: 10_000 }).toContain(name);
    }
  },
);

test.each(["startJoin", "retryJoin"])("an agent with %s knows all instances as soon as it has joined", async (how) => {
  const services = Array.from({ length: 60 }, (_, index) => `service-${index}:${9000 + index}`);
  const { address, port } = (await start("provider", { services })).bound;
  const agent = await start("reader", { [how]: [`${address}:${port}`] });
  if (how === "retryJoin") await agent.joined;
  expect(agent.services()).toHaveLength(60);
});
