/** The short form of `npm test -- faults pools`. */

import { describe, expect, test } from "vitest";
import { whyNoPools } from "../faults/available.ts";
import { runPoolTrial } from "../faults/pools/trial.ts";
import { buildRelease, isInHistory, releases, root } from "../releases/builds.ts";
import { useSandbox } from "../support/sandbox.ts";

const last = releases.at(-1)!;

describe.skipIf((await whyNoPools()) !== undefined)("a site with HAProxy, nginx and DNS", () => {
  const sandbox = useSandbox();

  test("loses no request during a few operations", { timeout: 400_000, retry: 0 }, async () => {
    const builds = { current: root, former: isInHistory(last) ? buildRelease(last) : `${root}/.` };
    const result = await runPoolTrial(sandbox, { seed: 3205, operations: 8, builds, downloadSeconds: 15 });
    expect(result.problems, result.timeline.join("\n")).toEqual([]);
    expect(result.operations).toEqual(expect.arrayContaining(["blocked gossip", "restart of all", "maintenance"]));
    expect(result.downloads).toBeGreaterThan(20);
  });
});
