import { expect, test } from "vitest";
import { withFinalResult } from "./final-result.ts";

const run = (counts: object, failure?: object) => ({ state: "failed", facts: { counts, failure } }) as never;

test.each([
  [{ ok: 999, unknown: 1 }, { ok: 1_000 }, "history"],
  [{ ok: 2, skipped: 1 }, { failed: 1, ok: 1, skipped: 1 }, "history"],
  [{ ok: 3 }, { ok: 2 }, "members"],
  [{ failed: 1, ok: 1 }, { failed: 1, unknown: 1 }, "members"],
])("if the members report %j and the history has %j, the result comes from the %s", (members, history, source) => {
  expect(withFinalResult(run(members), run(history)).facts.counts).toEqual({ members, history }[source]);
});

test("a member that has died during its step is not blamed for its script when it returns", () => {
  const lost = { node: "web-1", code: "lost" };
  const after = (failure: object) => withFinalResult(run({ failed: 1 }, failure), run({ unknown: 1 }, lost));
  expect(after({ node: "web-1", code: "script-failed" }).facts.failure).toEqual(lost);
  expect(after({ node: "web-2", code: "script-failed" }).facts.failure.node).toBe("web-2");
  expect(after({ node: "web-1", code: "unhealthy", check: {} }).facts.failure.code).toBe("unhealthy");
});
