import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import { commandHere } from "../../support/agents/command-here.ts";
import { serfCommand, startCommand } from "../../support/agents/serf-command.ts";
import type { RunningProcess } from "../../support/system/processes.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";

const anyPorts = ["-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"];
const generousMs = 60_000;

interface Told {
  readonly event: string;
  readonly [field: string]: unknown;
}

function startDev(...args: string[]): RunningProcess {
  const dev = startCommand("ours", ["dev", "-profile=local", ...args]);
  onTestFinished(async () => {
    dev.signal("SIGKILL");
    await dev.exited;
  });
  return dev;
}

function told(dev: RunningProcess, event: string): Told[] {
  const lines = dev.stdout.split("\n").slice(0, -1);
  return lines.map((line) => JSON.parse(line) as Told).filter((one) => one.event === event);
}

describe("serf dev", { timeout: 2 * generousMs }, () => {
  test("serf dev runs agents that other commands can reach, handles a leave, and stops on Ctrl-C", async () => {
    const dev = startDev("-nodes=5", "-rpc-nodes=2", "-tag=role=web", "-format=json", ...anyPorts);
    await waitFor(() => told(dev, "joined").length === 1, {
      what: "all to see all",
      deadlineMs: generousMs,
      witnesses: [dev],
    });
    const [started] = told(dev, "started");
    const { rpc } = started as Told & { rpc: readonly string[] };
    expect(rpc).toHaveLength(2);
    const { stdout } = await commandHere(["members", `-rpc-addr=${rpc[1]}`, "-format=json"]);
    const { members } = JSON.parse(stdout) as { members: { name: string; status: string; tags: unknown }[] };
    expect(members.map(({ name }) => name).sort()).toEqual(["node-1", "node-2", "node-3", "node-4", "node-5"]);
    for (const { status, tags } of members) expect([status, tags]).toEqual(["alive", { role: "web" }]);

    expect((await commandHere(["leave", `-rpc-addr=${rpc[0]}`])).code).toBe(0);
    const last = () => expect(told(dev, "progress").at(-1)).toMatchObject({ nodes: 4, complete: 4, seen: 1, stale: 0 });
    await waitFor(last, { what: "the others to be complete", deadlineMs: generousMs, witnesses: [dev] });
    dev.signal("SIGINT");
    expect(await dev.exited).toBe(0);
    expect(told(dev, "stopping")).toHaveLength(1);
  });

  test("serf dev plays an event, crashes and a partition, and reports the timings", async () => {
    const play = ["-event=deploy=v1", "-kill=20%", "-partition=1s|1/3", "-once", "-timeout=110s"];
    const dev = startDev("-nodes=10", "-format=json", ...play, ...anyPorts);
    expect(await dev.exited, dev.stdout + dev.stderr).toBe(0);
    expect(told(dev, "event")).toEqual([expect.objectContaining({ name: "deploy", missing: 0 })]);
    expect(told(dev, "killed")[0]).toMatchObject({
      names: [expect.stringMatching(/^node-/), expect.stringMatching(/^node-/)],
    });
    expect(told(dev, "cut")[0]).toMatchObject({ sides: [2, 6] });
    for (const event of ["joined", "failed", "parted", "healed"])
      expect(told(dev, event), event).toEqual([expect.objectContaining({ seconds: expect.any(Number) })]);
    const last = told(dev, "progress").at(-1);
    expect(last).toMatchObject({ nodes: 8, complete: 8, seen: 1, suspicions: 0, stale: 0 });
  });

  test("serf dev skips ports that are in use, and fails on an address that the machine does not have", async () => {
    const holder = createServer().listen(0, "127.0.0.1");
    await once(holder, "listening");
    const { port } = holder.address() as AddressInfo;
    const dev = startDev("-nodes=3", "-rpc-nodes=0", "-once", `-bind=127.0.0.1:${port}`);
    expect(await dev.exited, dev.stdout + dev.stderr).toBe(0);
    holder.close();
    const [, first] = /^==> Started 3 nodes, the first at 127\.0\.0\.1:(\d+)/.exec(dev.stdout) ?? [];
    expect(Number(first)).toBeGreaterThan(port);
    expect(dev.stdout).toMatch(/^==> All nodes have a complete member list after [\d.]+ s/m);
    expect(dev.stdout).not.toContain("\u001b");
    const { code, stdout } = await serfCommand("ours", ["dev", "-bind=203.0.113.7:7946"]);
    expect(code).toBe(1);
    expect(stdout).toMatch(/==> .*203\.0\.113\.7/);
  });

  test("serf dev exits on Ctrl-C during a partition, and while it is starting nodes", async () => {
    const parted = startDev("-nodes=2", "-partition=1h", "-format=json", ...anyPorts);
    await waitFor(() => told(parted, "parted").length === 1, {
      what: "both sides to know",
      deadlineMs: generousMs,
      witnesses: [parted],
    });
    parted.signal("SIGINT");
    expect(await parted.exited).toBe(0);
    const many = startDev("-nodes=500", "-format=json", ...anyPorts);
    await sleep(300);
    many.signal("SIGINT");
    // By the signal itself where Node was still reading the program.
    expect(await many.exited).toBeOneOf([0, "SIGINT"]);
  });
});
