/** The guards of an upgrade, with few runs of npm. plugin-packages.test.ts has the other cases. */

import { expect, test } from "vitest";
import { packPool, startRegistry } from "../../support/agents/plugin-package.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { startPackageAgent } from "./package-agent.ts";

const sandbox = useSandbox();

test("a plugin keeps its code if the new version does not start, or comes from another registry", async () => {
  const { crash, plugin, registry, statuses } = await startPackageAgent(sandbox);
  const previous = ["running 1.0.0 a since 1.0.0"];
  registry.publish(await packPool(sandbox, "1.0.0"));
  expect(await plugin("install", "serf-ts-plugin-pool", "word=a")).toMatch(/^0 /);
  registry.publish(await packPool(sandbox, "2.0.0", 'throw new Error("planted");'));
  expect(await plugin("upgrade", "pool")).toMatch(/^1 .*planted/);
  expect(await statuses()).toEqual(previous);
  const other = await startRegistry(sandbox);
  other.publish(await packPool(sandbox, "9.0.0"));
  await crash(other.env);
  expect(await plugin("upgrade", "pool")).toMatch(/^1 .*it came from 127\.0\.0\.1:\d+, but npm now uses/);
  await expect.poll(statuses).toEqual(previous);
});
