/** A member that others cannot connect to, while its own streams keep it alive. */

import { expect, test } from "vitest";
import { isAvailable, listServices } from "../../src/services/instances.ts";
import { countOf, SerfCluster, type SimulatedNode, told } from "../support/fakes/serf-cluster.ts";

const tags = { "svc.web": "80" };
const elsewhere = { advertise: { address: "172.17.0.2", port: 7946 } };
const offeredAt = ({ serf }: SimulatedNode) =>
  listServices(serf.members())
    .filter(isAvailable)
    .map(({ node }) => node);
const warningsOf = ({ host }: SimulatedNode) =>
  host.logger.lines.flatMap(({ level, message }) => (level === "WARN" ? [message] : [])).join("\n");

/** Only the last node, "web", has a service. */
function start(others: number, options = {}, seed = 1) {
  const cluster = new SerfCluster(seed);
  const members = cluster.startJoined(others);
  const web = cluster.start("web", { tags, ...options });
  cluster.join(web, members[0]!);
  const nodes = [...members, web];
  const isOffered = (count: number) => () => nodes.every((node) => offeredAt(node).length === count);
  const expectNoChange = (forMs: number) => {
    cluster.network.run(forMs);
    expect(web.host.logger.lines.filter(({ message }) => message.includes("out of pools"))).toEqual([]);
    expect(told(members[0]!)).not.toContain("member-update web");
  };
  const hosts = members.map(({ host }) => host);
  return { cluster, network: cluster.network, members, hosts, web, nodes, isOffered, expectNoChange };
}

test.each([1, 2, 12])(
  "a member with a wrong address is withdrawn from the pools of %i others, and logs name -advertise",
  (others) => {
    const { cluster, network, nodes, members, web, isOffered } = start(others, { memberlist: elsewhere });
    cluster.expectSoon(() => web.serf.reach.isUnreachable && isOffered(0)(), "web is withdrawn", 30_000);
    expect(network.runUntil(() => nodes.some((node) => offeredAt(node).length > 0), 180_000)).toBe(false);
    expect(members[0]!.serf.member("web")).toMatchObject({ status: "alive", tags: { check: "down" } });
    expect(warningsOf(web)).toContain("No member can connect to this node at 172.17.0.2:7946");
    for (const node of nodes) {
      expect(warningsOf(node)).toContain("-advertise");
      expect(warningsOf(node)).not.toContain("Open UDP");
    }
  },
);

test.each(["UDP and TCP", "only TCP"])(
  "a member behind a firewall offers its service again when %s can pass",
  (what) => {
    const { cluster, network, hosts, web, isOffered } = start(3);
    network.run(20_000);
    network.reject(hosts, [web.host]);
    cluster.expectSoon(() => web.serf.reach.isUnreachable && isOffered(0)(), "web is withdrawn", 30_000);
    network.run(60_000);
    network.heal();
    if (what === "only TCP") network.setLink(undefined, [web.host], { loss: 1 });
    cluster.expectSoon(isOffered(1), "web is back", 15_000);
    expect(web.serf.localMember.tags).toEqual(tags);
  },
);

test.each([1, 2, 3])(
  "without UDP, a member that only one of four nodes can reach keeps offering its service (seed %i)",
  (seed) => {
    const { network, hosts, web, expectNoChange } = start(4, {}, seed);
    network.setLink(undefined, undefined, { loss: 1 });
    network.reject(hosts.slice(1), [web.host]);
    expectNoChange(300_000);
  },
);

test.each([1, 2, 3])(
  "without UDP, a member that one of two nodes cannot reach keeps offering its service (seed %i)",
  (seed) => {
    const { network, hosts, web, expectNoChange } = start(2, {}, seed);
    network.setLink(undefined, undefined, { loss: 1 });
    network.reject([hosts[0]!], [web.host]);
    expectNoChange(300_000);
  },
);

test.each([1_000, 3_000, 6_000])(
  "without UDP, a connection latency of %i ms does not withdraw a member's service",
  (latency) => {
    const { network, expectNoChange } = start(3);
    network.setLink(undefined, undefined, { loss: 1, latency });
    expectNoChange(300_000);
  },
);

test.each([300, 3_000, 12_000].flatMap((connectionMs) => [0, 1].map((loss) => [connectionMs, loss])))(
  "a CPU cost of %i ms per connection does not withdraw a member's service (UDP loss: %i)",
  (connectionMs, loss) => {
    const { network, nodes, expectNoChange } = start(4);
    network.setLink(undefined, undefined, { loss });
    for (const { host } of nodes) host.process.processor.slow({ connectionMs, packetMs: connectionMs / 10 });
    expectNoChange(180_000);
    for (const { host } of nodes) host.process.processor.restore();
    expectNoChange(60_000);
  },
);

test("a member keeps offering a service whose port is reachable, even if its gossip port is not", () => {
  const { network, web, expectNoChange } = start(2, { memberlist: elsewhere });
  const handler = { opened() {}, received() {}, ended() {}, closed() {} };
  network
    .createHost({ address: "172.17.0.2", port: 80 })
    .transport.listen({ receivePacket() {}, packetFailed() {}, acceptStream: () => handler });
  expectNoChange(120_000);
  expect(countOf(web, "alive")).toBe(3);
});

test("a firewalled member with a correct address and no services stays in tag-based pools", () => {
  const { network, hosts, web, expectNoChange } = start(2, { tags: { role: "web" } });
  network.reject(hosts, [web.host]);
  expectNoChange(120_000);
});

test("a member with a wrong address and no services is withdrawn from tag-based pools", () => {
  const { cluster, members } = start(2, { tags: { role: "web" }, memberlist: elsewhere });
  cluster.expectSoon(() => members[0]!.serf.member("web")?.tags["check"] === "down", "web is withdrawn", 30_000);
});

test("a withdrawn member offers its service again when no other member is left", () => {
  const { cluster, members, web } = start(2, { memberlist: elsewhere });
  cluster.expectSoon(() => web.serf.reach.isUnreachable, "web is withdrawn");
  for (const { serf } of members) serf.shutdown();
  cluster.expectSoon(() => offeredAt(web).length === 1, "web is back");
});

test("a node refuses a dial-back request from a node that is not a member", () => {
  const { cluster, members } = start(1);
  const stranger = cluster.start("stranger");
  const failure = cluster.settle((closed) =>
    stranger.serf.memberlist.channels.open(members[0]!.serf.localMember, "dial-back", { received() {}, closed }),
  );
  expect(failure).toEqual({ kind: "refused", detail: "no member has this name and address" });
});

test("a partition does not make a member withdraw its service", () => {
  const { network, hosts, web, expectNoChange } = start(3);
  network.partition(hosts, [web.host]);
  expectNoChange(120_000);
  network.heal();
  expectNoChange(120_000);
});

test("a withdrawn member stays withdrawn when its tags change, and has only its own tags on recovery", () => {
  const { cluster, network, hosts, web, isOffered } = start(2);
  network.reject(hosts, [web.host]);
  cluster.expectSoon(() => web.serf.reach.isUnreachable, "web is withdrawn");
  // The second set leaves no room for the marks.
  for (const added of [{ version: "2" }, { filler: "x".repeat(470) }]) {
    web.serf.setTags({ ...web.serf.localMember.tags, ...added }, () => undefined);
    network.run(10_000);
    expect(isOffered(0)()).toBe(true);
  }
  network.heal();
  cluster.expectSoon(isOffered(1), "web is back");
  expect(Object.keys(web.serf.localMember.tags).sort()).toEqual(["filler", "svc.web", "version"]);
});

test("a node counts as unanswered only while no ack arrives at its advertised address", () => {
  const { network, web, nodes } = start(2, { memberlist: elsewhere });
  network.run(7_000);
  expect(nodes.map(({ serf }) => serf.reach.isUnanswered)).toEqual([false, false, true]);
  web.serf.move(web.host.transport.bound);
  expect(network.runUntil(() => web.serf.reach.isUnanswered || web.serf.reach.isUnreachable, 60_000)).toBe(false);
});

test("a healthy cluster requests no dial-back until UDP is blocked", () => {
  const cluster = new SerfCluster(1);
  const nodes = cluster.startJoined(8);
  const services = new Set<string>();
  for (const { channels } of nodes.map(({ serf }) => serf.memberlist)) {
    const open = channels.open.bind(channels);
    channels.open = (peer, service, handler) => services.add(service) && open(peer, service, handler);
  }
  cluster.network.run(120_000);
  expect(services).toEqual(new Set());
  cluster.network.setLink(undefined, undefined, { loss: 1 });
  cluster.network.run(60_000);
  expect(services).toContain("dial-back");
});

test.each([3, 6])("%i members with wrong addresses are all withdrawn from the pools of a healthy member", (count) => {
  const cluster = new SerfCluster(1);
  const [seed] = cluster.startJoined(2) as [SimulatedNode];
  const containers = Array.from({ length: count }, (_, index) => {
    const advertise = { address: `172.17.0.${2 + index}`, port: 7946 };
    const container = cluster.start(`web-${index}`, { tags, memberlist: { advertise } });
    cluster.join(container, seed);
    return container;
  });
  const isWithdrawn = () => containers.every(({ serf }) => serf.reach.isUnreachable) && offeredAt(seed).length === 0;
  cluster.expectSoon(isWithdrawn, "they are withdrawn", 150_000);
});
