/**
 * Every channel service and internal query, with what a node without the key gets from it. A new one fails here until
 * it is in these tables. `interop/plugins/plugin-access` has runs from another user's agent.
 */

import type { Socket } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { createSerf } from "../../../src/index.ts";
import { keyMessageTypes, keyRequest } from "../../../src/serf/queries/key-messages.ts";
import type { Serf } from "../../../src/serf/serf.ts";

/** These services show only what gossip shows too, or leave out what can be secret. */
const openServices = {
  agent: ["checks", "dial-back", "doctor", "instances", "packets", "routes"],
  program: ["dial-back", "instances", "packets", "routes"],
};
const guardedServices = {
  agent: ["attach", "calls", "run", "signed-run", "stream:file"],
  program: ["calls", "stream:file"],
};
const internalQueries = ["conflict", "install-key", "list-keys", "ping", "remove-key", "use-key"];

const key = Buffer.alloc(32, 7);
const stages = { "without a key": false, "while its cluster is being encrypted": true };
const serfOf = (node: object) => (node as { serf: Serf }).serf;

const starters = {
  agent: (isBeingEncrypted: boolean, options: object) =>
    createAgent({
      nodeName: "target",
      bind: "127.0.0.1:0",
      rpcAddress: "127.0.0.1:0",
      services: [{ name: "db", port: 5432, check: { command: "echo down >&2; echo $((6 * 7))-secret; false" } }],
      ...(isBeingEncrypted && { encryptKey: key.toString("base64"), verifyIncoming: false, verifyOutgoing: false }),
      ...options,
    }),
  program: (isBeingEncrypted: boolean, options: object) =>
    createSerf({
      nodeName: "target",
      bind: "127.0.0.1:0",
      services: [{ name: "db" }],
      memberlist: isBeingEncrypted ? { keys: [key], verifyIncoming: false, verifyOutgoing: false } : {},
      ...options,
    }),
};

async function start(kind: keyof typeof starters, isBeingEncrypted = false, options = {}) {
  const target = await starters[kind](isBeingEncrypted, options);
  onTestFinished(() => target.shutdown());
  target.serve("get", () => "answer");
  target.serveStream("file", ({ stream }) => void stream.end());
  const { port } = serfOf(target).localMember;
  const stranger = await createSerf({ nodeName: "stranger", bind: "127.0.0.1:0", join: [`127.0.0.1:${port}`] });
  onTestFinished(() => stranger.shutdown());
  await expect.poll(() => [target, stranger].map((node) => node.members().length)).toEqual([2, 2]);
  return { target, stranger };
}

/** All connections stay on loopback. From now on, the target only sees the address of another machine. */
function disguiseAsOtherMachine(target: object): void {
  const { transport } = serfOf(target)["host"];
  // A node on loopback would refuse every connection from another machine.
  transport.checkNewStream = () => undefined;
  transport["tcp"].prependListener("connection", (socket: Socket) =>
    Object.defineProperty(socket, "remoteAddress", { value: "192.0.2.1" }),
  );
}

/** Sends the request to a service of the target. Resolves to the first answer, or to the reason why there is none. */
function ask(from: object, service: string, request?: object): Promise<string> {
  const serf = serfOf(from);
  return new Promise((resolve) => {
    const channel = serf.memberlist.channels.open(serf.member("target")!, service, {
      received: (message) => resolve(Buffer.from(message).toString()),
      closed: (failure) => resolve(`${failure?.kind}: ${failure?.detail}`),
    });
    if (request !== undefined) channel.send(Buffer.from(JSON.stringify(request)));
    if (service !== "doctor") channel.end();
  });
}

function isAccepted(from: object, service: string): Promise<boolean> {
  const serf = serfOf(from);
  return new Promise((resolve) => {
    const channel = serf.memberlist.channels.open(serf.member("target")!, service, {
      opened: () => {
        resolve(true);
        channel.abort();
      },
      received: () => undefined,
      closed: () => resolve(false),
    });
  });
}

const cases = (["agent", "program"] as const).flatMap((kind) =>
  Object.entries(stages).map(([stage, isBeingEncrypted]) => [kind, stage, isBeingEncrypted] as const),
);

describe.each(cases)("the %s %s", (kind, _, isBeingEncrypted) => {
  test("another machine can open only the channel services that are listed as open", async () => {
    const { target, stranger } = await start(kind, isBeingEncrypted);
    const served = [...serfOf(target).memberlist.channels["services"].keys()].sort();
    expect(served).toEqual([...openServices[kind], ...guardedServices[kind]].sort());
    // An agent that is bound to loopback cannot be reached from another machine.
    if (kind === "agent") Object.assign(target["host"].transport, { bound: { ...target.bound, address: "0.0.0.0" } });
    disguiseAsOtherMachine(target);
    const accepted: string[] = [];
    for (const service of served) if (await isAccepted(stranger, service)) accepted.push(service);
    expect(accepted).toEqual(openServices[kind]);
  });

  test("no internal query reveals or changes a key", async () => {
    const { target, stranger } = await start(kind, isBeingEncrypted);
    expect([...serfOf(target)["queries"]["internal"]["handlers"].keys()].sort()).toEqual(internalQueries);
    const payload = keyRequest.encode({ key: Buffer.alloc(32, 9) }, keyMessageTypes.request);
    const answers: string[] = [];
    const acks: string[] = [];
    for (const name of internalQueries)
      serfOf(stranger).query(
        `_serf_${name}`,
        payload,
        { filterNodes: ["target"], requestAck: true, timeoutMs: 30_000 },
        { acked: () => acks.push(name), responded: (_, answer) => answers.push(Buffer.from(answer).toString()) },
      );
    await expect.poll(() => acks.toSorted()).toEqual(internalQueries);
    const refusals = () => answers.filter((one) => /encryption not enabled|Finish the encryption/.test(one));
    await expect.poll(refusals).toHaveLength(4);
    expect(answers.join()).not.toContain(key.toString("base64"));
    expect(serfOf(target).memberlist.keyring?.keys().length).toBe(isBeingEncrypted ? 1 : undefined);
  });
});

test.each(["agent", "program"] as const)("the %s sends no internal query for its user, except a ping", async (kind) => {
  const { target } = await start(kind);
  for (const name of internalQueries.filter((one) => one !== "ping"))
    expect(() => target.ask(`_serf_${name}`)).toThrow("Queries cannot contain the '_serf_' prefix");
  expect(await target.ask("_serf_ping", "", { requestAck: true }).ended).toBe("complete");
});

describe.each(["agent", "program"] as const)("calls to the %s without a key", (kind) => {
  test("a caller on the same machine gets its answer", async () => {
    const { stranger } = await start(kind);
    expect(String(await stranger.call("target", "get"))).toBe("answer");
  });

  test("a caller on another machine is told the remedy", async () => {
    const { target, stranger } = await start(kind);
    disguiseAsOtherMachine(target);
    const refusal = { code: "CALL_NOT_SENT", message: expect.stringMatching(/a key.*allowUnencryptedCalls/) };
    await expect(stranger.call("target", "get")).rejects.toMatchObject(refusal);
    await expect(stranger.openStream("target", "file")).rejects.toMatchObject(refusal);
  });

  test("with allowUnencryptedCalls, a caller on another machine gets its answer", async () => {
    const { target, stranger } = await start(kind, false, { allowUnencryptedCalls: true });
    disguiseAsOtherMachine(target);
    expect(String(await stranger.call("target", "get"))).toBe("answer");
    expect(await isAccepted(stranger, "stream:file")).toBe(true);
  });
});

test("with a key, a caller on another machine gets its answer", async () => {
  const options = { bind: "127.0.0.1:0", memberlist: { keys: [key] } };
  const target = await createSerf({ ...options, nodeName: "target" });
  const caller = await createSerf({ ...options, nodeName: "caller" });
  onTestFinished(async () => void (await Promise.all([target.shutdown(), caller.shutdown()])));
  target.serve("get", () => "answer");
  await caller.join([`127.0.0.1:${target.localMember.port}`]);
  disguiseAsOtherMachine(target);
  expect(String(await caller.call("target", "get"))).toBe("answer");
});

test("a node without a key can call itself, although it advertises an address that its machine lacks", async () => {
  const memberlist = { advertise: { address: "192.0.2.1", port: 7946 } };
  const node = await createSerf({ nodeName: "alone", bind: "127.0.0.1:0", memberlist });
  onTestFinished(() => node.shutdown());
  node.serve("get", () => "answer");
  expect(String(await node.call("alone", "get"))).toBe("answer");
});

test.each([
  ["checks", undefined, "exit code 1"],
  ["doctor", { digest: "", peers: [] }, "exit code 1"],
  ["routes", { endpoints: [], services: [], draining: [] }, "the plugin has failed"],
])(
  "the service %s gives a stranger no output of a check, and no message of a plugin",
  async (service, request, said) => {
    const { target, stranger } = await start("agent");
    const failed = { plugin: "haproxy", instance: "haproxy", consumer: "balancer", state: "failed", startedFor: [] };
    const plugins = { perform: async () => ({ plugins: [{ ...failed, problem: "42-secret" }] }) };
    await expect.poll(() => target.health.checks()).toMatchObject([{ output: expect.stringContaining("42-secret") }]);
    target.plugins = plugins;
    onTestFinished(() => {
      target.plugins = undefined;
    });
    disguiseAsOtherMachine(target);
    const answer = await ask(stranger, service, request);
    expect(answer).toContain(said);
    expect(answer).not.toContain("42-secret");
  },
);
