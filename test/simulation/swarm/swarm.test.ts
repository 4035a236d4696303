/**
 * Clusters under faults that are drawn from fixed seeds. `npm test -- campaign` draws new seeds. Those that have found a
 * bug are in test/simulation/regressions, with their scenarios.
 */

import { expect, test } from "vitest";
import { describeFailure, runCampaign } from "../campaign/campaign.ts";
import { CampaignRecord, sumOf } from "../campaign/record.ts";
import { fixedSeeds } from "./fixed-seeds.ts";

const { firstSeed, lastSeed, ticks } = fixedSeeds;

test(`the random fault scenarios of seeds ${firstSeed} to ${lastSeed} violate no invariant`, async () => {
  const record = new CampaignRecord(undefined, ticks, firstSeed);
  record.begin("these tests", "");
  const failures: string[] = [];
  await runCampaign({
    record,
    lastSeed,
    workers: 1,
    done: (result) => {
      if (result.verdict === "failed") failures.push(describeFailure(result, ticks));
    },
  });
  expect(failures.join("\n")).toBe("");
  expect(sumOf(record.runs).seeds).toBe(lastSeed - firstSeed + 1);
});
