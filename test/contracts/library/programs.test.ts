/** Programs under an agent, with sockets. */

import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { type Agent, createAgent } from "../../../src/agent/index.ts";
import { type CreateSerfOptions, createLogger, createSerf } from "../../../src/index.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { runDoctor } from "../../support/agents/doctor.ts";
import { leaseQuietAddress } from "../../support/network/quiet-address.ts";
import { recordWarnings } from "../../support/runner/process-warnings.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { gate, start, statuses } from "../runs/run-cluster.ts";

const sandbox = useSandbox();

async function attach(agent: Agent | number, options: CreateSerfOptions = {}) {
  const port = typeof agent === "number" ? agent : agent.bound.port;
  const node = await createSerf({ agent: `localhost:${port}`, ...options });
  onTestFinished(() => node.shutdown());
  node.serve("who", () => node.localMember.name);
  return node;
}

const shown = (agent: Agent) => agent.services().map(({ health, tags }) => `${health} ${tags["version"] ?? "-"}`);

test("a program listens only where its agent does, also if it starts first", async () => {
  const port = await sandbox.port();
  const early = await attach(port, { agent: `127.0.0.7:${port}` });
  expect(early.localMember.address).toBe("127.0.0.1");
  const { agents } = await start("true", [{ bind: `127.0.0.7:${port}` }]);
  const late = await attach(port, { agent: `127.0.0.7:${port}` });
  expect(late.localMember).toMatchObject({ address: "127.0.0.7", name: expect.stringContaining(`${hostname()}-`) });
  await Promise.all([early.joined, late.joined]);
  await expect.poll(() => late.members().length).toBe(3);
  for (const { localMember } of [early, late]) {
    expect(agents[0]!.members()).toContainEqual(
      expect.objectContaining({ name: localMember.name, address: "127.0.0.7" }),
    );
    await expect(late.call(localMember.name, "who").then(String)).resolves.toBe(localMember.name);
    await expect(fetch(`http://127.0.0.1:${localMember.port}`)).rejects.toMatchObject({
      cause: { code: "ECONNREFUSED" },
    });
  }
});

test("calls go straight to the program, and its tags keep the mark of a program", async () => {
  const { agents } = await start("true", [{}]);
  const [server, caller] = [await attach(agents[0]!, { services: [{ name: "api" }] }), await attach(agents[0]!)];
  await caller.service("api").ready();
  expect(String(await caller.service("api").call("who"))).toBe(server.localMember.name);
  await server.setTags({ role: "api" });
  expect(server.tags).toEqual({ role: "api", "serf.program": "" });
});

test("a deploy waits for a new result of the program's check, and names only its error's code", async () => {
  const { agents, client, path } = await start('read -r v; rm -f bad; [ "$v" != bad ] || touch bad', [{}]);
  const error = new Error("no database", { cause: Object.assign(new Error("--password=secret"), { code: "EDOWN" }) });
  const check = () => !existsSync(path("bad")) || Promise.reject(error);
  const lines: string[] = [];
  const logger = createLogger("WARN", (_, line) => lines.push(line));
  await attach(agents[0]!, { logger, services: [{ name: "api", port: 80, check }] });
  await expect.poll(() => shown(agents[0]!)).toEqual(["up -"]);
  const options = { handler: "job", drainMs: 0, healthTimeoutMs: 2_000 };
  expect(statuses(await client.deploy("api", "1", options))).toBe("ok");
  expect(shown(agents[0]!)).toEqual(["up 1"]);
  const { results } = await client.deploy("api", "bad", options);
  expect(results).toMatchObject([
    { status: "failed", reason: expect.stringContaining("is down: the check threw EDOWN") },
  ]);
  expect(await agents[0]!.health.checks()).toMatchObject([
    { service: "api", state: "down", result: "the check threw EDOWN" },
  ]);
  expect(lines).toContainEqual(expect.stringMatching(/the check of api.* failed: no database: --password=secret$/));
});

test("a program without a logger prints the error of its check", async () => {
  const warnings = recordWarnings();
  const { agents } = await start("true", [{}]);
  await attach(agents[0]!, { services: [{ name: "api", port: 80, check: () => Promise.reject(new Error("no db")) }] });
  await expect.poll(() => warnings).toEqual([expect.stringMatching(/the check of api.* failed: no db$/)]);
});

test("a deploy drains the program's instance, and its successor gets the version", async () => {
  const { agents, client, openGate, untilFile } = await start(`touch began; ${gate}`, [{}]);
  const services = [{ name: "api", port: 80, check: () => true }];
  const old = await attach(agents[0]!, { services });
  await expect.poll(() => shown(agents[0]!)).toEqual(["up -"]);
  const deploy = client.deploy("api", "2", { handler: "job", drainMs: 50 });
  await untilFile("began");
  expect(shown(agents[0]!)).toEqual(["maintenance ?"]);
  await old.shutdown();
  openGate();
  await attach(agents[0]!, { services });
  expect([statuses(await deploy), shown(agents[0]!)]).toEqual(["ok", ["up 2"]]);
});

test("a run and the doctor skip programs, also one that has failed", async () => {
  const { agents, client } = await start("true", [{ fastFailure: true }]);
  const [, crashed] = [await attach(agents[0]!), await attach(agents[0]!)];
  await crashed.joined;
  await crashed.shutdown();
  await expect
    .poll(() => agents[0]!.members().some(({ status }) => status === "failed"), { timeout: 20_000 })
    .toBe(true);
  expect(statuses(await client.run("job"))).toBe("ok");
  expect((await runDoctor(agents[0]!.rpcAddress)).ids.filter((id) => /fail|member/.test(id))).toEqual([]);
});

test("a restart of the agent costs no call, and its snapshot waits for no program", async () => {
  const snapshotPath = `${await sandbox.folder()}/snapshot`;
  const { agents, restart } = await start("true", [{ dataDir: "d", snapshotPath }]);
  const [server, caller] = [await attach(agents[0]!, { services: [{ name: "api" }] }), await attach(agents[0]!)];
  const api = caller.service("api");
  await api.ready();
  const changes = vi.fn();
  api.onChange(changes);
  await restart(0, async () => {
    await expect.poll(() => caller.member("web-1")?.status, { timeout: 20_000 }).toBe("failed");
    expect(String(await api.call("who"))).toBe(server.localMember.name);
  });
  await expect.poll(() => [caller.member("web-1")?.status, shown(agents[0]!)]).toEqual(["alive", ["unchecked -"]]);
  expect(changes.mock.calls.filter(([instances]) => instances.length === 0)).toEqual([]);
  await restart(0, () => Promise.all([server.shutdown(), caller.shutdown()]));
  await expect.poll(() => agents[0]!.joinStatus.state).toBe("standalone");
});

test("the drain of a program ends when no caller routes to it, even if another shares its port", async () => {
  const { agents } = await start("true", [{}]);
  const warn = vi.fn();
  const logger = { debug() {}, info() {}, warn, error: warn };
  const attachLogged = async () => attach(agents[0]!, { logger, bind: await leaseQuietAddress() });
  const [first, second] = [await attachLogged(), await attachLogged()];
  for (const node of [first, second]) await node.provide({ name: "api", port: 80 });
  const api = (await attach(agents[0]!)).service("api");
  await expect.poll(() => api.instances().length).toBe(2);
  await first.drain();
  expect(api.instances().map(({ program }) => program)).toEqual([second.localMember.name]);
  await second.drain();
  expect([api.instances(), warn.mock.calls]).toEqual([[], []]);
});

test("the agent runs nothing that a report names", async () => {
  const { agents, path } = await start("true", [{}]);
  const other = await createAgent({ nodeName: "other", bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0" });
  onTestFinished(() => other.shutdown());
  const handler = { received() {}, closed() {} };
  const channel = other.serf.memberlist.channels.open({ ...agents[0]!.bound, name: "" }, "attach", handler);
  const check = { command: `touch ${path("ran")}`, interval: "100ms" };
  channel.send(
    Buffer.from(JSON.stringify([{ service: "api", id: "a", port: 80, verdict: "up", check, program: "x" }])),
  );
  await expect.poll(() => agents[0]!.services()).toMatchObject([{ health: "up", program: "other" }]);
  await sleep(300);
  expect(existsSync(path("ran"))).toBe(false);
  const closed = vi.fn();
  other.serf.memberlist.channels.open({ ...agents[0]!.bound, name: "" }, "instances", { ...handler, closed });
  await expect.poll(() => closed.mock.lastCall?.[0]?.kind).toBe("no-service");
});

test("`serf deregister` names the program that owns an instance", async () => {
  const { agents } = await start("true", [{}]);
  await attach(agents[0]!, { services: [{ name: "api", id: "api", port: 80 }] });
  await expect.poll(() => shown(agents[0]!)).toHaveLength(1);
  const { stderr, stdout } = await commandHere(["deregister", "api"], { SERF_RPC_ADDR: agents[0]!.rpcAddress });
  expect(stdout + stderr).toContain("api comes from a program");
});

test("a program says why it is not attached", async () => {
  const { agents } = await start("true", [{ encryptKey: Buffer.alloc(32, 1).toString("base64") }]);
  expect((await attach(agents[0]!)).joinStatus.lastFailure).toMatch(/same key/);
  const plain = await createSerf({ nodeName: "plain", bind: "127.0.0.1:0" });
  onTestFinished(() => plain.shutdown());
  expect((await attach(plain.localMember.port)).joinStatus.lastFailure).toMatch(/is not a serf-ts agent/);
  for (const agent of ["", "web-1", "srv+_serf", 7946, null])
    await expect(createSerf({ agent: agent as never })).rejects.toThrow(/agent must be true, or the IP address/);
});

test("a program that its agent refuses warns its process, unless it has a logger", async () => {
  const { agents } = await start("true", [{ encryptKey: Buffer.alloc(32, 1).toString("base64") }]);
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  await attach(agents[0]!, { logger: { enabled: () => false, log() {} } });
  expect(warn).not.toHaveBeenCalled();
  await attach(agents[0]!);
  expect(warn.mock.calls).toEqual([[expect.stringMatching(/keeps trying: .*same key/)]]);
});

test.each([{ port: 80 }, {}])("a deploy counts a running call to an instance with %o", async (fields) => {
  const { agents, client } = await start("true", [{}]);
  const server = await attach(agents[0]!, { services: [{ name: "api", ...fields }] });
  const api = (await attach(agents[0]!)).service("api");
  await api.ready();
  await api.call("who");
  server.serve("work", () => new Promise<string>(() => undefined));
  api.call("work").catch(() => undefined);
  const options = { handler: "job", waitHealthy: false, drainMs: 50, drainTimeoutMs: 300 };
  expect((await client.deploy("api", "2", options)).drains).toMatchObject([{ cutRequests: 1 }]);
});

test("a crash shows until `serf deregister`, also after a restart, and stops no other run or deploy", async () => {
  const blog = JSON.stringify({ name: "blog", port: 81, check: { command: "true" } });
  const { agents, client, restart } = await start("true", [{ dataDir: "d", services: [blog] }]);
  const ids = () =>
    agents[0]!
      .services()
      .map(({ health, id }) => `${id} ${health}`)
      .sort();
  const program = await attach(agents[0]!, { services: [{ name: "api", id: "a" }] });
  await expect.poll(ids).toEqual(["a unchecked", "blog up"]);
  await program.shutdown();
  await expect.poll(ids).toEqual(["blog up", "crashed down"]);
  await restart(0);
  await expect.poll(ids).toEqual(["blog up", "crashed down"]);
  expect((await runDoctor(agents[0]!.rpcAddress)).ids).toContain("program-crashed");
  expect(statuses(await client.deploy("blog", "2", { handler: "job" }))).toBe("ok");
  expect(statuses(await client.run("job", "", { batch: 1, waitHealthy: true, healthTimeoutMs: 10_000 }))).toBe("ok");
  await client.deregister("api");
  await restart(0);
  await expect.poll(ids).toEqual(["blog up"]);
});
