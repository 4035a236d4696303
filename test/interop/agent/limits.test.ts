/** An agent at the limit of its open files, or of its memory: it says so, turns away whom it can do without, and stays a member. */

import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import type { SerfClient } from "../../../src/client/client.ts";
import { connectSerf } from "../../../src/client/connect.ts";
import { encodeFrame } from "../../../src/rpc/framing.ts";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import { askAgent } from "../../support/agents/ask-agent.ts";
import { loopback } from "../../support/network/loopback.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { bundlePrograms } from "../../support/system/bundle-programs.ts";
import { createMemoryGroup, whyNoMemoryGroups } from "../../support/system/control-group.ts";
import { RunningProcess } from "../../support/system/processes.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";

const counterPlugin = fileURLToPath(new URL("../../fixtures/plugins/counter", import.meta.url));
const outOfFiles = fileURLToPath(new URL("../../fixtures/programs/out-of-files.ts", import.meta.url));
const onLinux = process.platform === "linux";
const soon = { timeout: 30_000 };
const bothAlive = { seed: "alive", limited: "alive" };

function onLoopback(exec: readonly string[]) {
  return { exec, address: loopback };
}

/** Opens a connection to a port and holds it. */
function hold(port: number, first?: Uint8Array): Socket {
  const socket = connect(port, loopback);
  socket.on("error", () => undefined);
  if (first !== undefined) socket.write(first);
  return socket;
}

/** For so long the other one sees it alive. */
async function staysMember(seed: Agent, ms: number): Promise<void> {
  for (const endsAtMs = performance.now() + ms; performance.now() < endsAtMs; await sleep(250))
    expect(await seed.statusOf("limited")).toBe("alive");
}

describe.skipIf(!onLinux).concurrent("an agent that may open 64 files", () => {
  const sandbox = useSandbox();

  test("an agent limited to 64 open files refuses excess streams and RPC clients, and accepts both again later", async ({
    expect,
  }) => {
    const place = { bindPort: await sandbox.port(), rpcPort: await sandbox.port() };
    const host = onLoopback(["sh", "-c", 'ulimit -n 64 && exec "$@"', "sh"]);
    const seed = await sandbox.startAgent({ kind: "ours", name: "seed" });
    const limited = await sandbox.startAgent({
      kind: "ours",
      name: "limited",
      join: [seed],
      host,
      place,
      args: ["-log-level=debug"],
    });
    const clients: SerfClient[] = [];
    const refusals: unknown[] = [];
    const streams = Array.from({ length: 100 }, () => hold(place.bindPort));
    // Its share is 8 streams. Idle streams end by themselves later, so its log must show that it took no others.
    await expect.poll(() => streams.filter(({ closed }) => !closed).length, soon).toBeLessThanOrEqual(8);
    expect(limited.log.split("Stream connection from=").length).toBeLessThan(20);
    for (let attempt = 0; attempt < 60; attempt++) {
      const client = await connectSerf({ address: limited.rpcAddress, timeoutMs: 5_000 }).catch((error) => {
        refusals.push(error.message);
      });
      if (client !== undefined) clients.push(client);
    }
    expect(clients.length).toBeGreaterThanOrEqual(8);
    expect(clients.length).toBeLessThan(30);
    expect(new Set(refusals)).toEqual(new Set(["this agent takes no more clients now"]));
    expect(limited.log).toContain("[WARN] agent.ipc: Refusing clients: ");
    await staysMember(seed, 1_000);
    await expect(clients[0]?.members()).resolves.toHaveLength(2);
    for (const client of clients) client.close();
    for (const stream of streams) stream.destroy();
    await expect.poll(async () => (await askAgent(limited, "members")).code, soon).toBe(0);
    await expect.poll(async () => (await askAgent(seed, "join", limited.address)).code, soon).toBe(0);
    await waitForView([seed, limited], bothAlive);
  });
});

describe.skipIf(!onLinux).concurrent("an agent that has run out of file descriptors", () => {
  const sandbox = useSandbox();

  test("an agent that runs out of file descriptors logs it, stays a member, and recovers afterwards", {
    timeout: 180_000,
  }, async () => {
    const folder = await sandbox.folder();
    const told = join(folder, "told");
    const seed = await sandbox.startAgent({ kind: "ours", name: "seed" });
    const limited = await sandbox.startAgent({
      kind: "ours",
      name: "limited",
      join: [seed],
      args: [`-event-handler=user=echo $SERF_USER_EVENT >> ${told}`, `-plugin-dir=${folder}`],
    });
    await waitForView([seed, limited], bothAlive);
    expect((await askAgent(limited, "plugin", "install", counterPlugin)).code).toBe(0);
    const { pid } = limited.process;
    const setLimit = (count: number) => execFileSync("prlimit", ["--pid", String(pid), `--nofile=${count}:1024`]);
    setLimit(readdirSync(`/proc/${pid}/fd`).length - 1);
    const held = Array.from({ length: 20 }, () => hold(limited.place.rpcPort));
    held.push(...Array.from({ length: 20 }, () => hold(limited.place.bindPort)));
    await seed.command(["event", "-coalesce=false", "unheard"]);
    await waitFor(() => /\[ERR\] agent: .*EMFILE/.test(limited.log), {
      what: "the handler to fail",
      witnesses: [limited],
    });
    await staysMember(seed, 3_000);
    await waitFor(() => /\[WARN\] agent: \d+ of \d+ open files are in use: /.test(limited.log), {
      what: "the agent to say that it may open no more files",
      witnesses: [limited],
    });
    // One line for all the connections that it could not accept.
    expect(limited.log.split("\n").filter((line) => line.includes("accept EMFILE")).length).toBeLessThanOrEqual(2);
    for (const socket of held) socket.destroy();
    setLimit(1_024);
    await waitFor(async () => (await limited.command(["info"])).code === 0, {
      what: "the agent to take clients again",
      deadlineMs: 60_000,
      witnesses: [limited],
    });
    expect((await limited.command(["event", "-coalesce=false", "heard"])).code).toBe(0);
    await waitFor(async () => (await readFile(told, "utf8")).includes("heard\n"), {
      what: "the handler",
      witnesses: [limited],
    });
    await waitForView([seed, limited], bothAlive);
    expect(seed.log).not.toContain("EventMemberFailed: limited");
    const client = await connectSerf({ address: limited.rpcAddress });
    const [counter] = (await client.plugin("list", {})).plugins;
    expect(counter).toMatchObject({ instance: "counter", state: "running", restarts: 0 });
    client.close();
  });
});

describe.skipIf(!onLinux).concurrent("the syslog helper process", () => {
  const sandbox = useSandbox();

  test("the syslog helper process is started again once file descriptors are available", async () => {
    const [program = ""] = await bundlePrograms([outOfFiles], await sandbox.folder());
    const args = ["-c", 'ulimit -n 64 && exec "$@"', "sh", process.execPath, program];
    const running = new RunningProcess("sh", args, { title: "out of files" });
    expect(await running.exited, running.describe()).toBe(0);
    expect(running.output.trim().split("\n")).toEqual([
      "cat ended: spawn cat EMFILE",
      "cat does not accept log lines, so they are dropped",
      expect.stringMatching(/^\d+ lines were dropped$/),
    ]);
  });
});

const memoryMib = 160;
/** Garbage of messages that were given up is collected in its own time. Less than the test sends, by far enough. */
const largerMib = 384;

describe
  .skipIf(!onLinux || whyNoMemoryGroups() !== undefined)
  .concurrent(`an agent limited to ${memoryMib} MiB of memory`, () => {
    const sandbox = useSandbox();

    test("an agent that is short of memory closes RPC clients, stays a member, and accepts clients later", {
      timeout: 180_000,
    }, async () => {
      const place = { bindPort: await sandbox.port(), rpcPort: await sandbox.port() };
      const seed = await sandbox.startAgent({ kind: "ours", name: "seed" });
      const group = createMemoryGroup(memoryMib << 20);
      sandbox.onClose(async () => group?.close());
      const host = onLoopback(group?.exec ?? []);
      const limited = await sandbox.startAgent({ kind: "ours", name: "limited", join: [seed], host, place });
      await waitForView([seed, limited], bothAlive);
      // Requests of a mebibyte each, all but their end: the agent has to keep what it has until the rest comes.
      const request = encodeFrame({ Command: "event", Seq: 1, Payload: "x".repeat(1_000_000) });
      const most = Buffer.concat([
        encodeFrame({ Command: "handshake", Seq: 0 }),
        encodeFrame({ Version: 1 }),
        request.subarray(0, 990_000),
      ]);
      const held: Socket[] = [];
      const isShort = () => limited.log.includes("memory is short");
      // More than the agent has room for, and more again where its memory is used more slowly.
      for (let count = 0; count < (isShort() ? 200 : 400); count += 5) {
        held.push(...Array.from({ length: 5 }, () => hold(place.rpcPort, most)));
        await sleep(100);
        if (limited.process.exit !== undefined) break;
      }
      expect(limited.process.exit, limited.describe()).toBeUndefined();
      const isReported = () => {
        expect(limited.log).toMatch(/\[WARN\] agent: \d+ of \d+ MiB of memory are in use: /);
        expect(limited.log).toMatch(/\[WARN\] agent\.ipc: Closing ipc\.client: .*: memory is short/);
      };
      await waitFor(isReported, { what: "the agent to report it", witnesses: [limited] });
      await staysMember(seed, 1_000);
      for (const socket of held) socket.destroy();
      await waitFor(async () => (await limited.command(["info"])).code === 0, {
        what: "the agent to take clients again",
        deadlineMs: 60_000,
        witnesses: [limited],
      });
      await waitForView([seed, limited], bothAlive);
      expect(seed.log).not.toContain("EventMemberFailed: limited");
    });

    test("an agent refuses streams when their incomplete messages use too much memory, and stays a member", {
      timeout: 180_000,
    }, async () => {
      const place = { bindPort: await sandbox.port(), rpcPort: await sandbox.port() };
      const group = createMemoryGroup(largerMib << 20);
      sandbox.onClose(async () => group?.close());
      // Elsewhere than in a local cluster a stream may take longer than a second: on a slow machine all of them are needed at once.
      const profile = "lan";
      const seed = await sandbox.startAgent({ kind: "ours", name: "seed", profile });
      const host = onLoopback(group?.exec ?? []);
      const limited = await sandbox.startAgent({ kind: "ours", name: "limited", profile, join: [seed], host, place });
      await waitForView([seed, limited], bothAlive);
      // A message of Serf's own, of 19 MB: all but its end.
      const header = Buffer.from("0881aa557365724d73674c656ece01220000", "hex");
      const held: Socket[] = [];
      for (let count = 0; count < 20; count++) {
        held.push(hold(place.bindPort, Buffer.concat([header, Buffer.alloc(18_900_000)])));
        await sleep(100);
      }
      await waitFor(() => limited.log.includes("the open streams together use too much memory"), {
        what: "the agent to refuse streams",
        witnesses: [limited],
      });
      await staysMember(seed, 1_000);
      expect(limited.process.exit).toBeUndefined();
      for (const socket of held) socket.destroy();
      await waitForView([seed, limited], bothAlive);
      expect(seed.log).not.toContain("EventMemberFailed: limited");
    });
  });
