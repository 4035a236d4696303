/** `serf doctor` with agents in this process. Faults of the network are in test/interop/commands/doctor.test.ts. */

import { chmod, rm, writeFile } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import type { Agent } from "../../../src/agent/agent.ts";
import { createAgent } from "../../../src/agent/create-agent.ts";
import type { AgentOptions } from "../../../src/agent/options/agent-options.ts";
import { formatEndpoint } from "../../../src/base/address.ts";
import { runCommandLine } from "../../../src/cli/command-line.ts";
import { createSerf } from "../../../src/index.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { expectFinding, runDoctor } from "../../support/agents/doctor.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();
const [key, otherKey] = [1, 2].map((byte) => Buffer.alloc(16, byte).toString("base64")) as [string, string];
const addressOf = (agent: Agent) => formatEndpoint(agent.bound);
const countAlive = (agent: Agent) => agent.members().filter(({ status }) => status === "alive").length;

async function start(nodeName: string, options: Partial<AgentOptions> = {}): Promise<Agent> {
  const agent = await createAgent({
    nodeName,
    bind: "127.0.0.1:0",
    rpcAddress: "127.0.0.1:0",
    encryptKey: key,
    ...options,
  });
  sandbox.onClose(() => agent.shutdown());
  return agent;
}

/** The doctor asks "a", so the faults of "b" must travel. */
async function startPair(options: Partial<AgentOptions> = {}, ofFirst: Partial<AgentOptions> = {}) {
  const a = await start("a", ofFirst);
  const b = await start("b", { startJoin: [addressOf(a)], ...options });
  await waitFor(() => countAlive(a) === 2, { what: "b to join" });
  return { a, b, rpc: a.rpcAddress };
}

/** Accepts every connection, and closes it if nothing listens at `port`. */
async function startProxy(port: number): Promise<string> {
  const server = createServer({ allowHalfOpen: true }, (client) => {
    const upstream = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
    client.on("error", () => upstream.destroy()).pipe(upstream);
    upstream.on("error", () => client.destroy()).pipe(client);
  });
  const own = await sandbox.port();
  await new Promise<void>((done) => server.listen(own, "127.0.0.1", done));
  sandbox.onClose(async () => void server.close());
  return `127.0.0.1:${own}`;
}

describe("serf doctor", () => {
  test("serf doctor finds no problem in a healthy cluster", async () => {
    const eventHandlers = ["echo hi", "user=if true; then :; fi", "user=A=1 exec '/bin/sh' -c :", "user=cd / && ./x"];
    const { rpc } = await startPair({ eventHandlers });
    expect(await commandHere(["doctor", `-rpc-addr=${rpc}`])).toEqual({
      code: 0,
      stdout: "Found no problem. Members examined in full: 2 of 2.\n",
      stderr: "",
    });
  });

  test("on a terminal, serf doctor counts the examined members only if some are missing", async () => {
    const { rpc } = await startPair();
    const screen = { write: vi.fn(), onKey: vi.fn() };
    const { stdout } = await commandHere(["doctor", `-rpc-addr=${rpc}`], { NO_COLOR: "1" }, screen);
    expect(stdout).toBe("Found no problem.\n");
  });

  test.each([
    ["demands a key", {}, true],
    ["accepts unencrypted messages", { verifyIncoming: false }, false],
    ["has no key", { encryptKey: "" }, false],
  ])("only a member that demands a key sends the messages of its plugins: it %s", async (_, options, isSent) => {
    const { b, rpc } = await startPair(options, options);
    const failed = { instance: "chat", plugin: "webhook", state: "failed", problem: "a secret" };
    Object.assign(b, { plugins: { perform: async () => ({ plugins: [failed] }) } });
    const { findings } = await expectFinding(rpc, "plugin-failed", ["b"], "chat (failed)");
    Object.assign(b, { plugins: undefined });
    expect(JSON.stringify(findings).includes("a secret")).toBe(isSent);
  });

  test("serf doctor colours its headings on a terminal, and prints no control codes from tags", async () => {
    const { rpcAddress } = await start("a", { tags: { "serf.maint": "\x1b[2J" } });
    const screen = { write: vi.fn(), onKey: vi.fn() };
    const terminal = {
      environment: {},
      print: vi.fn(),
      printError: vi.fn(),
      flushed: vi.fn(),
      onInterrupt: vi.fn(),
      screen,
    };
    await runCommandLine(["doctor", `-rpc-addr=${rpcAddress}`], terminal);
    expect(screen.write.mock.calls.join()).toContain("\x1b[1;36mNote\x1b[0m: Members are in maintenance");
    expect(screen.write.mock.calls.join()).not.toContain("\x1b[2J");
  });

  test("serf doctor exits with code 1 if no agent is running", async () => {
    expect((await commandHere(["doctor", `-rpc-addr=127.0.0.1:${await sandbox.port()}`])).code).toBe(1);
  });

  test("serf doctor reports missing encryption as a note and exits with code 0", async () => {
    const { rpcAddress } = await start("a", { encryptKey: "" });
    expect(await runDoctor(rpcAddress)).toMatchObject({ code: 0, verdict: "healthy", ids: ["no-encryption"] });
  });

  test("serf doctor reports an incomplete examination with -sample or an embedded node", async () => {
    const { a, rpc } = await startPair();
    expect(await runDoctor(rpc, "-sample=1")).toMatchObject({ code: 0, verdict: "incomplete", ids: ["sampled"] });
    const node = await createSerf({
      nodeName: "lib",
      bind: "127.0.0.1:0",
      memberlist: { keys: [Buffer.from(key, "base64")] },
      join: [addressOf(a)],
    });
    sandbox.onClose(async () => node.shutdown());
    expect(await expectFinding(rpc, "members-unexamined", ["lib"], "embedded")).toMatchObject({
      verdict: "incomplete",
    });
  });

  test("serf doctor distinguishes seeds that are down, have another key or have another label", async () => {
    const down = `127.0.0.1:${await sandbox.port()}`;
    const keyed = addressOf(await start("keyed", { encryptKey: otherKey }));
    const labelled = addressOf(await start("labelled", { label: "blue" }));
    const { rpcAddress: rpc } = await start("a", { retryJoin: [down, keyed, labelled] });
    await expectFinding(rpc, "seed-silent", ["a"], down);
    await expectFinding(rpc, "seed-key", ["a"], keyed);
    await expectFinding(rpc, "seed-label", ["a"], labelled);
    await expectFinding(rpc, "not-joined", ["a"], "has not joined");
  });

  test("serf doctor finds differing keyrings and unsaved keys without printing a key", async () => {
    const keyringFile = join(await sandbox.folder(), "keyring");
    await writeFile(keyringFile, JSON.stringify([key, otherKey]));
    const { a, rpc } = await startPair({ encryptKey: "", keyringFile });
    const result = await expectFinding(rpc, "keyrings-differ", ["a", "b"], "b: keys #1, #2, of which #1 is in use");
    expect(JSON.stringify(result)).not.toContain(otherKey);
    await a.installKey(otherKey);
    expect((await expectFinding(rpc, "keys-unsaved", ["a"], "without 1 of its 2 keys")).ids).toEqual(["keys-unsaved"]);
    await rm(keyringFile);
    await expectFinding(rpc, "keys-unsaved", ["a", "b"], "b: could not load its keys");
  });

  test("serf doctor reports missing, non-executable and failing handlers until they are fixed", async () => {
    const script = join(await sandbox.folder(), "deploy.sh");
    const { a, rpc } = await startPair({ eventHandlers: [`user=${script} --token secret`] });
    await expectFinding(rpc, "handler-missing", ["b"], `${script} does not exist`);
    await writeFile(script, '#!/bin/sh\nexit "$SERF_USER_EVENT"\n');
    await expectFinding(rpc, "handler-not-executable", ["b"], script);
    await chmod(script, 0o755);
    await a.userEvent("3", "", { coalesce: false });
    await expectFinding(rpc, "handler-failing", ["b"], `b: ${script}: exit status 3`);
    await a.userEvent("0", "", { coalesce: false });
    await waitFor(async () => (await runDoctor(rpc)).verdict === "healthy", { what: "the handler to succeed" });
  });

  test.each([
    ["deploy.sh", "deploy.sh is not in the agent's PATH"],
    ["sh '/no such/deploy.sh'", "/no such/deploy.sh does not exist"],
  ])("serf doctor reports the handler %s as missing before it has run", async (script, evidence) => {
    const { rpcAddress } = await start("a", { eventHandlers: [`user=${script}`] });
    await expectFinding(rpcAddress, "handler-missing", ["a"], evidence);
  });

  test("serf doctor reports a handler with a shell variable in its path as not examined", async () => {
    const { rpcAddress } = await start("a", { eventHandlers: ["user=$HOME/deploy.sh"] });
    expect(await runDoctor(rpcAddress)).toMatchObject({ verdict: "incomplete", ids: ["handler-unexamined"] });
  });

  test("serf doctor reports events that queue up behind a slow handler", async () => {
    const folder = await sandbox.folder();
    const a = await start("a", { eventHandlers: [`user=while test -d ${folder}; do sleep 0.5; done`] });
    for (let sent = 0; sent < 101; sent++) await a.userEvent("e", "", { coalesce: false });
    await expectFinding(a.rpcAddress, "handler-backed-up", ["a"], "length 100");
  });

  test("serf doctor reports a service that is down, unless its member is in maintenance", async () => {
    const { b, rpc } = await startPair({ tags: { "svc.api": "9000:down" } });
    await expectFinding(rpc, "check-failed", ["b"], "api");
    await b.updateTags({ check: "down", "serf.maint": "" });
    await waitFor(async () => (await runDoctor(rpc)).code === 0, { what: "maintenance to count" });
  });

  test("serf doctor reports a failing service check with its result", async () => {
    const { rpc } = await startPair({ services: [`api:${await sandbox.port()}/health`] });
    await expectFinding(rpc, "check-failed", ["b"], "b: api is down: ");
  });

  test("serf doctor finds a member whose member list lacks another member", async () => {
    const mute = { probeIntervalMs: 0, gossipIntervalMs: 0, dissemination: "timer" } as const;
    const { a, b, rpc } = await startPair(mute, mute);
    const c = await start("c", mute);
    // No option turns push/pulls off, and one would repair the list.
    for (const agent of [a, b, c]) agent.serf.memberlist["pushPull"].stop();
    await c.join([addressOf(a)]);
    await waitFor(() => countAlive(a) === 3, { what: "c to join" });
    for (const agent of [a, b, c]) agent.serf.memberlist.forgetNews();
    await expectFinding(rpc, "lists-differ", ["b"], "b: does not list c as alive, but a does");
  });

  test("serf doctor reports a failed member, and flapping after it has returned twice", async () => {
    const a = await start("a", { probeIntervalMs: 100, probeTimeoutMs: 50, suspicionMult: 1 });
    const options = { bind: `127.0.0.1:${await sandbox.port()}`, startJoin: [addressOf(a)] };
    for (let round = 0; round < 3; round++) {
      const b = await start("b", options);
      await waitFor(() => countAlive(a) === 2, { what: "b to join" });
      await b.shutdown();
      await waitFor(() => countAlive(a) === 1, { what: "b to fail" });
    }
    await expectFinding(a.rpcAddress, "member-failed", ["b"], "connection refused: its host is up, but no agent");
    await expectFinding(a.rpcAddress, "flapping", ["b"], "as seen by a");
  });

  test("serf doctor finds a node with another key at a member's address", async () => {
    const bind = `127.0.0.1:${await sandbox.port()}`;
    const { b, rpc } = await startPair({ bind }, { probeIntervalMs: 0 });
    await b.shutdown();
    await start("b", { bind, encryptKey: otherKey });
    await expectFinding(rpc, "member-rejects", ["b"], "key");
  });

  test("serf doctor reports a member's invalid answer, and escapes control characters in its name", async () => {
    const a = await start("a");
    const node = await createSerf({
      nodeName: "x\x1b[2J",
      bind: "127.0.0.1:0",
      memberlist: { keys: [Buffer.from(key, "base64")] },
      join: [addressOf(a)],
    });
    sandbox.onClose(async () => node.shutdown());
    node["serf"].memberlist.channels.serve("doctor", {
      channelsMax: 4,
      accept: (channel) => ({ received: () => void channel.send(Buffer.from('{"report":{}}')), closed: () => {} }),
    });
    await expectFinding(a.rpcAddress, "no-answer", ["x\x1b[2J"], "its answer is invalid");
    const { stdout } = await commandHere(["doctor", `-rpc-addr=${a.rpcAddress}`]);
    expect(stdout).toContain("Members:  x\\x1b[2J");
    expect(stdout).not.toContain("\x1b");
  });
});

describe("serf doctor diagnoses", () => {
  const quick = { probeIntervalMs: 100, probeTimeoutMs: 50, suspicionMult: 1 };
  const patient = { probeIntervalMs: 0, gossipIntervalMs: 0, dissemination: "timer", fastFailure: false } as const;
  const statusOf = (agent: Agent, name: string) => agent.members().find((member) => member.name === name)?.status;

  test("serf doctor -strict exits with code 1 for an incomplete examination, but not for a note", async () => {
    const { rpc } = await startPair({ encryptKey: "" }, { encryptKey: "" });
    expect(await runDoctor(rpc, "-strict")).toMatchObject({ code: 0, ids: ["no-encryption"] });
    expect(await runDoctor(rpc, "-strict", "-sample=1")).toMatchObject({ code: 1, verdict: "incomplete" });
    expect(await runDoctor(rpc, "-sample=1")).toMatchObject({ code: 0, verdict: "incomplete" });
  });

  /** The seed leaves, and starts again without seeds of its own. "b" has the other seeds that `more` returns. */
  async function loseSeed(more: (a: Agent) => string[]) {
    const options = { bind: `127.0.0.1:${await sandbox.port()}`, dataDir: await sandbox.folder() };
    const seed = await start("seed", options);
    const a = await start("a");
    await a.join([options.bind]);
    await start("b", { startJoin: [options.bind, ...more(a)] });
    await waitFor(() => countAlive(a) === 3, { what: "b to join" });
    await seed.leave();
    await seed.ended;
    await waitFor(() => statusOf(a, "seed") === "left", { what: "the seed to leave" });
    return { a, seed: await start("seed", options) };
  }

  test("serf doctor finds a split cluster from both sides without merging it, and a join fixes it", async () => {
    const { a, seed } = await loseSeed(() => []);
    const evidence = `${addressOf(seed)}, a seed of b, lists seed as alive, and no member of this cluster`;
    expect((await expectFinding(a.rpcAddress, "cluster-split", ["b"], evidence)).ids).toEqual(["cluster-split"]);
    expect(await expectFinding(seed.rpcAddress, "agent-alone", ["seed"], "has split")).toMatchObject({ code: 0 });
    expect([countAlive(a), countAlive(seed)]).toEqual([2, 1]);
    await a.join([addressOf(seed)]);
    await waitFor(async () => (await runDoctor(a.rpcAddress)).ids.length === 0, { what: "the parts to merge" });
  });

  test("serf doctor reports a seed that left on purpose as a note while another seed is a member", async () => {
    const { a } = await loseSeed((other) => [addressOf(other)]);
    expect(await runDoctor(a.rpcAddress, "-strict")).toMatchObject({ code: 0, ids: ["seed-retired"] });
  });

  test("serf doctor mistakes a seed behind a load balancer neither for a split nor for a wrong label", async () => {
    const a = await start("a");
    const seed = await startProxy(a.bound.port);
    const b = await start("b", { startJoin: [seed] });
    for (const { rpcAddress } of [a, b]) expect((await runDoctor(rpcAddress)).findings).toEqual([]);
    await a.shutdown();
    expect((await expectFinding(b.rpcAddress, "seed-silent", ["b"], "proxy")).ids).not.toContain("seed-label");
  });

  test("serf doctor reports a member missing after a cluster restart until a force-leave removes it", async () => {
    const folder = await sandbox.folder();
    const optionsOf = async (name: string) => ({
      bind: `127.0.0.1:${await sandbox.port()}`,
      snapshotPath: join(folder, name),
    });
    const [ofA, ofB] = [await optionsOf("a"), await optionsOf("b")];
    const before = [await start("a", ofA), await start("b", ofB), await start("c")];
    await before[2]!.join([ofA.bind, ofB.bind]);
    await waitFor(() => before.every((agent) => countAlive(agent) === 3), { what: "all to join" });
    await Promise.all(before.map((agent) => agent.shutdown()));
    const [a] = [await start("a", ofA), await start("b", ofB)];
    const { ids } = await expectFinding(a.rpcAddress, "member-missing", ["c"], "not met by a, b since the restart");
    expect(ids).toEqual(["member-missing"]);
    await a.forceLeave("c");
    await waitFor(async () => (await runDoctor(a.rpcAddress)).ids.length === 0, { what: "c to be forgotten" });
  });

  test("serf doctor does not report a member as missing that left while another was down", async () => {
    const ofB = { bind: `127.0.0.1:${await sandbox.port()}`, snapshotPath: join(await sandbox.folder(), "b") };
    const { a, b, rpc } = await startPair(ofB, quick);
    const c = await start("c", { startJoin: [addressOf(a), ofB.bind] });
    await waitFor(() => countAlive(b) === 3, { what: "c to join" });
    await b.shutdown();
    await c.leave();
    await waitFor(() => statusOf(a, "c") === "left", { what: "c to leave" });
    await start("b", ofB);
    await waitFor(() => countAlive(a) === 2, { what: "b to return" });
    expect((await runDoctor(rpc)).findings).toEqual([]);
  });

  test("serf doctor reports a failed member even on an agent that joined after the failure", async () => {
    const { a, b } = await startPair({}, quick);
    await b.shutdown();
    await waitFor(() => statusOf(a, "b") === "failed", { what: "b to fail" });
    const c = await start("c", { startJoin: [addressOf(a)] });
    await expectFinding(c.rpcAddress, "member-failed", ["b"], "listed as failed by a");
  });

  test.each([
    ["alive", patient, ["address-reused", "members-unexamined"]],
    ["failed", quick, ["address-reused", "member-failed"]],
  ])(
    "serf doctor detects that another node reuses the address of a member listed as %s",
    async (status, ofFirst, ids) => {
      const bind = `127.0.0.1:${await sandbox.port()}`;
      const { a, b, rpc } = await startPair({ bind }, ofFirst);
      await b.shutdown();
      await waitFor(() => statusOf(a, "b") === status, { what: `b to be ${status}` });
      // A push/pull with the address would make the stranger a member.
      for (const part of ["pushPull", "joinSync"] as const) a.serf.memberlist[part].stop();
      const stranger = await start("stranger", { bind });
      const result = await expectFinding(rpc, "address-reused", ["b"], "stranger has this address");
      expect(result.ids).toEqual(ids);
      expect(JSON.stringify(result)).not.toContain("label");
      expect(stranger.members()).toHaveLength(1);
    },
  );

  test("serf doctor distinguishes a dead agent behind a proxy from a node with another label", async () => {
    const port = await sandbox.port();
    const bind = `127.0.0.1:${port}`;
    const { b, rpc } = await startPair({ bind, advertise: await startProxy(port) }, patient);
    await b.shutdown();
    const result = await expectFinding(rpc, "agent-absent", ["b"], "The agent is down behind a proxy");
    expect(JSON.stringify(result)).not.toContain("label");
    await start("b", { bind, label: "blue" });
    expect((await expectFinding(rpc, "member-rejects", ["b"], "its label differs")).ids).not.toContain("agent-absent");
  });
});
