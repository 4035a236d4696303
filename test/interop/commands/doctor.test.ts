/** `serf doctor` and the TCP fallback behind real firewalls, and with HashiCorp Serf. */

import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import { type Agent, type AgentOptions, waitForView } from "../../support/agents/agent.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { expectFinding, runDoctor } from "../../support/agents/doctor.ts";
import { type HostNetwork, type NetworkHost, whyNoNetworks } from "../../support/network/netns.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

const [key, otherKey] = [1, 2].map((byte) => Buffer.alloc(16, byte).toString("base64")) as [string, string];
const soon = { timeout: 30_000, interval: 300 };
/** No member is marked as failed while a test examines it. */
const env = { SERF_SUSPICION_MULT: "100" };

describe.skipIf((await whyNoNetworks()) !== undefined)("serf doctor behind firewalls", () => {
  const sandbox = useSandbox();
  const agents: Agent[] = [];
  let network: HostNetwork;
  let folder: string;
  const rpc = (name: string) => `unix://${folder}/${name}`;
  const nft = ({ exec: [program, ...args] }: NetworkHost, rules: string) =>
    promisify(execFile)(program!, [...args, requirePeer("nft")!, rules]);
  const dropAtC = (hook: "input" | "output", match: string) =>
    nft(
      network.hosts[2]!,
      `add table ip t; add chain ip t c { type filter hook ${hook} priority 0; }; add rule ip t c ${match} drop`,
    );
  const start = async (name: string, args = [`-rpc-addr=${rpc(name)}`]) => {
    const host = await network.addHost();
    agents.push(await sandbox.startAgent({ kind: "ours", name, host, key, env, args, join: agents.slice(0, 1) }));
  };
  const untilHealthy = () => vi.waitFor(async () => expect((await runDoctor(rpc("a"))).findings).toEqual([]), soon);

  beforeAll(async () => {
    folder = await sandbox.folder();
    network = await sandbox.network();
    for (const name of ["a", "b", "c"]) await start(name);
    await untilHealthy();
  }, 120_000);
  afterEach(() => nft(network.hosts[2]!, "flush ruleset"));

  test("serf doctor detects blocked incoming UDP from both sides, while queries still work over TCP", async () => {
    await dropAtC("input", "ip protocol udp");
    await Promise.all([
      expectFinding(rpc("a"), "udp-blocked", ["c"], "From a to c (10.77.0.3:7946): UDP packets do not arrive"),
      expectFinding(rpc("c"), "udp-blocked", ["c"], "From a, b to c (10.77.0.3:7946): UDP packets do not arrive"),
    ]);
    await vi.waitFor(() => expect(agents[2]!.log).toContain("UDP port 7946 on 10.77.0.3"), soon);
    await vi.waitFor(
      async () => expect((await commandHere(["reachability", `-rpc-addr=${rpc("c")}`])).code).toBe(0),
      soon,
    );
  });

  test("serf doctor detects blocked outgoing UDP, and reports its direction", async () => {
    await dropAtC("output", "ip protocol udp");
    await expectFinding(rpc("a"), "udp-blocked", ["c"], "From c (10.77.0.3:7946) to a: UDP packets do not arrive");
  });

  test("serf doctor reports no finding once the firewall is open again", untilHealthy);

  test("serf doctor detects blocked TCP, and lists the member as not examined", async () => {
    await dropAtC("input", "tcp dport 7946");
    const { ids } = await expectFinding(rpc("a"), "tcp-blocked", ["c"], "From a, b to c (10.77.0.3:7946)");
    expect(ids).toContain("members-unexamined");
  });

  test("serf doctor detects a network that drops large packets, and reports a size that gets through", async () => {
    await dropAtC("input", "ip protocol udp ip length > 1400");
    await expectFinding(rpc("a"), "large-packets-dropped", ["c"], "1400 bytes are lost, those of 1200 bytes arrive");
  });

  test("serf doctor attributes packet loss to the right member, and does not report it as blocked UDP", async () => {
    await dropAtC("input", "ip protocol { udp, tcp } numgen random mod 100 < 30");
    for (const name of ["a", "c"]) {
      const { ids } = await expectFinding(rpc(name), "packet-loss", ["c"], "Between c (10.77.0.3:7946) and a, b");
      expect(ids).not.toContain("udp-blocked");
    }
  });

  test("serf doctor reports an agent that gets no CPU time as overloaded, not as blocked", async () => {
    agents[2]!.process.signal("SIGSTOP");
    try {
      const { ids } = await expectFinding(rpc("a"), "overloaded", ["c"], "the agent does not answer");
      expect(ids).not.toContain("udp-blocked");
    } finally {
      agents[2]!.process.signal("SIGCONT");
    }
  });

  test("serf doctor detects a failing plugin and a failing check on another member", async () => {
    const install = (...args: string[]) => commandHere(["plugin", `-rpc-addr=${rpc("b")}`, "install", ...args]);
    await install("hosts", `file=${folder}/missing/hosts`);
    await install("check", 'checks={"command": "false", "interval": "1s"}');
    await expectFinding(rpc("a"), "plugin-failed", ["b"], "hosts");
    await expectFinding(rpc("a"), "check-failed", ["b"], "false is down: ");
  });

  test("serf doctor reports RPC that listens on all addresses without rpc_auth", async () => {
    if (agents.length < 4) await start("d", ["-rpc-addr=0.0.0.0:7373"]);
    await expectFinding(rpc("a"), "rpc-open", ["d"], "0.0.0.0:7373, without rpc_auth");
  });

  test("serf doctor detects a wrong advertised address from both sides, and does not blame blocked UDP", async () => {
    if (agents.length < 5) await start("e", [`-rpc-addr=${rpc("e")}`, "-advertise=10.77.0.99"]);
    const results = await Promise.all(
      ["a", "e"].map((name) => expectFinding(rpc(name), "address-unreachable", ["e"], "to e (10.77.0.99:7946)")),
    );
    expect(results.flatMap(({ ids }) => ids)).not.toContain("udp-blocked");
  });
});

describe.skipIf((await whyNoNetworks()) !== undefined)("serf doctor in faulty networks", () => {
  const sandbox = useSandbox();
  const ip = ({ namespace }: NetworkHost, line: string) =>
    promisify(execFile)(requirePeer("ip")!, ["-n", namespace, ...line.split(" ")]);

  async function createCluster(env: Record<string, string> = {}) {
    const [folder, network] = [await sandbox.folder(), await sandbox.network()];
    const rpc = (name: string) => `unix://${folder}/${name}`;
    const agents: Agent[] = [];
    const start = async (name: string, host: NetworkHost, more: Partial<AgentOptions> = {}) => {
      const args = [`-rpc-addr=${rpc(name)}`, ...(more.args ?? [])];
      agents.push(
        await sandbox.startAgent({ kind: "ours", name, host, key, env, join: agents.slice(0, 1), ...more, args }),
      );
    };
    return { network, rpc, start, stop: () => Promise.all(agents.map((agent) => agent.kill())) };
  }

  test("serf doctor reports a cut-off agent as isolated, and gives the possible causes of a partition", async () => {
    const { network, rpc, start, stop } = await createCluster();
    const [a, b, c] = (await network.addHosts(3)) as [NetworkHost, NetworkHost, NetworkHost];
    await start("a", a);
    await start("b", b);
    await start("c", c);
    await vi.waitFor(async () => expect((await runDoctor(rpc("c"))).findings).toEqual([]), soon);
    await network.cut([a, b], [c]);
    const [cutOff] = await Promise.all([
      expectFinding(
        rpc("c"),
        "agent-isolated",
        ["c"],
        "a, b: either its own network is cut, or all their hosts are down",
      ),
      expectFinding(rpc("a"), "member-failed", ["c"], "c: either the host is down, or the network between it and a"),
    ]);
    expect(cutOff.ids).toEqual(["agent-isolated"]);
    await network.unplug(c);
    const { ids } = await expectFinding(rpc("c"), "agent-isolated", ["c"], "no connected interface has its address");
    expect(ids).toEqual(["agent-isolated"]);
    await stop();
  });

  test("serf doctor detects two machines with the same address from every member, and suggests no label", async () => {
    const { network, rpc, start, stop } = await createCluster(env);
    const [a, b, c] = (await network.addHosts(3)) as [NetworkHost, NetworkHost, NetworkHost];
    await start("a", a);
    await ip(b, "address add 10.77.0.15/24 dev eth0");
    await ip(c, "address add 10.77.0.15/24 dev eth0");
    const shared = { listen: ["-advertise=10.77.0.15"] };
    await start("b", b, shared);
    await start("c", c, shared);
    const results = await Promise.all(
      ["a", "b", "c"].map((name) =>
        expectFinding(rpc(name), "address-shared", ["b", "c"], "b, c advertise 10.77.0.15"),
      ),
    );
    expect(JSON.stringify(results)).not.toMatch(/label|udp-blocked|overloaded/);
    await stop();
  });

  test("serf doctor detects an advertised address in the wrong network, and only notes a floating one", async () => {
    const { network, rpc, start, stop } = await createCluster(env);
    const [a, b, c] = (await network.addHosts(3)) as [NetworkHost, NetworkHost, NetworkHost];
    await start("a", a);
    await ip(b, "address add 10.77.0.100/32 dev eth0");
    await start("b", b, { listen: ["-advertise=10.77.0.100"] });
    expect(await expectFinding(rpc("a"), "address-doubtful", ["b"], "10.77.0.2 is stable")).toMatchObject({ code: 0 });
    await ip(c, "link add eth1 up type veth peer name other");
    await ip(c, "link set other up");
    await ip(c, "address add 192.168.5.3/24 dev eth1");
    await start("c", c, { listen: ["-advertise=192.168.5.3"] });
    const evidence = "c advertises 192.168.5.3, but its route to the members starts at 10.77.0.3";
    expect((await expectFinding(rpc("c"), "address-wrong", ["c"], evidence)).ids).not.toContain("udp-blocked");
    await stop();
  });

  test("serf doctor reports no finding for delayed, reordered and duplicated packets", async () => {
    const { network, rpc, start, stop } = await createCluster(env);
    for (const name of ["a", "b"]) await start(name, await network.addHost(), { profile: "lan" });
    await network.disturb([{ delayMs: 130, jitterMs: 40, duplicatePercent: 10 }]);
    expect((await runDoctor(rpc("a"))).findings).toEqual([]);
    await stop();
  });
});

describe.skipIf(requirePeer("serf") === undefined)("serf doctor with HashiCorp Serf", () => {
  const sandbox = useSandbox();

  test("serf doctor reports what it can detect on HashiCorp Serf, and lists the rest as not examined", async () => {
    const go = await sandbox.startAgent({ kind: "debian", name: "go", key, profile: "lan" });
    const ts = await sandbox.startAgent({ kind: "ours", name: "ts", key, profile: "lan", join: [go] });
    await waitForView([go, ts], { go: "alive", ts: "alive" });
    const incomplete = { code: 0, verdict: "incomplete" };
    expect(await runDoctor(go.rpcAddress)).toMatchObject({ ...incomplete, ids: ["agent-unsupported"] });
    expect(await runDoctor(ts.rpcAddress)).toMatchObject({
      ...incomplete,
      ids: ["members-unexamined", "mixed-versions"],
    });
    expect(go.log).not.toContain("[ERR] memberlist");

    const keyring = join(await sandbox.folder(), "keyring");
    await writeFile(keyring, JSON.stringify([key, otherKey]));
    const args = [`-keyring-file=${keyring}`];
    const third = await sandbox.startAgent({ kind: "debian", name: "third", profile: "lan", args, join: [go] });
    for (const { rpcAddress } of [go, ts])
      await expectFinding(rpcAddress, "keyrings-differ", [], "only 1 of 3 members");
    third.process.signal("SIGSTOP");
    await expectFinding(go.rpcAddress, "no-answer", ["third"], "acknowledged none");
  });
});
