/** Queries between Debian's agents and ours: asked by either, answered by either's handler scripts, relayed by either. */

import { describe, expect, test } from "vitest";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import { directions } from "../../support/agents/directions.ts";
import type { CommandResult } from "../../support/agents/serf-command.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

const skip = requirePeer("serf") === undefined;

/** The lines of a query's output that do not depend on order, sorted. */
function linesOf({ stdout }: CommandResult): string[] {
  return stdout.trimEnd().split("\n").toSorted();
}

for (const { title, founder, newcomer } of directions) {
  describe.skipIf(skip).concurrent(`queries: ${title}`, () => {
    const sandbox = useSandbox();
    // With the profile `local`, the gossip of HashiCorp Serf loses about one query in 150.
    const profile = founder === "debian" ? "lan" : "local";
    let asking: Agent;
    let others: readonly Agent[];

    test("three serf-ts and HashiCorp Serf agents with query handlers form a cluster", {
      concurrent: false,
    }, async () => {
      const handler = (text: string) => `-event-handler=query:load=${text}`;
      asking = await sandbox.startAgent({
        kind: founder,
        name: "asking",
        profile,
        args: ["-tag=role=lb", handler("echo lb"), "-event-handler=query:silent=true"],
      });
      const start = (name: string, script: string) =>
        sandbox.startAgent({
          kind: newcomer,
          name,
          profile,
          join: [asking],
          args: [
            "-tag=role=web",
            handler(script),
            "-event-handler=query:large=head -c 2000 /dev/zero | tr '\\0' x",
            "-event-handler=query:fails=echo no; exit 1",
          ],
        });
      others = [await start("web-1", 'read word; echo "$SERF_QUERY_NAME $word"'), await start("web-2", "echo two")];
      await waitForView([asking, ...others], { asking: "alive", "web-1": "alive", "web-2": "alive" });
    });

    test("serf query prints the acks and responses of all members of a mixed cluster", {
      concurrent: false,
    }, async () => {
      const result = await asking.command(["query", "load", "now"]);
      expect(linesOf(result)).toEqual([
        "Ack from 'asking'",
        "Ack from 'web-1'",
        "Ack from 'web-2'",
        "Query 'load' dispatched",
        "Response from 'asking': lb",
        "Response from 'web-1': load now",
        "Response from 'web-2': two",
        "Total Acks: 3",
        "Total Responses: 3",
      ]);
      expect(result.code).toBe(0);
    });

    test("serf query filters by tag and by node name, and supports -no-ack and JSON output", {
      concurrent: false,
    }, async () => {
      const byTag = await asking.command(["query", "-no-ack", "-tag=role=^w.b$", "load"]);
      expect(linesOf(byTag)).toEqual([
        "Query 'load' dispatched",
        "Response from 'web-1': load ",
        "Response from 'web-2': two",
        "Total Responses: 2",
      ]);
      const byName = await asking.command(["query", "-format=json", "-node=web-2", "load"]);
      expect(JSON.parse(byName.stdout)).toEqual({ Acks: ["web-2"], Responses: { "web-2": "two\n" } });
    });

    test("serf query counts relayed acks and responses only once", { concurrent: false }, async () => {
      const result = await asking.command(["query", "-relay-factor=1", "load"]);
      expect(linesOf(result).slice(-2)).toEqual(["Total Acks: 3", "Total Responses: 3"]);
      const relays = [asking, ...others].filter(({ log }) => log.includes("serf: Relaying response to addr"));
      expect(relays.length).toBeGreaterThan(0);
    });

    test("a query gets no response if the answer is too large, the handler fails, or the filter is invalid", {
      concurrent: false,
    }, async () => {
      const large = await asking.command(["query", "-timeout=3s", "-tag=role=web", "large"]);
      expect(linesOf(large).slice(-2)).toEqual(["Total Acks: 2", "Total Responses: 0"]);
      for (const other of others)
        expect(other.log).toContain(
          "[WARN] agent: Failed to respond to query 'query: large': failed to respond to key query: response exceeds limit of 1024 bytes",
        );
      const fails = await asking.command(["query", "-timeout=3s", "-tag=role=web", "fails"]);
      expect(linesOf(fails).slice(-2)).toEqual(["Total Acks: 2", "Total Responses: 0"]);
      const wrong = await asking.command(["query", "-timeout=1s", "-tag=role=(", "load"]);
      expect(linesOf(wrong).slice(-2)).toEqual(["Total Acks: 0", "Total Responses: 0"]);
      for (const other of others) expect(other.log).toContain("[WARN] serf: failed to compile filter regex (():");
    });

    test("a member handles a query once even if it is resent for lack of a response", {
      concurrent: false,
    }, async () => {
      const result = await asking.command(["query", "-timeout=2s", "-node=web-1", "unanswered"]);
      expect(linesOf(result).slice(-2)).toEqual(["Total Acks: 1", "Total Responses: 0"]);
      const { log } = others[0]!;
      const arrivals = log.split("serf: messageQueryType: unanswered").length - 1;
      // HashiCorp Serf asks by gossip alone.
      if (founder === "ours") expect(arrivals).toBeGreaterThanOrEqual(6);
      expect(log.split("agent: Received event: query: unanswered").length - 1).toBe(1);
    });

    test("serf reachability contacts all live members of a mixed cluster", { concurrent: false }, async () => {
      const result = await asking.command(["reachability"]);
      expect(result.stdout).toBe(
        "Total members: 3, live members: 3\nStarting reachability test...\nSuccessfully contacted all live nodes\n",
      );
      expect(result.code).toBe(0);
    });
  });
}
