/** `serf restart` and `serf rollback` with real agents. */

import { rmSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { startSites } from "./deploy-cluster.ts";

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
  for (const args of [["1"], ["2", "-node=web-1"], ["3"]]) await deploy("shop", ...args);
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
  for (const args of [["1"], ["2", "-node=web-1"], ["3"]]) await deploy("shop", ...args);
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
