/** An IPv4 address has 4 or 16 bytes. HashiCorp Serf ignores the updates of a member in the other form. */

import { expect, test } from "vitest";
import type { PacketMessage } from "../../src/wire/messages.ts";
import { Cluster } from "./cluster.ts";
import { aliveMessage, aliveRecord, Puppet } from "./puppet.ts";

const [own, other] = ["10.0.0.1", "10.0.0.9"];
const early: [string, PacketMessage[]][] = [
  ["nothing", []],
  ["a suspicion", [{ kind: "suspect", incarnation: 1, node: "n1", from: "peer" }]],
  ["news of a member", [aliveMessage("peer", other)]],
];

for (const dissemination of ["eager", "timer"] as const)
  test.each(early)(
    `a successor's newest announcement has the long address if it hears %s before it joins (${dissemination})`,
    (_, gossip) => {
      const cluster = new Cluster({ memberlist: { dissemination } });
      const { memberlist } = cluster.add();
      const peer = new Puppet(cluster.network, other);
      peer.answersPings = true;
      peer.send(own, ...gossip, {
        kind: "ping",
        sequence: 1,
        node: "n1",
        sourceAddress: "",
        sourcePort: 0,
        sourceNode: "",
      });
      cluster.run(20);
      const before = memberlist.localMember.incarnation;

      const former = aliveRecord("n1", own, { isAddressLong: true, state: "suspect" });
      peer.exchange(own, { nodes: [aliveRecord("peer", other), former] });
      cluster.run(2_000);
      const newer = peer.heardOf("alive").filter(({ node, incarnation }) => node === "n1" && incarnation > before);
      expect(newer.length).toBeGreaterThan(0);
      expect(newer.filter(({ isAddressLong }) => !isAddressLong)).toEqual([]);
      expect(memberlist.localMember.isAddressLong).toBe(true);
    },
  );

test("a node with the long address takes the short one of its predecessor, and keeps it in later updates", () => {
  const advertise = { address: own, port: 7946, isAddressLong: true };
  const cluster = new Cluster({ memberlist: { advertise } });
  const { memberlist } = cluster.add();
  expect(memberlist.localMember.isAddressLong).toBe(true);
  const peer = new Puppet(cluster.network, other);
  peer.exchange(own, { nodes: [aliveRecord("peer", other), aliveRecord("n1", own, { state: "dead" })] });
  cluster.run(20);
  memberlist.updateMeta(1_000, () => {});
  cluster.run(500);
  const newest = peer.heardOf("alive").findLast(({ node }) => node === "n1");
  expect([newest?.incarnation, newest?.isAddressLong]).toEqual([3, undefined]);
});

test.each(["alive", "suspect", "dead"] as const)(
  "a member takes the form of a peer that still lists it as %s",
  (state) => {
    const cluster = new Cluster();
    const { memberlist } = cluster.add();
    const peer = new Puppet(cluster.network, other);
    peer.exchange(own, { nodes: [aliveRecord("peer", other)] });
    cluster.run(20);
    memberlist.updateMeta(1_000, () => {});
    peer.exchange(own, { nodes: [aliveRecord("peer", other), aliveRecord("n1", own, { isAddressLong: true, state })] });
    cluster.run(500);
    const newest = peer.heardOf("alive").findLast(({ node }) => node === "n1");
    expect([newest?.incarnation, newest?.isAddressLong]).toEqual([3, true]);
  },
);

test("a member that has joined with the short address keeps it if its peer is up to date", () => {
  const cluster = new Cluster();
  const { memberlist } = cluster.add();
  const peer = new Puppet(cluster.network, other);
  for (const nodes of [[], [aliveRecord("n1", own, { isAddressLong: true })]]) {
    peer.exchange(own, { nodes: [aliveRecord("peer", other), ...nodes] });
    cluster.run(20);
  }
  expect(memberlist.member("peer")).toBeDefined();
  expect(memberlist.localMember.isAddressLong).toBeUndefined();
});

test("the successor of a member that has left keeps the short address, which its peer has adopted", () => {
  const cluster = new Cluster();
  cluster.add();
  const peer = new Puppet(cluster.network, other);
  const former = aliveRecord("n1", own, { isAddressLong: true, state: "left" });
  peer.exchange(own, { nodes: [aliveRecord("peer", other), former] });
  cluster.run(1_000);
  const newest = peer.heardOf("alive").findLast(({ node }) => node === "n1");
  expect([newest?.incarnation, newest?.isAddressLong]).toEqual([2, undefined]);
});
