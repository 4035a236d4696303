import { expect, test } from "vitest";
import { causeOfReply, causeOfResult, encodeCause } from "./run-facts.ts";
import { resultRecord } from "./runs.ts";

// 1.1.0 sends exactly these reasons, so the test spells them out.
test.each([
  ["skipped", "dry run: has the handler", "would-run"],
  ["skipped", "skipped: it has this version. To repeat, add -force", "has-version"],
  ["ok", "skipped: it has this version. To repeat, add -force", "has-version"],
  ["skipped", "held", "renewed"],
  ["skipped", "draining", "draining"],
  ["skipped", "released", "released"],
  ["skipped", "cancelled by claimed:ann@lb-1", "cancelled"],
  ["skipped", "interrupted", "interrupted"],
  ["skipped", "stopped after 2 failures", "too-many-failures"],
  ["skipped", "stopped, because web-1 is overtaken by run 2", "overtaken"],
  ["skipped", "stopped after 3 drains: without a, b would have 0 available, and -min-available is 1", "below-minimum"],
  ["skipped", "stopped after waiting 1m0s: a is not alive", "blocked"],
  ["refused", "busy with run 2", "refused"],
  ["refused", "no handler run:job. Add -event-handler=run:job=SCRIPT", "no-handler"],
  ["refused", 'no handler run:jbo. Did you mean "job"?', "refused"],
  ["unreachable", "not a member", "unreachable"],
  ["unreachable", 'marked as failed. If it is gone, use "serf force-leave"', "was-down"],
  ["unknown", "draining", "under-way"],
  ["unknown", "no record: it did not start here, or the agent has forgotten it", "no-record"],
  ["unknown", "contact was lost: connection reset", "lost"],
  ["ok", "", "ok"],
  ["failed", "held", "failed"],
  ["failed", "exit status 3", "script-failed"],
  ["failed", "signal: killed", "script-failed"],
  ["failed", "not healthy after 1s: shop is down: exit status 1", "unhealthy"],
  ["timeout", "time limit of 1s exceeded", "timeout"],
  ["constructor", "", "unknown"],
])("a reply of 1.1.0 with the status %s and the reason '%s' has the code %s", (Status, Reason, code) => {
  expect(causeOfReply({ Reason, Status }).code).toBe(code);
});

test.each([
  ["claimed:ann@lb-1", { user: "ann", from: "lb-1", signer: "" }],
  ["claimed:lb-1", { user: "", from: "lb-1", signer: "" }],
  ["ann@example.com (signed)", { user: "", from: "", signer: "ann@example.com" }],
])("a reply of 1.1.0 names %s as the caller who has cancelled", (name, by) => {
  expect(causeOfReply({ Reason: `cancelled by ${name}`, Status: "failed" })).toEqual({ code: "cancelled", by });
});

test("the code and the facts of a reply count, whatever its reason says", () => {
  const cause = { code: "script-failed", check: { result: "HTTP 500", output: "no database" } } as const;
  expect(causeOfReply(resultRecord("failed", "cancelled by ann", { Cause: encodeCause(cause) }))).toEqual(cause);
});

test.each(["from-a-later-release", "renewed"])("a result with the code %s gets its status as the code", (Code) => {
  expect(causeOfResult({ Cause: { Code }, Reason: "", Status: "skipped" })).toEqual({ code: "skipped" });
});
