/** Campaigns are resumed: what is done is kept, and is not run again. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { renderLog } from "./campaign/log.ts";
import { listMarks } from "./campaign/marks.ts";
import { CampaignRecord, sumOf } from "./campaign/record.ts";
import { runSeed } from "./campaign/seed-run.ts";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "campaign-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

const result = runSeed({ seed: 1, ticks: 1, twice: true });
const passed = (seed: number) => ({ ...result, seed });

test("a campaign resumes at its first unfinished seed, even if seeds finished out of order", () => {
  const path = join(folder, "record.json");
  const first = new CampaignRecord(path, 5, 1);
  first.begin("one", "2020-01-01");
  for (const seed of [1, 2, 4]) first.add(passed(seed));
  first.save();
  const second = new CampaignRecord(path, 5, 1);
  expect([second.nextSeed, [1, 2, 3, 4, 5].filter((seed) => second.isDone(seed))]).toEqual([3, [1, 2, 4]]);
  second.begin("one", "2020-01-02");
  second.add(passed(3));
  expect([second.nextSeed, second.runs.length, sumOf(second.runs).seeds]).toEqual([5, 1, 4]);
});

test("a campaign record has a separate entry for each version of the code", () => {
  const record = new CampaignRecord(undefined, 5, 1);
  record.begin("one", "2020-01-01");
  record.add(passed(1));
  record.begin("two", "2020-01-02");
  const violations = [{ checker: "bounds", atMs: 1, node: "n1", problem: "too much\nof it" }];
  record.add({ ...result, seed: 2, verdict: "failed", violations });
  expect(record.runs.map(({ version, firstSeed, failures }) => [version, firstSeed, failures.length])).toEqual([
    ["one", 1, 0],
    ["two", 2, 1],
  ]);
  expect(renderLog(record)).toContain("- Seed 2 with two, found by `bounds`: too much.");
});

test("the campaign log adds up the required and the excused deliveries", () => {
  const record = new CampaignRecord(undefined, 5, 1);
  record.begin("one", "2020-01-01");
  const deliveries = {
    "user-events": { required: 600, excused: { "the receiver stopped": { count: 3, missing: 1 } } },
  };
  for (const seed of [1, 2]) record.add({ ...passed(seed), deliveries });
  expect(renderLog(record)).toContain("| `user-events` | required | 1,200 |");
  expect(renderLog(record)).toContain("| `user-events` | excused: the receiver stopped | 6 | 2 |");
});

test("the campaign log lists the marked branches that no seed reached", () => {
  const record = new CampaignRecord(undefined, 200, 1);
  record.begin("one", "2020-01-01");
  const { marks, ...rest } = runSeed({ seed: 2, ticks: 200, twice: false });
  record.add({ ...rest, marks });
  const unreached = listMarks().filter((name) => renderLog(record).includes(`\n- ${name}`));
  expect(marks).not.toEqual([]);
  expect(unreached).toContain("a member is reaped");
  expect([...marks, ...unreached].sort()).toEqual([...new Set(listMarks())].sort());
});

test("a campaign refuses to resume a record with a different number of ticks per seed", () => {
  const path = join(folder, "record.json");
  const record = new CampaignRecord(path, 5, 1);
  record.save();
  expect(() => new CampaignRecord(path, 6, 1)).toThrow("is of 5 ticks a seed, not of 6");
});
