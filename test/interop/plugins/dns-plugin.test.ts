/** The plugin dns asked by dig: first one on the bench, with members of every kind, then one of a real agent in a real cluster. */

import { execFile, spawn } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { plugin } from "../../../src/plugins/built-in/dns/index.ts";
import { type BenchMember, createPluginBench, type PluginBench } from "../../../src/plugins/index.ts";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import { askAgent, fastest } from "../../support/agents/ask-agent.ts";
import { loopback } from "../../support/network/loopback.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { whyNoMounts, withMounts } from "../../support/system/mounts.ts";
import { waitFor } from "../../support/wait-for.ts";

const dig = requirePeer("dig");
const haproxy = requirePeer("haproxy");

/** What dig prints of an answer; it does not come back without one. */
async function run(port: number, ...words: readonly string[]): Promise<string> {
  const args = [`@${loopback}`, "-p", String(port), "+tries=1", "+timeout=15", ...words];
  const { stdout } = await promisify(execFile)(dig ?? "dig", args);
  return stdout;
}

async function short(port: number, ...words: readonly string[]): Promise<readonly string[]> {
  return (await run(port, "+short", ...words))
    .split("\n")
    .filter((line) => line !== "")
    .sort();
}

/** "NOERROR qr aa rd" */
function statusOf(printed: string): string {
  return `${/status: (\w+)/.exec(printed)?.[1]} ${/;; flags: ([^;]*);/.exec(printed)?.[1]}`;
}

describe.skipIf(dig === undefined)("the dns plugin queried with dig", () => {
  const sandbox = useSandbox();
  let bench: PluginBench;
  let port: number;
  beforeAll(async () => {
    const crowd = Array.from({ length: 300 }, (_, index): BenchMember => {
      return { name: `crowd-${index}`, address: `10.9.${index >> 8}.${index & 255}`, tags: { pool: "crowd" } };
    });
    const members: readonly BenchMember[] = [
      { name: "web1", address: "10.0.0.1", tags: { role: "web", port: "8080", version: "1.2", motto: 'say "hi"' } },
      { name: "web2", address: "10.0.0.2", tags: { role: "web", port: "8081", http_port: "80", weight: "7" } },
      { name: "db.eu", address: "fd00::3", tags: { role: "db", rack: "R 1" } },
      { name: "müller", address: "10.0.0.4", tags: { role: "größe", port: "80" } },
      { name: "gone", address: "10.0.0.9", tags: { role: "gone" }, status: "failed" },
      ...crowd,
    ];
    port = await sandbox.port();
    bench = createPluginBench(plugin, { self: "web1", members, fileOptions: { listen: [`${loopback}:${port}`] } });
    await bench.start();
  });
  afterAll(() => bench?.stop());

  test.each<[readonly string[], readonly string[]]>([
    [["web1.node.serf"], ["10.0.0.1"]],
    [
      ["web.role.serf", "A"],
      ["10.0.0.1", "10.0.0.2"],
    ],
    [
      ["WEB.Role.SERF", "A"],
      ["10.0.0.1", "10.0.0.2"],
    ],
    [["db.eu.node.serf", "AAAA"], ["fd00::3"]],
    [["1.2.version.tag.serf"], ["10.0.0.1"]],
    [["R 1.rack.tag.serf", "AAAA"], ["fd00::3"]],
    [["version.tag.serf"], ["10.0.0.1"]],
    [
      ["web.role.serf", "SRV"],
      ["0 1 8080 web1.node.serf.", "0 7 8081 web2.node.serf."],
    ],
    [["_http._tcp.web.role.serf", "SRV"], ["0 7 80 web2.node.serf."]],
    [
      ["web1.node.serf", "TXT"],
      ['"motto=say \\"hi\\""', '"port=8080"', '"role=web"', '"version=1.2"'],
    ],
    [["-x", "10.0.0.2"], ["web2.node.serf."]],
    [["-x", "fd00::3"], ["db.eu.node.serf."]],
    [["+noidnin", "müller.node.serf"], ["10.0.0.4"]],
    [["xn--mller-kva.node.serf"], ["10.0.0.4"]],
    [["+noidnout", "xn--gre-6ka8i.role.serf", "SRV"], ["0 1 80 xn--mller-kva.node.serf."]],
    [["+noidnout", "-x", "10.0.0.4"], ["xn--mller-kva.node.serf."]],
    [["serf", "NS"], ["web1.node.serf."]],
    [["web1.node.serf", "ANY"], ['"RFC8482" ""']],
    [["web1.node.serf", "AAAA"], []],
    [["gone.node.serf"], []],
  ])("dig %j gets %j from the dns plugin, over both UDP and TCP", async (words, records) => {
    expect(await short(port, ...words)).toEqual(records);
    expect(await short(port, "+tcp", ...words)).toEqual(records);
  });

  test.each([
    [["web1.node.serf"], "NOERROR qr aa rd"],
    [["web1.node.serf", "AAAA"], "NOERROR qr aa rd"],
    [["role.serf"], "NOERROR qr aa rd"],
    [["gone.node.serf"], "NXDOMAIN qr aa rd"],
    [["example.com"], "REFUSED qr rd"],
    [["version.bind", "CH", "TXT"], "REFUSED qr rd"],
    [["web1.node.serf", "+edns=1", "+noednsnegotiation"], "BADVERS qr rd"],
    [["web1.node.serf", "+opcode=status"], "NOTIMP qr rd"],
    [["web1.node.serf", "+header-only"], "FORMERR qr rd"],
  ])("dig %j gets the status %s from the dns plugin", async (words, status) => {
    expect(statusOf(await run(port, ...words))).toBe(status);
  });

  test("the dns plugin answers an unknown name with an SOA record for negative caching", async () => {
    const serial = /SOA\tweb1\.node\.serf\. hostmaster\.serf\. (\d+) 60 10 3600 5/.exec(
      await run(port, "no.serf"),
    )?.[1];
    expect(Number(serial)).toBeGreaterThan(1_700_000_000);
  });

  test("dig finds nothing malformed in the answers of the dns plugin", async () => {
    for (const words of [
      ["web.role.serf", "SRV"],
      ["crowd.pool.tag.serf"],
      ["serf", "SOA"],
      ["no.serf"],
      ["-x", "10.0.0.1"],
    ]) {
      const printed = await run(port, "+ignore", "+norecurse", ...words);
      expect(printed).not.toMatch(/warning|malformed|mismatch|extra bytes/i);
      expect(statusOf(printed)).toMatch(/^(NOERROR|NXDOMAIN) qr aa( tc)?$/);
    }
  });

  test.each([
    [["+noedns"], 512],
    [["+bufsize=800"], 800],
    [["+bufsize=4096"], 1232],
  ])("dig %j gets a truncated UDP answer of at most %i bytes, and the full answer over TCP", async (words, limit) => {
    const name = "crowd.pool.tag.serf";
    const cut = await run(port, "+ignore", ...words, name);
    expect(statusOf(cut)).toBe("NOERROR qr aa tc rd");
    const bytes = Number(/MSG SIZE {2}rcvd: (\d+)/.exec(cut)?.[1]);
    expect(bytes).toBeLessThanOrEqual(limit);
    expect(bytes).toBeGreaterThan(limit - 16);
    // It comes again by itself.
    expect(await short(port, ...words, name)).toHaveLength(300);
  });

  test("the dns plugin refuses a zone transfer", async () => {
    expect(await run(port, "serf", "AXFR")).toContain("Transfer failed");
  });

  test("the dns plugin answers several queries on one TCP connection", async () => {
    expect(await short(port, "+tcp", "+keepopen", "web1.node.serf", "web2.node.serf")).toEqual([
      "10.0.0.1",
      "10.0.0.2",
    ]);
  });
});

describe.skipIf(haproxy === undefined)("HAProxy configured as in the dns guide", () => {
  const sandbox = useSandbox();

  /** Starts the plugin with these members, and an HAProxy that asks it. */
  async function startWith(members: readonly BenchMember[]) {
    const [port, folder] = [await sandbox.port(), await sandbox.folder()];
    const bench = createPluginBench(plugin, { members, fileOptions: { listen: [`${loopback}:${port}`] } });
    await bench.start();
    const guide = await readFile(new URL("../../../src/plugins/built-in/dns/guide.md", import.meta.url), "utf8");
    const lines = /^```haproxy\n(.*?)^```$/ms.exec(guide)?.[1]?.replace("127.0.0.1:8600", `${loopback}:${port}`);
    const [file, socket] = [join(folder, "haproxy.cfg"), join(folder, "admin.sock")];
    const times = "defaults\n  mode http\n  timeout connect 1s\n  timeout client 1s\n  timeout server 1s\n";
    await writeFile(file, `global\n  stats socket ${socket}\n${times}${lines}`);
    const process = spawn(haproxy ?? "haproxy", ["-db", "-f", file], { stdio: "ignore" });
    onTestFinished(async () => {
      process.kill("SIGKILL");
      await bench.stop();
    });
    return { bench, servers: () => serversOf(socket) };
  }

  test("HAProxy configured as in the dns guide finds all 100 servers with long names, and drops failed ones", async () => {
    const names = Array.from({ length: 100 }, (_, index) => `ip-10-9-0-${index}.eu-central-1.compute.internal`);
    const tags = { "svc.web": "80:up" };
    const { bench, servers } = await startWith(
      names.map((name, index) => ({ name, address: `10.9.0.${index}`, tags })),
    );
    const addresses = async () => new Set((await servers()).map(({ address }) => address));
    await waitFor(async () => (await addresses()).size === 100, { what: "all servers to be used" });
    for (const name of names.slice(0, 60)) bench.setMember({ name, status: "failed" });
    await bench.advance(100);
    await waitFor(async () => (await servers()).length === 40, { what: "those left to be used alone" });
  });

  test("HAProxy uses each instance of a member, and treats all weights but 0 as 1", async () => {
    const services = [0, 1, 99, 256].map((weight) => ({ name: "web", id: `w${weight}`, port: 8000 + weight, weight }));
    const { servers } = await startWith([{ name: "web1", address: "10.9.0.1", services }]);
    const weights = async () => (await servers()).map(({ weight }) => weight).sort();
    await waitFor(async () => expect(await weights()).toEqual([0, 1, 1, 1]), { what: "all instances to be used" });
  });
});

/** The servers that HAProxy uses; none as long as it does not listen. */
async function serversOf(socketPath: string) {
  const socket = connect(socketPath).setEncoding("utf8");
  socket.on("connect", () => socket.write("show servers state web\n"));
  const parts = await socket.toArray().catch(() => []);
  const servers = parts.join("").matchAll(/^\d+ web \d+ \S+ (\S+) 2 \d+ (\d+) /gm);
  return [...servers].map(([, address = "", weight]) => ({ address, weight: Number(weight) }));
}

describe.skipIf(dig === undefined)("the dns plugin in an agent", () => {
  const sandbox = useSandbox();

  test("the dns plugin tracks members, forwards queries, prints its zone, and survives a wrong option", async () => {
    const [port, otherPort] = [await sandbox.port(), await sandbox.port()];
    const a = await sandbox.startAgent({ kind: "ours", name: "a", args: ["-tag=role=proxy"] });
    await install(a, `listen=${loopback}:${port}`);
    const b = await sandbox.startAgent({
      kind: fastest,
      name: "b",
      join: [a],
      args: ["-tag=role=web", "-tag=port=80"],
    });
    const c = await sandbox.startAgent({
      kind: fastest,
      name: "c",
      join: [a],
      args: ["-tag=role=web", "-tag=port=81"],
    });
    const servers = async () => (await short(port, "web.role.serf", "SRV")).join(" ");
    const both = "0 1 80 b.node.serf. 0 1 81 c.node.serf.";
    await waitFor(async () => (await servers()) === both, { what: "both to be found", witnesses: [a] });
    expect(await short(port, "-x", loopback)).toEqual(["a.node.serf.", "b.node.serf.", "c.node.serf."]);

    await c.command(["tags", "-set", "port=82"]);
    await waitFor(async () => (await servers()).endsWith("82 c.node.serf."), { what: "the new tag", witnesses: [a] });
    // Two who both miss it are sure soon; one alone would wait 18 s for somebody else's word.
    await c.kill();
    const left = "0 1 80 b.node.serf.";
    await waitFor(async () => (await servers()) === left, { what: "the one killed to be gone", witnesses: [a] });
    await b.leave();
    expect(await servers()).toBe("");
    expect(statusOf(await run(port, "web.role.serf"))).toBe("NXDOMAIN qr aa rd");

    await install(
      a,
      "-as",
      "other",
      "zone=other.",
      `listen=${loopback}:${otherPort}`,
      "forward=true",
      `resolvers=${loopback}:${port}`,
    );
    expect(await short(otherPort, "a.node.other")).toEqual([loopback]);
    expect(await short(otherPort, "a.node.serf")).toEqual([loopback]);
    expect(await short(otherPort, "+tcp", "a.node.serf")).toEqual([loopback]);
    const { stdout } = await askAgent(a, "plugin", "other", "zone");
    expect(stdout).toContain(`a.node.other.\t5\tIN\tA\t${loopback}\n`);

    const again = await pluginCommand(a, "install", "dns", "-as", "again", `listen=${loopback}:${port}`);
    expect([again.code, again.stdout]).toEqual([
      1,
      `Error: Cannot start again: ${loopback}:${port} is in use; stop what listens there, or set another "listen". Nothing was installed\n`,
    ]);
    const wrong = await pluginCommand(a, "configure", "dns", "listen=localhost");
    expect([wrong.code, wrong.stdout]).toEqual([1, expect.stringContaining('listen: "localhost" is no IP address')]);
    expect(await short(port, "a.node.serf")).toEqual([loopback]);
  });
});

describe.skipIf(whyNoMounts() !== undefined)("a change of the host's name servers", () => {
  const sandbox = useSandbox();

  test("an agent resolves its join addresses with the new name servers after resolv.conf changes", async () => {
    const [dnsPort, closedPort] = [await sandbox.port(), await sandbox.port()];
    const resolverFile = join(await sandbox.folder(), "resolv.conf");
    const place = { bindPort: await sandbox.port(), rpcPort: await sandbox.port() };
    const seed = await sandbox.startAgent({ kind: "ours", name: "seed", place, args: [`-tag=port=${place.bindPort}`] });
    await install(seed, `listen=${loopback}:${dnsPort}`);
    // Not 127.0.0.1: Node takes a server there for its own default, and reads the file again by itself.
    await writeFile(resolverFile, `nameserver 127.0.0.9:${closedPort}\n`);
    const newcomer = await sandbox.startAgent({
      kind: "ours",
      name: "newcomer",
      args: ["-retry-join=srv:_serf._tcp.seed.node.serf", "-retry-interval=1s"],
      host: { exec: withMounts(`mount --bind ${resolverFile} /etc/resolv.conf`), address: loopback },
      place: { bindPort: await sandbox.port(), rpcPort: await sandbox.port() },
    });
    await waitFor(() => newcomer.log.includes("Join failed"), { what: "the first attempt", witnesses: [newcomer] });
    await writeFile(resolverFile, `nameserver ${loopback}:${dnsPort}\n`);
    await waitForView([seed, newcomer], { seed: "alive", newcomer: "alive" });
  });
});

async function install(agent: Agent, ...words: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await pluginCommand(agent, "install", "dns", ...words);
  expect([code, stdout, stderr]).toEqual([0, expect.stringMatching(/is running/), expect.anything()]);
}

function pluginCommand(agent: Agent, ...words: readonly string[]) {
  return askAgent(agent, "plugin", ...words);
}

describe.skipIf(dig === undefined)("the dns plugin with registered instances", () => {
  const sandbox = useSandbox();

  test("dig finds the instances that another agent has registered, and the addresses of their targets", async () => {
    const [port, folder] = [await sandbox.port(), await sandbox.folder()];
    const options = { listen: [`${loopback}:${port}`] };
    await writeFile(join(folder, "dns.json"), JSON.stringify({ plugin: "dns", enabled: true, options }));
    const owner = await sandbox.startAgent({ kind: "ours", name: "owner" });
    await sandbox.startAgent({ kind: "ours", name: "reader", join: [owner], args: [`-plugin-dir=${folder}`] });
    await owner.command(["register", "-id=blue", "shop:8001"], "ours");
    await owner.command(["register", "-id=green", "-address=127.0.0.9", "-weight=2", "shop:8002"], "ours");
    const servers = ["0 1 8001 owner.node.serf.", "0 2 8002 7f000009.addr.serf."];
    await waitFor(async () => expect(await short(port, "shop.service.serf", "SRV")).toEqual(servers), { what: "SRV" });
    expect(await run(port, "+tcp", "shop.service.serf", "SRV")).toMatch(/^7f000009.addr.serf.\s.*\sA\s127.0.0.9$/m);
    expect(await short(port, "7f000009.addr.serf")).toEqual(["127.0.0.9"]);
    expect(await short(port, "shop.service.serf")).toEqual([loopback, "127.0.0.9"]);
  });
});
