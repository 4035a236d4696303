/** `serf restart` and `serf rollback` with real agents. */

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { describe, expect, test, vi } from "vitest";
import { CutoverCoordinator } from "../../../src/client/runs/cutover-coordinator.ts";
import { Runs } from "../../../src/client/runs/runs.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { sleep } from "../../support/wait-for.ts";
import { quick, readRollbackMarks, startSites } from "./deploy-cluster.ts";

async function startShop(size = 2) {
  const sites = await startSites('echo "restart=$SERF_RUN_RESTART"; [ "$v" != bad ] && [ ! -e broken ]', size);
  const commandFor =
    (name: string) =>
    (...flags: string[]) =>
      sites.command(name, "shop", "-drain=50ms", ...flags);
  return { ...sites, restart: commandFor("restart"), rollback: commandFor("rollback") };
}

test("a restart gives each member its own version and handler, and a rollback then undoes the canary", async () => {
  const { deploy, order, restart, rollback } = await startShop();
  expect(await restart()).toMatchObject({ code: 1, stdout: expect.stringContaining("web-1 has had no deploy") });
  expect((await deploy("shop", "1")).stdout).toContain("restart=\n");
  await deploy("-node=web-1", "shop", "2");
  expect(await restart("-dry-run")).toMatchObject({ code: 0, stdout: "web-1: 2\nweb-2: 1\n" });
  const { code, stdout } = await restart("-format=json");
  const restarted = { deploy: { restart: true }, results: [{ output: "restart=1\n" }] };
  expect([code, JSON.parse(stdout)]).toMatchObject([0, { ok: true, deploys: [restarted, restarted] }]);
  expect((await rollback()).code).toBe(0);
  expect(order().slice(3)).toEqual(["web-1 shop 2", "web-2 shop 1", "web-1 shop 1"]);
});

test("a restart works after a failed restart, but not after a failed deploy", async () => {
  const { command, deploy, path, restart, shown } = await startShop(1);
  await deploy("shop", "1");
  writeFileSync(path("broken"), "");
  expect([(await restart()).code, await shown()]).toEqual([1, "up ?"]);
  rmSync(path("broken"));
  expect([(await restart()).code, await shown()]).toEqual([0, "up 1"]);
  await deploy("shop", "bad");
  expect(await restart()).toMatchObject({ code: 1, stdout: expect.stringContaining("does not know its version") });
  expect((await command("doctor", "-format=json")).stdout).toContain("serf deploy -handler=job -node=web-1 shop 1");
});

test("a repeat with -node finishes a rollback to two versions, and then changes nothing", async () => {
  const { deploy, order, path, rollback } = await startShop();
  for (const args of [["1"], ["2", "-node=web-1"], ["3", "-tag=role=web"]]) await deploy("shop", ...args);
  expect(await rollback("-dry-run")).toMatchObject({ code: 0, stdout: "web-1: 3 → 2\nweb-2: 3 → 1\n" });
  writeFileSync(path("broken"), "");
  expect(await rollback()).toMatchObject({ code: 1, stdout: expect.stringContaining("Not started: web-2.") });
  rmSync(path("broken"));
  expect(await rollback()).toMatchObject({ code: 1, stdout: expect.stringContaining("add -node='.*'") });
  const codes = [await rollback("-node=web-2"), await rollback("-node=.*"), await rollback()].map(({ code }) => code);
  expect([codes, order().slice(5)]).toEqual([
    [0, 0, 1],
    ["web-1 shop 2", "web-2 shop 1", "web-1 shop 2"],
  ]);
});

test("a rollback begins with the member that is down", async () => {
  const { deploy, path, rollback, shown } = await startShop();
  for (const args of [["1"], ["2", "-node=web-1"], ["3", "-tag=role=web"]]) await deploy("shop", ...args);
  writeFileSync(path("down-shop-web-2"), "");
  await expect.poll(() => shown()).toBe("up 3, down 3");
  expect((await rollback("-dry-run")).stdout).toBe("web-2: 3 → 1\nweb-1: 3 → 2\n");
});

test("while a member has left, a rollback needs -node, and is no success", async () => {
  const { agents, client, deploy, rollback } = await startShop();
  for (const args of [["1"], ["2"], ["3", "-node=web-2"]]) await deploy("shop", ...args);
  await agents[1]!.leave();
  await expect.poll(async () => (await client.members()).map(({ status }) => status)).toContain("left");
  expect(await rollback()).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("Nothing was rolled back: web-2"),
  });
  expect(await rollback("-node=.*", "-dry-run")).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/^web-1: 2 → 1/),
  });
});

test("after a failed rollback, the command and the doctor also name the version that worked last", async () => {
  const { command, deploy, path, rollback } = await startShop(1);
  for (const version of ["1", "2"]) await deploy("shop", version);
  writeFileSync(path("broken"), "");
  for (const { stdout } of [await rollback(), await command("doctor", "-format=json")])
    expect(stdout).toMatch(/If version 1 no longer works:\s+serf deploy .*-handler=job .*shop 2/);
});

test("a rollback with a version names the deploy of that version", async () => {
  const { code, stdout } = await commandHere(["rollback", "-node=web-1", "shop", "1.1"]);
  expect([code, stdout]).toEqual([1, expect.stringContaining("use: serf deploy -node=web-1 shop 1.1\n")]);
});

test("a rollback prints that it passes over deploys with -force, and its refusal names the previous version", async () => {
  const { deploy, order, rollback } = await startShop(1);
  for (const args of [["1"], ["2"], ["3"], ["3", "-force"]]) await deploy("shop", ...args);
  expect((await rollback("-dry-run")).stdout).toMatch(
    /^web-1: 3 → 2\nVersion 3 was deployed again 1 time, as with -force/,
  );
  expect([(await rollback()).code, order().at(-1)]).toEqual([0, "web-1 shop 2"]);
  const { notes, ok } = JSON.parse((await rollback("-format=json")).stdout);
  expect([ok, notes]).toEqual([false, ["Before version 2, web-1 had version 1."]]);
});

test("a member marks a deploy as a rollback, but not a plain return or a deploy with -force", async () => {
  const { client, deploy, path, rollback } = await startShop(1);
  for (const version of ["1", "2", "1", "3"]) await deploy("shop", version);
  await rollback();
  await client.deploy("shop", "1", { ...quick, force: true, purpose: "rollback" });
  await expect.poll(() => readRollbackMarks(path("d1"))).toEqual([false, false, false, false, true, false]);
});

test("a script that asks its agent learns that the deploy is a rollback", async () => {
  const script = 'echo "$SERF_RUN_ID" >"id-$v"; while [ -e hold ]; do sleep 0.05; done';
  const { client, command, deploy, path } = await startSites(script, 1);
  for (const version of ["1", "2"]) await deploy("shop", version);
  rmSync(path("id-1"));
  writeFileSync(path("hold"), "");
  const rollback = command("rollback", "-drain=50ms", "shop");
  const readId = () => readFileSync(path("id-1"), "utf8");
  await expect.poll(readId).toMatch(/\n$/);
  const options = { id: readId().trim(), token: "", say: () => undefined, signal: new AbortController().signal };
  const status = await new CutoverCoordinator(client.agentLink, options)
    .readStatus()
    .finally(() => rmSync(path("hold")));
  expect([status.isRollback, (await rollback).code]).toEqual([true, 0]);
});

describe("the advice after a failed deploy", () => {
  /** Returns the commands of the advice by their headings, without the flags that the test has given. */
  function offersIn(stdout: string) {
    const offers = [...stdout.matchAll(/^(To go back|To take .*):\n((?: {2}.*\n)+)/gm)];
    const shorten = (lines: string) => lines.replace(/ -(drain|rpc-addr)=\S+/g, "").trim();
    return Object.fromEntries(offers.map(([, heading, lines]) => [heading, shorten(lines!)]));
  }

  test("is serf rollback, if that would undo just this deploy", async () => {
    const { deploy, rollback, shown } = await startShop();
    await deploy("shop", "1");
    expect(offersIn((await deploy("shop", "bad")).stdout)).toEqual({ "To go back": "serf rollback shop" });
    expect([(await rollback()).code, await shown()]).toEqual([0, "up 1, up 1"]);
  });

  test("is serf rollback too, if busy members need seconds to list their runs", async () => {
    const { deploy } = await startShop(1);
    await deploy("shop", "1");
    const { fetchServiceFacts } = Runs.prototype;
    vi.spyOn(Runs.prototype, "fetchServiceFacts").mockImplementation(async function (...args) {
      const [facts] = await Promise.all([fetchServiceFacts.apply(this, args), sleep(3_000)]);
      return facts;
    });
    expect(offersIn((await deploy("shop", "bad")).stdout)).toEqual({ "To go back": "serf rollback shop" });
  });

  test("pins no member while one is away, so that the rollback is a release", async () => {
    const { agents, deploy, path } = await startSites('[ ! -e "broken-$SERF_SELF_NAME" ]', 3);
    await deploy("shop", "1");
    await agents[2]!.leave();
    writeFileSync(path("broken-web-2"), "");
    expect(offersIn((await deploy("shop", "2")).stdout)).toEqual({ "To go back": "serf rollback -node='.*' shop" });
  });

  test("leaves the other members alone at first, if one has failed to catch up", async () => {
    const { client, command, deploy, path, rollback, shown } = await startShop();
    for (const args of [["1"], ["2", "-node=web-1"]]) await deploy("shop", ...args);
    writeFileSync(path("broken"), "");
    expect(offersIn((await deploy("shop", "2")).stdout)).toEqual({
      "To go back": "serf rollback -node=web-2 shop",
      "To take version 2 off all members": "serf rollback shop",
    });
    expect((await command("run", "-result", (await client.listRuns()).runs[0]!.id)).stderr).toMatch(
      /^To go back: serf deploy \S+ -node=web-2 shop 1\nTo take version 2 off all members: .*web-1.*web-2 shop 1$/m,
    );
    rmSync(path("broken"));
    expect([(await rollback("-node=web-2")).code, await shown()]).toEqual([0, "up 2, up 1"]);
  });

  test("is a deploy, if serf rollback would refuse", async () => {
    const { deploy, path, rollback } = await startShop();
    for (const args of [["1"], ["2", "-node=web-1"], ["1.1"]]) await deploy("shop", ...args);
    writeFileSync(path("broken"), "");
    const { stdout } = await deploy("shop", "2");
    expect((await rollback("-dry-run")).code).toBe(1);
    expect(Object.values(offersIn(stdout))).toEqual(["serf deploy -handler=job -node=web-1 shop 1.1"]);
  });
});

test("a finished deploy keeps its size, its state and its exit code while a member is down", async () => {
  const { agents, client, command, deploy } = await startShop(3);
  await deploy("shop", "1");
  const { id } = (await client.listRuns()).runs[0]!;
  expect((await command("run", "-list")).stdout).toMatch(/ ok +shop 1: 3 ok\n$/);
  await agents[2]!.shutdown();
  const note = "All 3 targets were ok, but only 2 reported it. No answer from web-3.";
  expect(await command("run", "-result", id)).toMatchObject({ code: 0, stdout: expect.stringContaining(note) });
  expect((await command("run", "-list")).stdout).toContain(`ok     shop 1: 2 ok. ${note}\n`);
  expect((await client.listRuns()).runs).toMatchObject([{ ok: true, problem: "", state: "ok", notes: [note] }]);
});
