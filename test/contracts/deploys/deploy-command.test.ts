/** The options that `serf deploy` passes to the client, and its exit code. */

import { expect, test, vi } from "vitest";
import { rpcOptions } from "../../../src/cli/rpc-options.ts";
import { deployOptions } from "../../../src/cli/run/options.ts";
import { SerfClient } from "../../../src/client/client.ts";
import { startSites } from "./deploy-cluster.ts";

test("serf deploy exits with 0 if all members have the version, and stops with 1 at the first failure", async () => {
  const { deploy, order, shown } = await startSites('[ "$v" != bad ]');
  expect(await deploy("shop", "1")).toMatchObject({ code: 0 });
  await expect.poll(() => shown()).toBe("up 1, up 1");
  expect(await deploy("shop", "bad")).toMatchObject({ code: 1 });
  expect(order().filter((line) => line.endsWith("bad"))).toHaveLength(1);
  expect(await deploy("-format=json", "shop", "bad")).toMatchObject({ code: 1 });
});

/** For each option, a flag with another value than the default, and what the client must get. */
const flags = {
  nodes: ["-node=web-1", ["web-1"]],
  tags: ["-tag=role=web", { role: ["web"] }],
  dryRun: ["-dry-run", true],
  batch: ["-batch=2", 2],
  pauseMs: ["-pause=3ms", 3],
  timeoutMs: ["-timeout=4ms", 4],
  maxFailures: ["-max-failures=5", 5],
  waitHealthy: ["-wait-healthy=false", false],
  healthTimeoutMs: ["-health-timeout=6ms", 6],
  minAvailable: ["-min-available=7", 7],
  drainMs: ["-drain=8ms", 8],
  drainTimeoutMs: ["-drain-timeout=9ms", 9],
  restartTimeoutMs: ["-restart-timeout=10ms", 10],
  sign: ["-sign=key", "key"],
  handler: ["-handler=other", "other"],
  force: ["-force", true],
} as const;
const usedByCommand = ["format", ...Object.keys(rpcOptions)];

test("each flag of serf deploy reaches the client", async () => {
  expect([...Object.keys(flags), ...usedByCommand].sort()).toEqual(Object.keys(deployOptions).sort());
  const { command } = await startSites("true", 1);
  const deploy = vi.spyOn(SerfClient.prototype, "deploy");
  await command("deploy", ...Object.values(flags).map(([flag]) => flag), "shop", "1");
  const options = Object.fromEntries(Object.entries(flags).map(([name, [, value]]) => [name, value]));
  expect(deploy.mock.calls).toMatchObject([["shop", "1", options]]);
});
