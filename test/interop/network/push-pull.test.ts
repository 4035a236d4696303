/** A network that loses every packet and lets streams through: push/pull alone still brings everybody to the same view. */

import { describe, expect, test } from "vitest";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import { directions } from "../../support/agents/directions.ts";
import { loopback } from "../../support/network/loopback.ts";
import type { Relay } from "../../support/network/relay.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

for (const { title, founder: founderKind, newcomer: newcomerKind } of directions) {
  describe.skipIf(requirePeer("serf") === undefined).concurrent(`${title}, every packet lost`, () => {
    const sandbox = useSandbox();
    const relays: Relay[] = [];
    const agents: Agent[] = [];
    const everybodyAlive = { founder: "alive", newcomer: "alive", late: "alive" };

    test("three agents form a mixed cluster over TCP although every UDP packet is lost", {
      concurrent: false,
    }, async () => {
      for (const [name, kind] of [
        ["founder", founderKind],
        ["newcomer", newcomerKind],
        ["late", founderKind],
      ] as const) {
        const place = { bindPort: await sandbox.port(), rpcPort: await sandbox.port() };
        const relay = await sandbox.startRelay(place.bindPort);
        const args = [`-advertise=${loopback}:${relay.port}`];
        if (agents.length > 0) args.push(`-join=${loopback}:${relays[0]?.port}`);
        agents.push(await sandbox.startAgent({ kind, name, args, place }));
        relays.push(relay);
      }
      await waitForView(agents, everybodyAlive, 60_000);
    });

    test("a tag change reaches all members of a mixed cluster although every UDP packet is lost", {
      concurrent: false,
    }, async () => {
      await agents[1]?.command(["tags", "-set=version=2"]);
      for (const agent of agents) {
        await waitFor(
          async () => {
            const newcomer = (await agent.members()).find(({ name }) => name === "newcomer");
            expect(newcomer?.tags).toEqual({ version: "2" });
          },
          { what: `${agent.name} to see the tag of newcomer`, deadlineMs: 90_000, witnesses: agents },
        );
      }
    });

    test("a user event reaches all members of a mixed cluster although every UDP packet is lost", {
      concurrent: false,
    }, async () => {
      await agents[0]?.command(["event", "-coalesce=false", "deploy", "v2"]);
      for (const agent of agents) {
        await waitFor(() => agent.log.includes("agent: Received event: user-event: deploy"), {
          what: `${agent.name} to receive the event`,
          deadlineMs: 90_000,
          witnesses: agents,
        });
      }
    });

    test("no member of a mixed cluster is marked as failed while every UDP packet is lost and TCP works", {
      concurrent: false,
    }, async () => {
      await waitForView(agents, everybodyAlive);
      for (const agent of agents) expect(agent.log).not.toContain("EventMemberFailed");
      for (const relay of relays) expect(relay.packetsLost).toBeGreaterThan(10);
    });
  });
}
