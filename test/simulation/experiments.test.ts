/** Short forms of the experiments in bench/experiments. */

import { expect, test } from "vitest";
import { runCell } from "../../bench/experiments/lifeguard-run.ts";
import { replaceSection } from "../../bench/experiments/section.ts";
import { Cluster } from "./cluster.ts";

test("Lifeguard has at least 50 times fewer false positives than plain SWIM", () => {
  const cell = { nodes: 64, slow: 8, pauseMs: 16_384, runMs: 64, forMs: 50_000, seed: 3 } as const;
  const swim = runCell({ ...cell, variant: "SWIM" });
  const lifeguard = runCell({ ...cell, variant: "Lifeguard" });
  expect(swim.falsePositives).toBeGreaterThan(500);
  expect(swim.falsePositives).toBeGreaterThanOrEqual(50 * lifeguard.falsePositives);
  expect(swim.falsePositivesAtHealthy).toBeGreaterThanOrEqual(50 * lifeguard.falsePositivesAtHealthy);
});

test("17 nodes that join under 10 % packet loss form a cluster and mark no member as failed", () => {
  const cluster = Cluster.large(17);
  cluster.network.setConditions({ loss: 0.1, streamLoss: 0.1 });
  const heldForDead: string[] = [];
  cluster.onFailure = (observer, member) => void heldForDead.push(`${observer}: ${member}`);
  for (let joined = 0; joined < 17; joined++) {
    cluster.addJoining();
    cluster.network.run(1_000);
  }
  expect(cluster.complete(60_000)).toBeLessThan(60_000);
  cluster.network.run(600_000);
  expect([cluster.isComplete, heldForDead]).toEqual([true, []]);
});

// With each of these seeds news of a newcomer misses somebody: without exchanges soon after a join that takes ten seconds and more to be made good.
test.each([8, 21, 22, 27])(
  "60 nodes that join the first one simultaneously have complete member lists within 3 s (seed %i)",
  (seed) => {
    const cluster = Cluster.large(seed);
    for (let started = 0; started < 60; started++) {
      cluster.addJoining();
      cluster.network.run(1 / 60);
    }
    expect(cluster.complete(60_000)).toBeLessThan(3_000);
  },
);

test("replaceSection replaces a marked section of a page, and throws if the section is missing", () => {
  const page = "a\n<!-- x -->\nold\n<!-- end of x -->\nb";
  expect(replaceSection(page, "x", "new")).toBe("a\n<!-- x -->\n\nnew\n\n<!-- end of x -->\nb");
  expect(() => replaceSection(page, "y", "new")).toThrow("no section y");
});
