/** Events that follow each other closely reach a script in one call. */

import { describe, expect, test } from "vitest";
import { connectSerf } from "../../../src/client/connect.ts";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import { directions } from "../../support/agents/directions.ts";
import { Handler } from "../../support/agents/handler.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";

/** In the local profile a packet is told on twice at most: of four members, one in thirty would miss an event until the next push/pull. */
const profile = "lan";

for (const { title, founder: founderKind, newcomer: newcomerKind } of directions) {
  describe.skipIf(requirePeer("serf") === undefined).concurrent(`coalescing: ${title}`, () => {
    const sandbox = useSandbox();
    let watcher: Agent;
    let cluster: Agent[];
    let handler: Handler;
    let eventNumber = 0;

    test("members that join at once cause a single handler call, with one line for each", {
      concurrent: false,
    }, async () => {
      const first = await sandbox.startAgent({ kind: founderKind, name: "one", profile });
      const others = ["two", "three"].map((name) =>
        sandbox.startAgent({ kind: founderKind, name, join: [first], profile }),
      );
      cluster = [first, ...(await Promise.all(others))];
      await waitForView(cluster, { one: "alive", two: "alive", three: "alive" });

      handler = await Handler.create(await sandbox.folder());
      const args = [`-event-handler=${handler.script}`];
      watcher = await sandbox.startAgent({ kind: newcomerKind, name: "watcher", args, profile });
      await waitFor(async () => (await handler.calls()).length === 1, {
        what: "the watcher to hear of itself",
        witnesses: [watcher],
      });
      // Its own cluster of one meets the other of three: one exchange brings all three.
      expect(await watcher.command(["join", first.address])).toMatchObject({
        code: 0,
        stdout: "Successfully joined cluster by contacting 1 nodes.\n",
      });
      const calls = await waitFor(
        async () => {
          const joins = await handler.callsOf("member-join");
          return joins.length > 1 && joins;
        },
        { what: "the watcher's script to hear of the three", witnesses: [watcher] },
      );
      expect(calls.map(({ stdin }) => stdin.split("\n").sort())).toEqual([
        ["", "watcher\t127.0.0.1\t\t"],
        ["", "one\t127.0.0.1\t\t", "three\t127.0.0.1\t\t", "two\t127.0.0.1\t\t"],
      ]);
    });

    // HashiCorp Serf waits for a quiet second before the first as well.
    const isPrompt = newcomerKind === "ours";
    const seen = isPrompt ? ["first", "third"] : ["third"];
    const title = `a handler gets only the ${seen.join(" and the ")} of three rapid user events with the same name`;

    test(title, { concurrent: false }, async () => {
      const name = `deploy-${++eventNumber}`;
      await sendQuickly(cluster[0]!, name, () => !isPrompt || watcher.log.includes(`user-event: ${name}`));
      const calls = await settledCalls(name, seen.length);
      expect(calls.map(({ stdin }) => stdin)).toEqual(seen.map((payload) => `${payload}\n`));
    });

    test("a handler runs for every user event that is sent with -coalesce=false", { concurrent: false }, async () => {
      const name = `restart-${++eventNumber}`;
      for (const payload of ["first", "second", "third"])
        await cluster[0]?.command(["event", "-coalesce=false", name, payload]);
      const calls = await settledCalls(name, 3);
      const payloads = calls.map(({ stdin }) => stdin);
      // HashiCorp Serf reports events in the order in which gossip brings them.
      expect(newcomerKind === "ours" ? payloads : payloads.sort()).toEqual(["first\n", "second\n", "third\n"]);
    });

    /** By one connection: a command for each event could take longer than events are held back. */
    const sendQuickly = async (agent: Agent, name: string, isFirstSeen: () => boolean) => {
      const client = await connectSerf({ address: agent.rpcAddress });
      await client.userEvent(name, "first", { coalesce: true });
      await waitFor(isFirstSeen, { what: `the first ${name} to arrive`, intervalMs: 5, witnesses: [watcher] });
      for (const payload of ["second", "third"]) await client.userEvent(name, payload, { coalesce: true });
      client.close();
    };

    /** The calls for a user event: as many as wanted, and then those of one more period of quiescence. */
    const settledCalls = async (name: string, wanted = 1) => {
      const callsFor = async () =>
        (await handler.callsOf("user")).filter(({ environment }) => environment["SERF_USER_EVENT"] === name);
      await waitFor(async () => (await callsFor()).length >= wanted, {
        what: `${wanted} call(s) of the script for ${name}`,
        witnesses: [watcher],
      });
      await sleep(1500);
      return callsFor();
    };
  });
}

describe("coalescing with -coalesce=trailing", () => {
  const sandbox = useSandbox();

  test("with -coalesce=trailing, a handler gets only the last of several user events", async () => {
    const handler = await Handler.create(await sandbox.folder());
    const args = [`-event-handler=user=${handler.script}`, "-coalesce=trailing"];
    const agent = await sandbox.startAgent({ kind: "ours", name: "patient", args });
    const client = await connectSerf({ address: agent.rpcAddress });
    await client.userEvent("deploy", "first", { coalesce: true });
    await client.userEvent("deploy", "second", { coalesce: true });
    client.close();
    await waitFor(async () => (await handler.calls()).length > 0, { what: "the script to run", witnesses: [agent] });
    expect((await handler.calls()).map(({ stdin }) => stdin)).toEqual(["second\n"]);
  });
});
