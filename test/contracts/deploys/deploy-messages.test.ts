/** What the command says during and after a deploy, besides its result. */

import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { startSites } from "./deploy-cluster.ts";

/** The version "bad" fails its check. */
const script =
  'if [ "$v" = bad ]; then touch down-shop-$SERF_SELF_NAME; sleep 1; else rm -f down-shop-$SERF_SELF_NAME; fi';

test("a deploy in a pipe reports each step on standard error, and takes flags after its words", async () => {
  const { command } = await startSites(script);
  const { code, stderr, stdout } = await command("deploy", "shop", "-handler", "job", "1", "-drain=50ms");
  const steps = (node: string) =>
    ["draining", "running the script", "waiting for its checks"].map((text) => `${node}: ${text}`);
  expect(stderr.trimEnd().split("\n")).toEqual([
    ...[...steps("web-1"), "web-1: installed (1 of 2 done)"],
    ...[...steps("web-2"), "web-2: installed (2 of 2 done)"],
  ]);
  expect([code, stdout.replace(/^Run \w+/, "Run")]).toEqual([
    0,
    "Run: deploy shop 1 on 2 members\n2 ok: web-1, web-2\n",
  ]);
});

test("a deploy does not call a skipped member installed", async () => {
  const { deploy } = await startSites("true", 1);
  await deploy("shop", "1");
  expect((await deploy("shop", "1")).stderr).toBe("web-1: has this version (1 of 1 done)\n");
});

test("a deploy calls no member ok that it later reports as failed", async () => {
  // The script of web-2 breaks web-1, and then waits for the test.
  const breaks = "if [ $SERF_SELF_NAME = web-2 ]; then touch down-shop-web-1; until [ -e go ]; do sleep 0.05; done; fi";
  const { client, command, deploy, path, shown } = await startSites(breaks);
  const deploying = deploy("-health-timeout=3s", "shop", "1");
  await expect.poll(() => shown()).toMatch(/^down 1/);
  const { id } = (await client.listRuns()).runs[0]!;
  const meanwhile = await command("run", "-result", id);
  writeFileSync(path("go"), "");
  const { code, stderr, stdout } = await deploying;
  expect(meanwhile.stdout).toMatch(/^1 installed: web-1$/m);
  expect(stderr).toMatch(/^web-1: installed \(1 of 2 done\)$.*^web-1: failed$/ms);
  expect(stderr).not.toMatch(/\bok\b/);
  expect([code, stdout]).toEqual([1, expect.stringMatching(/^1 failed: web-1 /m)]);
});

test("after a failed deploy, its result and the doctor name the version and the way back", async () => {
  const { client, command, deploy, path } = await startSites(script);
  await deploy("shop", "1");
  const { stderr } = await deploy("-health-timeout=3s", "shop", "bad");
  expect(stderr).toMatch(/^web-1: waiting for its checks, \ds left, exit code 1$/m);
  const { id, problem } = (await client.listRuns()).runs[0]!;
  expect(problem).toBe("");
  const back = "To go back: serf deploy -handler=job -node=web-1 shop 1";
  expect((await command("run", "-result", id)).stderr).toBe(`The run deploys version bad of shop.\n${back}\n`);
  const findings = async () => JSON.parse((await command("doctor", "-format=json")).stdout).findings;
  expect((await findings())[0].evidence).toEqual([`shop: the deploy of bad has failed (run ${id}). ${back}`]);

  writeFileSync(path("down-shop-web-2"), "");
  await expect.poll(async () => (await findings())[0]).toMatchObject({ id: "out-of-service", severity: "problem" });
});

test("a plain run warns once if its handler deploys a service", async () => {
  const { command, deploy } = await startSites(script);
  expect((await command("run", "job", "1")).stderr).toBe("");
  await deploy("shop", "2");
  for (const flags of [[], ["-batch=1"], ["-dry-run"]]) {
    const { code, stderr } = await command("run", ...flags, "job", "3");
    expect([code, stderr]).toEqual([
      0,
      expect.stringMatching(/^Warning: [^\n]*"serf deploy -handler=job shop VERSION"\n$/),
    ]);
  }
});

test("the result of a rollback does not offer the abandoned version", async () => {
  const { client, command, deploy } = await startSites("true", 1);
  for (const version of ["1", "2", "3", "2"]) await deploy("shop", version);
  const { stderr } = await command("run", "-result", (await client.listRuns()).runs[0]!.id);
  expect(stderr).toMatch(/To go back: serf deploy -handler=job -node=web-1 shop 1\n$/);
});
