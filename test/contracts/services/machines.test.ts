/** Users of the member list that must tell a program from a machine. */

import { readFile } from "node:fs/promises";
import { expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { createSerf } from "../../../src/index.ts";
import { plugin as monitoring } from "../../../src/plugins/built-in/monitoring/index.ts";
import { createPluginBench } from "../../../src/plugins/runtime/bench.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const key = Buffer.alloc(32, 1);

async function startMachine() {
  const onLoopback = { bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0" };
  const agent = await createAgent({ ...onLoopback, nodeName: "web", encryptKey: key.toString("base64") });
  onTestFinished(() => agent.shutdown());
  const program = await createSerf({
    agent: `127.0.0.1:${agent.bound.port}`,
    nodeName: "worker",
    memberlist: { keys: [key] },
  });
  onTestFinished(() => program.shutdown());
  await expect.poll(() => agent.members().length, { timeout: 20_000 }).toBe(2);
  return (...words: string[]) => commandHere([...words, `-rpc-addr=${agent.rpcAddress}`]);
}

test("members and wait see programs, except with -no-programs", async () => {
  const serf = await startMachine();
  expect((await serf("members")).stdout).toContain("worker");
  expect((await serf("members", "-no-programs")).stdout).toMatch(/^web .*\n$/);
  expect((await serf("wait", "-members=2")).code).toBe(0);
  expect((await serf("wait", "-members=1", "-no-programs")).code).toBe(0);
  expect(await serf("wait", "-members=2", "-no-programs", "-timeout=0")).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("1 of 2 members are alive, not counting programs"),
  });
});

test("monitoring lists a machine once", async () => {
  const folder = await sandbox.folder();
  const [prometheusFile, nagiosFile] = [`${folder}/targets.json`, `${folder}/hosts.cfg`];
  const address = "10.0.0.9";
  const members = [
    { name: "web", address },
    { name: "worker", address, tags: { "serf.program": "" } },
  ];
  const bench = createPluginBench(monitoring, { options: { prometheusFile, nagiosFile }, members });
  onTestFinished(() => bench.stop());
  await bench.start();
  for (const file of [prometheusFile, nagiosFile]) {
    await expect.poll(() => readFile(file, "utf8"), { timeout: 20_000 }).toContain("web");
    expect(await readFile(file, "utf8")).not.toContain("worker");
  }
});

test("serf keys gives a program advice that it can follow", async () => {
  const serf = await startMachine();
  const { stderr } = await serf("keys", `-install=${Buffer.alloc(32, 2).toString("base64")}`);
  expect(stderr).toMatch(/on: web\. Set data_dir.*\n.*programs: worker\. .*memberlist\.keys/);
});
