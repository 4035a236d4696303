/** What is left of a key rotation after a restart, and what `serf keys` says about it. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { commandHere } from "../../support/agents/command-here.ts";

const oldKey = Buffer.alloc(32, 1).toString("base64");
const newKey = Buffer.alloc(32, 2).toString("base64");

async function start(nodeName: string, dataDir: string, startJoin: string[] = [], snapshotPath = "") {
  const onLoopback = { bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0" };
  const agent = await createAgent({ ...onLoopback, nodeName, dataDir, startJoin, snapshotPath, encryptKey: oldKey });
  onTestFinished(() => agent.shutdown());
  return agent;
}

test("an agent with a data directory rejoins after a key rotation, and serf keys warns about one without", async () => {
  const folder = mkdtempSync(join(tmpdir(), "serf-ts-data-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const seeds = [`127.0.0.1:${(await start("forgets", "")).bound.port}`];
  const saves = await start("saves", join(folder, "data"), seeds);
  for (const step of [`-install=${newKey}`, `-use=${newKey}`, `-remove=${oldKey}`])
    expect(await commandHere(["keys", `-rpc-addr=${saves.rpcAddress}`, step])).toMatchObject({
      code: 0,
      stderr: "Warning: A restart undoes this change on: forgets. Set data_dir or keyring_file there.\n",
    });
  await saves.shutdown();

  const restarted = await start("restarted", join(folder, "data"), seeds);
  expect(restarted.serf.membership.member("forgets")?.status).toBe("alive");
});

test("a restarted agent still refuses to lock out a failed member, until that member is forced to leave", async () => {
  const folder = mkdtempSync(join(tmpdir(), "serf-ts-data-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const first = await start("a", folder, [], join(folder, "snapshot"));
  const down = await start("b", "", [`127.0.0.1:${first.bound.port}`]);
  await expect.poll(() => first.members()).toHaveLength(2);
  await down.shutdown();
  await expect.poll(() => first.serf.member("b")?.status).toBe("failed");
  await first.shutdown();

  const { rpcAddress } = await start("a", folder, [], join(folder, "snapshot"));
  const serf = (...words: string[]) => commandHere(words, { SERF_RPC_ADDR: rpcAddress });
  expect(await serf("keys", `-install=${newKey}`)).toMatchObject({ code: 0 });
  expect((await serf("keys", `-use=${newKey}`)).stdout).toContain("members that are down: b.");
  expect(await serf("force-leave", "b")).toMatchObject({ code: 0 });
  expect(await serf("keys", `-use=${newKey}`)).toMatchObject({ code: 0 });
});
