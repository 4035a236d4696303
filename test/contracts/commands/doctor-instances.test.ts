/** `serf doctor` with members that have lists of instances. */

import { expect, test } from "vitest";
import { expectFinding } from "../../support/agents/doctor.ts";
import { startBrokenShop, startInstancePair } from "../../support/agents/instance-pair.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

test("the doctor names a failing instance by service and ID, and only notes it during its maintenance", async () => {
  const { client, reader } = await startInstancePair(sandbox);
  await client.register({ ...(await startBrokenShop(sandbox)).broken, id: "red" });
  await expectFinding(reader.rpcAddress, "check-failed", ["owner"], "shop/red is down: HTTP 503");
  await client.setMaintenance("shop", true, { id: "red" });
  expect((await expectFinding(reader.rpcAddress, "instance-maintenance", ["owner"], "shop/red")).code).toBe(0);
});

test("the doctor's report of a member with 1,000 failing checks stays small", async () => {
  const { client, owner, reader } = await startInstancePair(sandbox);
  const { broken } = await startBrokenShop(sandbox, "1m");
  await client.register(...Array.from({ length: 1_000 }, (_, i) => ({ ...broken, id: `i${i}` })));
  const countDown = async () => (await owner.health.checks()).filter(({ state }) => state === "down").length;
  await expect.poll(countDown, { timeout: 60_000, interval: 500 }).toBe(1_000);
  const { findings } = await expectFinding(reader.rpcAddress, "check-failed", ["owner"], "each of 1000 instances");
  expect(JSON.stringify(findings).length).toBeLessThan(32_000);
  expect(await reader.health.checks("owner")).toHaveLength(1_000);
});
