import { expect, test } from "vitest";
import { emptyResult, rollOut } from "./rollout.ts";
import type { RunOptions } from "./types.ts";

/** A letter is a start, "." its end, and a space a pause. Upper-case nodes fail. */
test.each<[string, RunOptions, string]>([
  ["aBCde", {}, "aBCde....."],
  ["abcde", { batch: 2 }, "ab.. cd.. e."],
  ["abcde", { batch: "50%" }, "ab.. cd.. e."],
  ["ab", { batch: "1%" }, "a. b."],
  ["abCde", { batch: 2 }, "ab.. Cd.."],
  ["AbCde", { batch: 1, maxFailures: 1 }, "A. b. C."],
  ["abcde", { dryRun: true }, ""],
])("a rollout over the nodes %s with %o runs in the sequence '%s'", async (nodes, options, expected) => {
  let trace = "";
  let settled = "";
  await rollOut([...nodes], options, {
    ask: async (node, action) => {
      if (action === "dry-run") return emptyResult(node, "skipped", "");
      trace += node;
      await Promise.resolve();
      trace += ".";
      return emptyResult(node, node === node.toUpperCase() ? "failed" : "ok", "");
    },
    pause: async () => {
      trace += " ";
    },
    whyStop: () => undefined,
    settle: ({ node }) => {
      settled += node;
    },
  });
  expect([trace, settled]).toEqual([expected, nodes]);
});
