import { expect, test } from "vitest";
import { describeFailure, describeOutcome, nameCaller } from "../shared/run-texts.ts";
import { factsOf, factsOfReleasedEvent } from "./run-facts.ts";

/** Each result is "STATUS CODE REASON", of web-1, web-2 and so on. */
function factsAfter(results: string[], more = {}) {
  const rows = results.map((text, at) => {
    const [status, code = status, ...reason] = text.split(" ");
    return { node: `web-${at + 1}`, status, code, reason: reason.join(" "), output: "one\n\x1b[31mno database\n\n" };
  });
  const targets = { count: rows.length, nodes: rows.map(({ node }) => node), unreported: [] };
  return factsOf({ rows, targets, state: "failed", problems: [], ...more } as never);
}

const skipped = "skipped too-many-failures stopped after 1 failure";

test.each([
  [["unknown lost", skipped, skipped], "1 unknown, 2 skipped", "web-1 stopped answering during the run"],
  [["failed lost", "failed script-failed"], "2 failed", "web-2: no database"],
  [["ok", skipped], "1 ok, 1 skipped", "stopped after 1 failure"],
  [["unreachable was-down", "ok", "ok"], "2 ok, web-1 was down", ""],
  [["unreachable was-down", "skipped interrupted"], "1 skipped, web-1 was down", "Stopped by its caller"],
  [["refused refused busy"], "1 refused", "web-1: busy"],
])("a run with the results %j is shown as %j, with the reason %j", (results, outcome, failure) => {
  const facts = factsAfter(results);
  expect([describeOutcome(facts), describeFailure(facts)]).toEqual([outcome, failure]);
});

test("a run that is under way has no failure in a target that has not reported", () => {
  expect(factsAfter(["unknown", "unreachable was-down"], { state: "running" }).failure).toBeUndefined();
});

test("each target counts once, even if its name is not known", () => {
  const targets = { count: 2, nodes: ["web-1"], unreported: [] };
  expect(factsAfter(["ok", "unknown", "unknown"], { targets }).counts).toEqual({ ok: 1, unknown: 1 });
  expect(factsAfter(["ok"], { targets, state: "ok" }).counts).toEqual({ ok: 2 });
});

test.each([
  ["1,200 ok, 1 failed", "web-1: exit status 1", "1,200 ok, 1 failed", "web-1: exit status 1"],
  ["2 ok. The run has missed a. The run had 3 targets. Only 2 reported it.", undefined, "2 ok, a was down", ""],
  ["1 unreachable, 2 ok", 'a: marked as failed. If it is gone, use "serf force-leave"', "2 ok, a was down", ""],
  ["1 ok. The run had 2 targets. Only 1 reported it.", undefined, "1 ok, 1 unknown", ""],
  ["1 ok, 1 skipped. The run has missed b.", "b: cancelled by claimed:lb", "1 ok, 1 skipped", "Stopped by lb"],
  [
    "2 ok. the members have the version, but no member sees http://a/ work: HTTP 502",
    undefined,
    "2 ok. The version is installed, but http://a/ fails from every member: HTTP 502",
    "",
  ],
  [
    "1 failed",
    "a: The cutover has failed: not healthy after 5s: shop/a fails its check: HTTP 500 (output: no database)",
    "1 failed",
    "The new instance failed its health check on a: HTTP 500, no database",
  ],
])("the entry %j, %j in the history of 1.1.0 is shown as %j, %j", (summary, reason, outcome, failure) => {
  const facts = factsOfReleasedEvent({ summary, reason, by: "claimed:root@lb-1" });
  expect([describeOutcome(facts), describeFailure(facts)]).toEqual([outcome, failure]);
  expect(nameCaller(facts.caller!)).toBe("root on lb-1");
});
