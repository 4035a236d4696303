/** Which address an agent listens at and tells others, on hosts that have only some kinds of address. Joined by Debian's agent where it can. */

import { execFileSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import { type HostNetwork, type NetworkHost, whyNoNetworks } from "../../support/network/netns.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const skip = requirePeer("serf") === undefined || (await whyNoNetworks()) !== undefined;
const place = { bindPort: 7946, rpcPort: 7373 };

/** Runs a program of the system on a host. */
function onHost({ exec: [program = "", ...args] }: NetworkHost, name: "ip" | "nft", ...words: readonly string[]): void {
  execFileSync(program, [...args, requirePeer(name) ?? name, ...words]);
}

async function addressOf(agent: Agent, name: string): Promise<string | undefined> {
  return (await agent.members()).find((member) => member.name === name)?.addr;
}

describe.skipIf(skip)("an agent without a configured address", () => {
  const sandbox = useSandbox();

  test("an agent advertises a public address if it has no private one, whereas HashiCorp Serf exits", async () => {
    const network = await sandbox.network();
    const [host, other] = (await network.addHosts(2)) as [NetworkHost, NetworkHost];
    for (const [at, address] of [
      [host, "11.22.33.5"],
      [other, "11.22.33.6"],
    ] as const) {
      onHost(at, "ip", "address", "flush", "dev", "eth0", "scope", "global");
      onHost(at, "ip", "address", "add", `${address}/24`, "dev", "eth0");
    }
    const reference = await sandbox.launchAgent({ kind: "debian", name: "debian", host, listen: [], place });
    expect(await reference.process.exited).toBe(1);
    expect(reference.log).toMatch(/no private IP address found/i);
    const ours = await sandbox.startAgent({ kind: "ours", name: "ours", host, listen: [], place });
    const args = ["-join=11.22.33.5"];
    const listen = ["-bind=11.22.33.6"];
    const debian = await sandbox.startAgent({ kind: "debian", name: "debian", host: other, listen, place, args });
    await waitForView([ours, debian], { ours: "alive", debian: "alive" });
    expect(await addressOf(debian, "ours")).toBe("11.22.33.5:7946");
    expect(ours.log).toContain("Binding to public address without encryption!");
  });

  test("an agent starts on loopback with a warning if the host's network is down", async () => {
    const network = await sandbox.network();
    const host = await network.addHost();
    onHost(host, "ip", "link", "set", "eth0", "down");
    const agent = await sandbox.startAgent({ kind: "ours", name: "ours", host, listen: [], place });
    expect(await addressOf(agent, "ours")).toBe("127.0.0.1:7946");
    expect(agent.log).toContain(
      "[WARN] serf: This machine has no address that others can reach. Waiting for one, and using 127.0.0.1",
    );
  });

  test("an agent on an IPv6-only host picks its IPv6 address, and HashiCorp Serf joins it there", async () => {
    const network = await sandbox.network();
    const [here, there] = [await network.addHost({ families: "ipv6" }), await network.addHost({ families: "ipv6" })];
    const ours = await sandbox.startAgent({ kind: "ours", name: "ours", host: here, listen: [], place });
    const debian = await sandbox.startAgent({
      kind: "debian",
      name: "debian",
      host: there,
      listen: [`-bind=[${there.address6}]`],
      place,
      args: [`-join=[${here.address6}]:7946`],
    });
    await waitForView([ours, debian], { ours: "alive", debian: "alive" });
    expect(await addressOf(debian, "ours")).toBe(`[${here.address6}]:7946`);
  });
});

describe.skipIf(skip)("the -iface flag", () => {
  const sandbox = useSandbox();

  test("with -iface, serf-ts and HashiCorp Serf both use the interface's address and form a cluster", async () => {
    const network = await sandbox.network();
    const [here, there] = (await network.addHosts(2)) as [NetworkHost, NetworkHost];
    const listen = ["-iface=eth0"];
    const ours = await sandbox.startAgent({ kind: "ours", name: "ours", host: here, listen, place });
    const debian = await sandbox.startAgent({
      kind: "debian",
      name: "debian",
      host: there,
      listen,
      place,
      join: [ours],
    });
    await waitForView([ours, debian], { ours: "alive", debian: "alive" });
    expect(await addressOf(debian, "ours")).toBe(`${here.address}:7946`);
    expect(await addressOf(debian, "debian")).toBe(`${there.address}:7946`);
    for (const { log } of [ours, debian]) expect(log).toMatch(/^==> Using interface 'eth0' address '10\.77\.0\.\d'$/m);
  });
});

describe.skipIf(skip)("an agent behind NAT", () => {
  const sandbox = useSandbox();

  test("an agent behind NAT is reached at the external address and port that it advertises", async () => {
    const network = await sandbox.network();
    const [inside, outside] = (await network.addHosts(2)) as [NetworkHost, NetworkHost];
    // The outer address is the host's too, but nothing listens there: packets for it are redirected to the inner one.
    onHost(inside, "ip", "address", "add", "10.77.0.200/24", "dev", "eth0");
    onHost(inside, "nft", "add", "table", "ip", "nat");
    onHost(inside, "nft", "add chain ip nat prerouting { type nat hook prerouting priority -100; }");
    for (const protocol of ["tcp", "udp"])
      onHost(
        inside,
        "nft",
        `add rule ip nat prerouting ip daddr 10.77.0.200 ${protocol} dport 9000 dnat to ${inside.address}:7946`,
      );
    const ours = await sandbox.startAgent({
      kind: "ours",
      name: "ours",
      host: inside,
      place,
      args: ["-advertise=10.77.0.200:9000"],
    });
    const args = ["-join=10.77.0.200:9000"];
    const debian = await sandbox.startAgent({ kind: "debian", name: "debian", host: outside, place, args });
    await waitForView([ours, debian], { ours: "alive", debian: "alive" });
    expect(await addressOf(debian, "ours")).toBe("10.77.0.200:9000");
    expect(ours.log).toContain("Advertise addr: '10.77.0.200:9000'");
    // Events go by packets, to where the member is said to be.
    expect(await debian.command(["event", "-coalesce=false", "deploy"])).toMatchObject({ code: 0 });
    await waitFor(() => ours.log.includes("Received event: user-event: deploy"), {
      what: "the event to come in",
      witnesses: [ours, debian],
    });
    expect(debian.log).not.toContain("ours has failed");
  });
});

describe.skipIf(skip).concurrent("the addresses of a machine change", () => {
  const sandbox = useSandbox();

  async function startSeed() {
    const network = await sandbox.network();
    const seedHost = await network.addHost();
    const seed = await sandbox.startAgent({ kind: "debian", name: "seed", host: seedHost, place });
    const expectAt = (address: string, agent: Agent) =>
      waitFor(
        async () => {
          const member = (await seed.members()).find(({ name }) => name === agent.name);
          expect(member).toMatchObject({ addr: `${address}:7946`, status: "alive" });
          expect((await seed.command(["query", "-timeout=1s", "ping"])).stdout).toContain(`Ack from '${agent.name}'`);
        },
        { what: `the agent to answer at ${address}`, deadlineMs: 90_000, witnesses: [seed, agent] },
      );
    return { network, seed, seedHost, expectAt };
  }

  test("an agent that starts before its network is up joins with the address that it gets later", async () => {
    const { network, seed, expectAt } = await startSeed();
    const host = await network.addHost();
    onHost(host, "ip", "address", "flush", "dev", "eth0");
    const args = [`-retry-join=${seed.address}`];
    const agent = await sandbox.startAgent({ kind: "ours", name: "early", host, listen: [], place, args });
    onHost(host, "ip", "address", "add", "10.77.0.77/24", "dev", "eth0");
    await expectAt("10.77.0.77", agent);
    expect(seed.log).not.toContain("early 127.0.0.1");
  });

  test.each([[[]], [["-iface=eth0"]]])("an agent with the flags %j announces its new address", async (listen) => {
    const { network, seed, expectAt } = await startSeed();
    const host = await network.addHost();
    const agent = await sandbox.startAgent({ kind: "ours", name: "moving", host, listen, place, join: [seed] });
    onHost(host, "ip", "address", "del", `${host.address}/24`, "dev", "eth0");
    onHost(host, "ip", "address", "add", "10.77.0.77/24", "dev", "eth0");
    await expectAt("10.77.0.77", agent);
    expect(await agent.leave()).toBe(0);
  });

  /** The first address of this host is in a network that the seed has no route to. */
  async function addHostWithTwoNetworks(network: HostNetwork) {
    const host = await network.addHost();
    onHost(host, "ip", "address", "flush", "dev", "eth0");
    for (const address of ["10.99.0.5", host.address])
      onHost(host, "ip", "address", "add", `${address}/24`, "dev", "eth0");
    return host;
  }

  test("an unreachable agent switches to the address that routes to its seed, also after a crash", async () => {
    const { network, seed, expectAt } = await startSeed();
    const host = await addHostWithTwoNetworks(network);
    const start = () => sandbox.startAgent({ kind: "ours", name: "twice", host, listen: [], place, join: [seed] });
    const first = await start();
    await expectAt(host.address, first);
    expect(first.log).toContain("which leads to the members");
    await first.kill();
    const second = await start();
    await waitFor(() => second.log.includes(`to ${host.address}:7946`), {
      what: "the move",
      witnesses: [seed, second],
    });
    await expectAt(host.address, second);
  });

  test("an agent keeps an address that its seed can reach, even if another address routes to the seed", async () => {
    const { network, seed, seedHost, expectAt } = await startSeed();
    const host = await addHostWithTwoNetworks(network);
    onHost(seedHost, "ip", "route", "add", "10.99.0.0/24", "via", host.address);
    const agent = await sandbox.startAgent({ kind: "ours", name: "routed", host, listen: [], place, join: [seed] });
    // An agent that is not reached moves within 8 seconds.
    await sleep(10_000);
    await expectAt("10.99.0.5", agent);
    expect(agent.log).not.toContain("has changed");
  });

  test("an agent prefers a stable IPv6 address to a deprecated one", async () => {
    const host = await (await sandbox.network()).addHost({ families: "ipv6" });
    onHost(host, "ip", "address", "add", "fd77::abcd/64", "dev", "eth0", "nodad", "preferred_lft", "0");
    const agent = await sandbox.startAgent({ kind: "ours", name: "six", host, listen: [], place });
    expect(await addressOf(agent, "six")).toBe(`[${host.address6}]:7946`);
  });

  test("an unreachable agent's service is listed as down until members can connect to the agent", async () => {
    const network = await sandbox.network();
    const [here, there] = (await network.addHosts(2)) as [NetworkHost, NetworkHost];

    const seed = await sandbox.startAgent({ kind: "ours", name: "seed", host: here, place });
    const args = ["-advertise=10.77.0.200", "-service=web:80"];
    const web = await sandbox.startAgent({
      kind: "ours",
      name: "web",
      host: there,
      listen: [],
      place,
      args,
      join: [seed],
    });
    const witnesses = [seed, web];
    const expectListed = (health: string) =>
      waitFor(
        async () => expect((await seed.command(["services"], "ours")).stdout).toContain(`10.77.0.200:80  ${health}`),
        {
          what: `the service to be ${health}`,
          deadlineMs: 45_000,
          witnesses,
        },
      );
    await expectListed("down");
    expect(web.log).toMatch(/No member can connect to this node at 10.77.0.200:7946.*-advertise/);
    onHost(there, "ip", "address", "add", "10.77.0.200/24", "dev", "eth0");
    await expectListed("unchecked");
  });

  test("an agent on loopback does not join another machine", async () => {
    const { network, seed } = await startSeed();
    const [host, listen] = [await network.addHost(), ["-bind=127.0.0.1"]];
    const agent = await sandbox.launchAgent({ kind: "ours", name: "local", host, listen, place, join: [seed] });
    expect(await agent.process.exited).toBe(1);
    expect(agent.log).toContain("this node advertises 127.0.0.1, which other machines cannot reach");
    expect(await seed.members()).toHaveLength(1);
  });
});
