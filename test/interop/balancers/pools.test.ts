/** The short form of `npm test -- faults pools`. */

import { appendFileSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { whyNoPools } from "../../faults/available.ts";
import { Site } from "../../faults/pools/site.ts";
import { runPoolTrial } from "../../faults/pools/trial.ts";
import { buildRelease, isInHistory, releases, root } from "../../releases/builds.ts";
import { useSandbox } from "../../support/sandbox.ts";

const last = releases.at(-1)!;

describe.skipIf((await whyNoPools()) !== undefined)("a site with HAProxy, nginx and DNS", () => {
  const sandbox = useSandbox();

  test("a site with HAProxy, nginx and DNS loses no request during restarts, maintenance and deploys", {
    timeout: 400_000,
  }, async () => {
    const builds = { current: root, former: isInHistory(last) ? buildRelease(last) : `${root}/.` };
    const result = await runPoolTrial(sandbox, { seed: 1194, operations: 9, builds, downloadSeconds: 15 });
    expect(result.problems, result.timeline.join("\n")).toEqual([]);
    expect(result.operations).toEqual(
      expect.arrayContaining(["blocked gossip", "restart of all", "maintenance", "good deploy", "replaced instances"]),
    );
    expect(result.downloads).toBeGreaterThan(20);
  });

  test("HAProxy keeps tracking its backends after the balancer's agent restarts on a full disk", async () => {
    const site = await Site.start(sandbox, root, ["haproxy"]);
    const [one, two] = [(await site.startBackend(root)).agent, (await site.startBackend(root)).agent];
    const expectPool = (...agents: (typeof one)[]) =>
      expect
        .poll(() => site.pool("haproxy"), { timeout: 20_000 })
        .toEqual(agents.map(({ server }) => server.host.address));
    await expectPool(one, two);
    const file = site.balancer.server.outside("haproxy.cfg");
    await expect.poll(() => readFileSync(file, "utf8").match(/server web-/g), { timeout: 20_000 }).toHaveLength(2);
    // So that the plugin has to write at its start, however soon the agent joins.
    appendFileSync(file, "# edited\n");
    // Without this note, the plugin must recognize its own file.
    const paths = readdirSync(site.balancer.server.outside(""), { recursive: true, encoding: "utf8" });
    rmSync(site.balancer.server.outside(paths.find((path) => path.endsWith("/pools.json"))!));
    site.balancer.server.fillDisk();
    await one.serf("maint", "-enable");
    await expectPool(two);
    await site.balancer.restart();
    await site.balancer.serf("wait", "-members=3");
    await expect
      .poll(() => site.balancer.serf("plugin", "list"), { timeout: 20_000 })
      .toMatch(/running +1 server in 1 pool.*ENOSPC/);
    await one.serf("maint", "-disable");
    await two.serf("maint", "-enable");
    await expectPool(one);
  });
});
