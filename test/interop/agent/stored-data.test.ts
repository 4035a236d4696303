/** Today's agent opens the files that each release has written. `test/releases/freeze.sh` shows what they contain. */

import { cpSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { bootIdentity } from "../../../src/host/processes/processes.ts";
import { readBalancerState } from "../../../src/plugins/balancer/saved-state.ts";
import { plugin as haproxy } from "../../../src/plugins/built-in/haproxy/index.ts";
import { plugin as nginx } from "../../../src/plugins/built-in/nginx/index.ts";
import type { Agent } from "../../support/agents/agent.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { type Sandbox, useSandbox } from "../../support/sandbox.ts";

const stored = join(import.meta.dirname, "../../fixtures/stored");
const frozenFolder = "/mnt/frozen";
const [firstKey, secondKey] = [1, 2].map((byte) => Buffer.alloc(16, byte).toString("base64"));
const token = "token-of-the-test";
const soon = { timeout: 60_000, interval: 250 };

/**
 * Copies a release's files into a new folder. In the copy, their paths and ports are those of this test, and they seem
 * to be from this boot and this minute. Otherwise the agent would drop some records for their age.
 */
async function thaw(version: string, sandbox: Sandbox) {
  const folder = await sandbox.folder();
  const ports = new Map<string, number>();
  for (let port = 17_000; port <= 17_012; port++) ports.set(`${port}`, await sandbox.port());
  cpSync(join(stored, version), folder, { recursive: true });
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" })
    .map((name) => join(folder, name))
    .filter((path) => statSync(path).isFile())
    .map((path) => [path, readFileSync(path, "utf8")] as const);
  const timestamp = /\b1\d{12}\b/g;
  const ageMs = Date.now() - Math.max(...files.flatMap(([, text]) => (text.match(timestamp) ?? []).map(Number)));
  for (const [path, text] of files) {
    const thawed = text
      .replace(timestamp, (timeMs) => `${Number(timeMs) + ageMs}`)
      .replace(/\b170\d\d\b/g, (port) => `${ports.get(port) ?? port}`)
      .replaceAll(frozenFolder, folder)
      .replaceAll('"frozen-boot"', JSON.stringify(bootIdentity().split(" ")[0]));
    writeFileSync(path, thawed);
  }
  return { folder, portOf: (frozen: number) => ports.get(`${frozen}`)! };
}

const lacksBalancers = !requirePeer("haproxy") || !requirePeer("nginx");

describe.skipIf(lacksBalancers).each(readdirSync(stored))("with the files of %s", (version) => {
  const sandbox = useSandbox();
  const isAtLeast = (oldest: string) => version.localeCompare(oldest, "en", { numeric: true }) >= 0;
  let agent: Agent;
  let portOf: (frozen: number) => number;

  async function serf(line: string): Promise<string> {
    const { code, stdout, stderr } = await commandHere(line.split(" "), { SERF_RPC_ADDR: agent.rpcAddress });
    expect(code, `serf ${line}\n${stdout}${stderr}`).toBe(0);
    return stdout;
  }
  const json = async (line: string) => JSON.parse(await serf(`${line} -format=json`));

  beforeAll(async () => {
    const thawed = await thaw(version, sandbox);
    portOf = thawed.portOf;
    const path = (name: string) => join(thawed.folder, name);
    const state = isAtLeast("0.3.0")
      ? [`-data-dir=${path("data")}`, `-encrypt=${firstKey}`]
      : [`-keyring-file=${path("keyring")}`, `-plugin-dir=${path("plugins")}`];
    const args = [...state, `-snapshot=${path("snapshot")}`, `-tags-file=${path("tags")}`];
    const placeAt = (bind: number, rpc: number) => ({ bindPort: portOf(bind), rpcPort: portOf(rpc) });
    await sandbox.startAgent({ kind: "ours", name: "peer", key: firstKey, place: placeAt(17_002, 17_003) });
    agent = await sandbox.startAgent({ kind: "ours", name: "web", args, place: placeAt(17_000, 17_001) });
    // A killed agent would leave its balancers running.
    sandbox.onClose(() => agent.leave());
  }, 120_000);

  test("the agent rejoins its cluster, and has its keys, tags and maintenance", async () => {
    await expect.poll(() => serf("members -status=alive"), soon).toContain("peer");
    expect(await serf("keys -list")).toContain(secondKey);
    const { tags } = (await json("members -name=web")).members[0];
    expect([tags.role, tags["serf.maint"]]).toEqual(["web", isAtLeast("0.3.0") ? "disk" : undefined]);
  });

  test("the plugins run with their options, including one that was disabled", async () => {
    const running = [
      ...["dns", "haproxy", "hosts", "monitoring", "template", "webhook"],
      ...(isAtLeast("0.2.0") ? ["check", "dashboard", "process"] : []),
      ...(isAtLeast("0.5.0") ? ["source"] : []),
    ];
    const states = async () =>
      (await json("plugin list")).plugins.map((one: Record<string, string>) => `${one.instance} ${one.state}`).sort();
    await expect.poll(states, soon).toEqual([...running.map((name) => `${name} running`), "nginx disabled"].sort());
    expect(await serf("plugin enable nginx")).toContain("nginx is running");
    for (const name of ["haproxy", "nginx"]) expect(await serf(`plugin info ${name}`)).toContain("role=web");
  });

  if (isAtLeast("0.3.0"))
    test("the dashboard has its history", async () => {
      await serf(`plugin configure dashboard token=${token}`);
      const headers = { authorization: `Bearer ${token}` };
      const history = await fetch(`http://127.0.0.1:${portOf(17_004)}/v1/history?text=greeting`, { headers });
      expect(await history.json()).toMatchObject({ entries: [{ event: { name: "greeting", payload: "hello" } }] });
    });

  if (isAtLeast("0.4.0"))
    test("a run has its result and output", async () => {
      const { runs } = await json("run -list -node=web");
      const job = runs.find(({ name }: { name: string }) => name === "job");
      expect(await serf(`run -node=web -result=${job.id}`)).toMatch(/web \| worked\n1 ok/);
    });

  if (isAtLeast("0.5.0"))
    test("the instances have their version, URL and maintenance", async () => {
      const urlAt = (port: number) => isAtLeast("0.8.0") && { url: `http://127.0.0.1:${portOf(port)}/` };
      expect((await json("services")).services).toMatchObject([
        { service: "blog", port: portOf(17_011), ...urlAt(17_011) },
        { service: "shop", port: portOf(17_010), tags: { version: "1.2" } },
        { service: "wiki", port: portOf(17_012), ...urlAt(17_012) },
      ]);
      expect(await serf("maint")).toContain("blog/* is in maintenance: import");
    });

  test("the agent reports no file that it cannot read", () => {
    expect(agent.log.match(/.*(damaged|Cannot read|Failed to read|is ignored).*/gi)).toBeNull();
  });

  // A balancer's state has the digest of its file, which changes in a thawed copy.
  if (isAtLeast("0.5.0"))
    test.each([
      ["haproxy.cfg", haproxy],
      ["nginx.conf", nginx],
    ])("the state of %s has the options from which it was written", async (file, { name, options }) => {
      const data = `data/plugins/data/${name}`;
      const folder = { dataDirectory: async () => join(stored, version, data), logger: console };
      const text = readFileSync(join(stored, version, data, file), "utf8");
      const state = await readBalancerState(folder, `${frozenFolder}/${data}/${file}`, options, text);
      expect(state?.applied?.options).toMatchObject({ pools: [{ name: "shop", port: 17_010 }] });
    });
});
