import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { commandHere } from "../../support/agents/command-here.ts";
import { watchSignals } from "../../support/agents/outage-signals.ts";
import { Sandbox } from "../../support/sandbox.ts";

const soon = { timeout: 30_000, interval: 250 };

test("a crash loop on another member shows in the doctor and the metrics, also while the program is up", async () => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.close());
  const ops = await sandbox.startAgent({ kind: "ours", name: "ops" });
  const web = await sandbox.startAgent({ kind: "ours", name: "web" });
  const onWeb = (...words: string[]) => commandHere(words, { SERF_RPC_ADDR: web.rpcAddress });
  const { series, serf } = await watchSignals(sandbox, ops.rpcAddress);
  expect(await serf("join", web.address)).toMatchObject({ code: 0 });
  const broken = join(await sandbox.folder(), "broken");
  const command = ["sh", "-c", '[ ! -e "$0" ] && exec sleep 600', broken];
  const programs = JSON.stringify([{ name: "worker", command, restart_min: "50ms", restart_max: "200ms" }]);
  const crashing = () => series("serf_process_crashing");
  const loop = ['{member="web",plugin="process",program="worker"} 1'];

  await writeFile(broken, "");
  expect(await onWeb("plugin", "install", "process", `programs=${programs}`)).toMatchObject({ code: 0 });
  await expect.poll(crashing, soon).toEqual(loop);
  await rm(broken);
  await expect.poll(async () => (await onWeb("plugin", "list")).stdout, soon).toMatch(/worker ready.*again and again/);
  expect(await serf("doctor")).toMatchObject({ code: 1, stdout: expect.stringContaining("web: process") });
  expect(await crashing()).toEqual(loop);

  expect(await onWeb("plugin", "process", "restart", "worker")).toMatchObject({ code: 0 });
  await expect.poll(crashing, soon).toEqual([]);
  expect((await serf("doctor")).stdout).not.toContain("web: process");

  await writeFile(broken, "");
  await onWeb("plugin", "process", "restart", "worker");
  await expect.poll(crashing, soon).toEqual(loop);
  await onWeb("plugin", "remove", "process");
  await expect.poll(crashing, soon).toEqual([]);
}, 120_000);

test("the plugin process removes the tag of a crash loop that a killed agent has saved", async () => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.close());
  const web = await sandbox.startAgent({ kind: "ours", name: "web", args: ["-tag=serf.crashing.process=worker"] });
  const { series, serf } = await watchSignals(sandbox, web.rpcAddress);
  expect(await series("serf_process_crashing")).toHaveLength(1);
  await serf("plugin", "install", "process", 'programs=[{"name": "worker", "command": ["sleep", "600"]}]');
  await expect.poll(() => series("serf_process_crashing"), soon).toEqual([]);
});
