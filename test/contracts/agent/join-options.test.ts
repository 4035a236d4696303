/** Every way to join passes `replay` on to the node. test/simulation/join-options.test.ts shows what it does there. */

import { expect, onTestFinished, test, vi } from "vitest";
import { Agent } from "../../../src/agent/agent.ts";
import { Discovery } from "../../../src/agent/discovery/mdns.ts";
import { type AgentOptions, createAgent } from "../../../src/agent/index.ts";
import { MulticastLink } from "../../../src/host/network/multicast-link.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { loggedIn, serveDashboardOf } from "../../support/fakes/dashboard.ts";

const soon = { timeout: 20_000, interval: 5 };

async function start(nodeName: string, options: Partial<AgentOptions> = {}) {
  const log: string[] = [];
  const common = { nodeName, bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0" };
  const agent = await createAgent({ ...common, ...options }, { printLine: (line) => log.push(line) });
  onTestFinished(() => agent.shutdown());
  return { agent, events: () => log.flatMap((line) => /Received event: user-event: (\w+)/.exec(line)?.[1] ?? []) };
}

async function startThen(join: (agent: Agent) => Promise<unknown>) {
  const started = await start("new");
  await join(started.agent);
  return started;
}

async function postJoin({ rpcAddress }: Agent, body: object): Promise<void> {
  const dashboard = await serveDashboardOf({ address: rpcAddress, authKey: "" }, { listen: "127.0.0.1:0" });
  onTestFinished(() => dashboard.close());
  const request = {
    method: "POST",
    headers: { ...loggedIn, "Content-Type": "application/json" },
    body: JSON.stringify(body),
  };
  expect(await (await fetch(`${dashboard.url}/v1/join`, request)).json()).toEqual({ joined: 1 });
}

const ways: Record<string, (seed: string, wish: { replay?: true }) => ReturnType<typeof start>> = {
  startJoin: (seed, wish) => start("new", { startJoin: [seed], ...wish }),
  retryJoin: (seed, wish) => start("new", { retryJoin: [seed], ...wish }),
  "Agent.join": (seed, wish) => startThen((agent) => agent.join([seed], wish)),
  "serf join": (seed, { replay }) =>
    startThen(({ rpcAddress }) =>
      commandHere(["join", `-rpc-addr=${rpcAddress}`, ...(replay ? ["-replay"] : []), seed]),
    ),
  "the dashboard": (seed, wish) => startThen((agent) => postJoin(agent, { addresses: [seed], ...wish })),
};

test.each(Object.entries(ways))("a join by %s delivers earlier events only with replay", async (_, join) => {
  for (const replay of [true, false]) {
    const { agent: seed } = await start("seed");
    await seed.userEvent("earlier", "", { coalesce: false });
    const { agent, events } = await join(`127.0.0.1:${seed.bound.port}`, replay ? { replay } : {});
    await expect.poll(() => agent.serf.joining.hasJoined, soon).toBe(true);
    // Events are delivered in order, so the earlier one cannot follow.
    await agent.userEvent("later", "", { coalesce: false });
    await expect.poll(events, soon).toContain("later");
    expect(events()).toEqual(replay ? ["earlier", "later"] : ["later"]);
  }
});

test("an agent starts if startJoin leads only to itself", async () => {
  const join = vi.spyOn(Agent.prototype, "join").mockResolvedValue({ joined: 0, failures: [], reachedSelf: true });
  onTestFinished(() => join.mockRestore());
  expect((await start("first", { startJoin: ["first"] })).agent.serf.state).toBe("alive");
});

test.each([true, false])("an agent joins the members that it discovers with replay=%s", async (replay) => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(MulticastLink, "open").mockResolvedValue({ close: async () => undefined } as never);
  const started = vi.spyOn(Discovery.prototype, "start").mockReturnValue();
  const { agent } = await start("new", { discover: "test", replay });
  const join = vi.spyOn(agent, "join").mockResolvedValue({ joined: 1, failures: [] });
  await (started.mock.contexts[0] as Discovery)["deps"].join(["found"]);
  expect(join).toHaveBeenCalledWith(["found"], { replay });
});
