import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../../src/agent/create-agent.ts";
import type { AgentOptions } from "../../../src/agent/options/agent-options.ts";
import { formatEndpoint } from "../../../src/base/address.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { expectFinding } from "../../support/agents/doctor.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

async function start(nodeName: string, options: Partial<AgentOptions> = {}) {
  const agent = await createAgent({ nodeName, bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", ...options });
  onTestFinished(() => agent.shutdown());
  return agent;
}

function wait({ rpcAddress }: { readonly rpcAddress: string }, ...flags: readonly string[]) {
  return commandHere(["wait", `-rpc-addr=${rpcAddress}`, ...flags]);
}

test("serf wait waits for an agent that starts later, and for its members", async () => {
  const place = { rpcAddress: `127.0.0.1:${await sandbox.port()}` };
  const waiting = wait(place, "-joined", "-members=2", "-tag=role=web");
  expect(await wait(place, "-timeout=0")).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("no agent answers"),
  });
  const a = await start("a", { ...place, tags: { role: "web" } });
  const startJoin = [formatEndpoint(a.bound)];
  await start("db", { startJoin });
  expect(await wait(a, "-timeout=50ms", "-members=2", "-tag=role=web")).toMatchObject({
    code: 1,
    stdout: "Not ready after 50ms: 1 of 2 members with role=web are alive\n",
  });
  await start("b", { startJoin, tags: { role: "web" } });
  expect(await waiting).toEqual({ code: 0, stdout: "", stderr: "" });
});

test("serf wait lists every condition that is not met", async () => {
  const a = await start("a", { retryJoin: [`127.0.0.1:${await sandbox.port()}`] });
  const { code, stdout } = await wait(a, "-timeout=0", "-joined", "-name=b", "-format=json");
  const missing = [expect.stringContaining("has not joined its cluster yet"), "0 of 1 members with name b are alive"];
  expect([code, JSON.parse(stdout)]).toEqual([1, { ready: false, missing }]);
});

test("an agent that was in a cluster is in the joining state after a restart without seeds", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "serf-ts-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }));
  const a = await start("a", { dataDir });
  expect(a.joinStatus.state).toBe("standalone");
  await start("b", { startJoin: [formatEndpoint(a.bound)] });
  await a.shutdown();
  expect((await start("a", { dataDir })).joinStatus.state).toBe("joining");
});

/** Starts an agent whose snapshot has a member that is down. */
async function startBeforeMember(seedsOf: (own: string, other: string) => readonly string[]) {
  const [bind, other] = [`127.0.0.1:${await sandbox.port()}`, `127.0.0.1:${await sandbox.port()}`];
  const snapshotPath = join(await sandbox.folder(), "snapshot");
  writeFileSync(snapshotPath, `alive: b ${other}\n`);
  const agent = await start("a", { bind, snapshotPath, retryJoin: seedsOf(bind, other) });
  await agent.joined;
  return agent;
}

test("serf wait -joined succeeds on an only seed that starts before its members, which it still looks for", async () => {
  const a = await startBeforeMember((own) => [own]);
  expect(await wait(a, "-timeout=0", "-joined")).toEqual({ code: 0, stdout: "", stderr: "" });
  expect(a.joinStatus.state).toBe("searching");
  const { code, stdout, stderr } = await commandHere(["run", `-rpc-addr=${a.rpcAddress}`, "web"]);
  expect(code).not.toBe(0);
  expect(`${stdout}${stderr}`.match(/serf wait [^"]*/g)).toEqual(["serf wait -members=2"]);
});

test("a seed that its cluster refuses fails a wait for its members, and its doctor names the cause", async () => {
  const [bind, other] = [`127.0.0.1:${await sandbox.port()}`, `127.0.0.1:${await sandbox.port()}`];
  await start("b", { bind: other });
  const snapshotPath = join(await sandbox.folder(), "snapshot");
  writeFileSync(snapshotPath, `alive: b ${other}\n`);
  const a = await start("a", {
    bind,
    snapshotPath,
    retryJoin: [bind],
    encryptKey: Buffer.alloc(32).toString("base64"),
  });
  await a.joined;
  expect(await wait(a, "-timeout=0", "-joined", "-members=2", "-no-programs")).toMatchObject({ code: 1 });
  await expectFinding(a.rpcAddress, "member-missing", ["b"], "the cluster is not encrypted");
});

test.each([
  ["one of two seeds", (own: string, other: string) => [own, other]],
  ["an agent without seeds", () => []],
])("serf wait -joined fails on %s that starts before its members", async (_, seedsOf) => {
  expect((await wait(await startBeforeMember(seedsOf), "-timeout=0", "-joined")).code).toBe(1);
});

test("while its seed is down, an agent carries out requests with a warning", async () => {
  const encryptKey = Buffer.alloc(16).toString("base64");
  const a = await start("a", { retryJoin: [`127.0.0.1:${await sandbox.port()}`], encryptKey });
  const commands = [
    ["event", "deploy"],
    ["force-leave", "b"],
    ["keys", `-install=${encryptKey}`],
  ];
  const results = await Promise.all(
    commands.map(([name, ...more]) => commandHere([name!, `-rpc-addr=${a.rpcAddress}`, ...more])),
  );
  for (const result of results)
    expect(result).toMatchObject({ code: 0, stderr: expect.stringContaining("Warning: No other member was reached") });
  expect(results[0]!.stderr).toContain("It keeps 1 user event");
});

test("serf wait reports a missing RPC key or an invalid filter at once", async () => {
  const a = await start("a", { rpcAuthKey: "key" });
  expect(await wait(a, "-timeout=1h")).toMatchObject({ code: 1, stdout: "Error: Authentication required\n" });
  for (const filter of ["-tag=role", "-name=("])
    expect((await wait(a, "-timeout=1h", "-rpc-auth=key", filter)).code).toBe(1);
});

test("serf wait does not mistake a silent open port for an agent", async () => {
  const port = await sandbox.port();
  const silent = createServer((socket) => socket.on("error", () => undefined).resume()).listen(port, "127.0.0.1");
  onTestFinished(() => void silent.close());
  expect((await wait({ rpcAddress: `127.0.0.1:${port}` }, "-timeout=100ms")).code).toBe(1);
});
