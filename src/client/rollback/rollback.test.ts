import * as fc from "fast-check";
import { expect, test } from "vitest";
import { deployOf, historyOf, playStory, storiesOf } from "../../../test/support/fakes/past-deploys.ts";
import { adviseAfter, planRollback, rollbackCommand } from "./rollback.ts";

function plan(history: ReturnType<typeof historyOf>, at = 0): string {
  const steps = planRollback(history[at]!, history);
  return steps.map(({ from, nodes, version }) => `${nodes}: ${from} to ${version}`).join("; ");
}

test.each([
  ["a canary does not spread", ["1 a b", "2 a:1", "3 a:2:failed"], "a: 3 to 2"],
  ["each member gets its own version", ["3 a:2 b:1:failed c:1:skipped"], "a: 3 to 2; b: 3 to 1"],
  ["a member with an unknown result may have changed", ["2 a:1:unknown b:1:unreachable"], "a: 2 to 1"],
  ["the canary returns with the rest", ["2 a:1", "2 a::has b:1"], "a,b: 2 to 1"],
  ["the canary returns if the rest has failed", ["2 a:1", "2 b:1:failed"], "a,b: 2 to 1"],
  ["a member that caught up returns to its own version", ["2 a:1", "3 a:2", "3 b:1"], "a: 3 to 2; b: 3 to 1"],
  [
    "a replaced canary that fails later does not spread",
    ["2 a:1", "1.1 a:2 b:1 c:1", "2 a:1.1 b:1.1:failed c:1.1:skipped"],
    "a,b: 2 to 1.1",
  ],
  ["a catch-up beside a canary concerns only its member", ["2 a:1 c:1", "3 a:2", "2 b:1"], "b: 2 to 1"],
  ["a return for only some does not offer what they left", ["2 a:1", "3 a:2 b:1:failed", "2 a:3 b:1"], "b: 2 to 1"],
  ["a member that fails beside a repair returns", ["2 a:1", "3 a:2:failed", "2 a b:1:failed"], "b: 2 to 1"],
  ["a return beside a canary keeps the canary's offer", ["2 a:1 b:1 c:1", "3 a:2", "1 b:2"], "a: 3 to 2"],
  ["a repeat settles an unknown result", ["2 a:1", "3 a:2:unknown", "3 a::has"], "a: 3 to 2"],
  ["a second canary that fails returns to the hotfix", ["2 a:1", "1.1 a:2 b:1", "2 a:1.1:failed"], "a: 2 to 1.1"],
  ["a second try returns, although the first is forgotten", ["1 a:2 b:2", "2 a:1 b:1:failed"], "a,b: 2 to 1"],
  ["a second try after a hotfix returns to the hotfix", ["2 a:1", "1 a:2", "1.1 a:1", "2 a:1.1"], "a: 2 to 1.1"],
  ["a failed deploy of the same version offers no older one", ["2 a:1", "2 a::failed"], ""],
  ["a failed deploy that touched no member offers no older one", ["2 a:1", "3 a:2:skipped"], ""],
  ["a retry that touched no member keeps the offer", ["2 a:1:failed", "2 a:1:skipped"], "a: 2 to 1"],
  ["a retry counts with its first attempt", ["2 a:1 b:1:failed", "2 a::has b:1:failed"], "a,b: 2 to 1"],
  ["a failed deploy of another version does not", ["2 a:1 b:1:failed", "3 a:2:skipped b:1:failed"], "b: 3 to 1"],
  ["deploys that changed nothing are skipped", ["2 a:1 b:1", "2 a::has b::has", "2 a b"], "a,b: 2 to 1"],
  ["the repair of a failed deploy changed nothing", ["2 a:1", "3 a:2:failed", "2 a"], "a: 2 to 1"],
  ["an abandoned version is not offered", ["1 a", "2 a:1", "1 a:2"], ""],
  ["a second rollback goes further back", ["2 a:1", "3 a:2", "4 a:3", "2 a:4"], "a: 2 to 1"],
  ["a version that is deployed again counts again", ["2 a:1", "1 a:2", "2 a:1"], "a: 2 to 1"],
  ["an unknown previous version hides older deploys", ["2 a:1", "3 a"], ""],
])("%s", (_, deploys, expected) => {
  expect(plan(historyOf(...deploys))).toBe(expected);
});

test("later deploys, other services and a deploy under way do not count", () => {
  const [last, first] = historyOf("2 a:1", "3 a:2");
  expect(plan([last!, first!], 1)).toBe("a: 2 to 1");
  const ofBlog = deployOf("9 a:3", 9);
  expect(plan([last!, { ...ofBlog, deploy: { ...ofBlog.deploy, service: "blog" } }])).toBe("a: 3 to 2");
  expect(planRollback({ ...last!, state: "running" })).toEqual([]);
});

test("a deploy that was refused does not offer to roll back the deploy that still runs", () => {
  const [refused, running] = historyOf("2 a:1", "3 a:2:refused");
  expect(planRollback(refused!, [refused!, { ...running!, state: "running" }])).toEqual([]);
});

test("the command names its members exactly, and keeps their names as text", () => {
  const run = { ...deployOf("3 web.1:2 $(x):1"), name: "job" };
  expect(rollbackCommand(planRollback(run))).toBe(
    String.raw`serf deploy -handler=job '-node=web\.1' shop 2 && serf deploy -handler=job '-node=\x{24}\x{28}x\x{29}' shop 1`,
  );
});

test("after a rollback whose URL still fails, the advice can restore the newer version", () => {
  const [back, bad] = historyOf("2 a:1", "1 a:2");
  expect(adviseAfter({ ...back!, state: "failed" }, [bad!])).toMatchObject({
    purpose: "If version 1 no longer works",
    steps: [{ nodes: ["a"], version: "2" }],
  });
});

test.each([
  ["selects only its member", ["2 a:1", "2 b:1:failed"]],
  ["skips the others", ["2 a:1", "2 a::has b:1:failed"]],
  ["follows a deploy that has missed its member", ["2 a:1 b::unreachable", "2 a::has b:1:failed"]],
  ["has lost contact", ["2 a:1", "2 a::has b:1:unknown"]],
])("the advice after a failed catch-up that %s begins with that member", (_, deploys) => {
  const history = historyOf(...deploys);
  expect(adviseAfter(history[0]!, history)).toMatchObject({
    steps: [{ nodes: ["b"], version: "1" }],
    forAll: { purpose: "To take version 2 off all members", steps: [{ nodes: ["a", "b"], version: "1" }] },
  });
});

test.each([
  ["failed on one of them", ["2 a:1 b:1:failed"]],
  ["completed a canary", ["2 a:1", "2 a::has b:1"]],
])("there is one advice for all members after a deploy that has %s", (_, deploys) => {
  const history = historyOf(...deploys);
  const { forAll, steps } = adviseAfter(history[0]!, history);
  expect([steps.flatMap(({ nodes }) => nodes), forAll]).toEqual([["a", "b"], undefined]);
});

test("no plan gives a member a version that it has never run", async () => {
  const holds = fc.property(storiesOf(..."1234"), (story) => {
    const { deploys, ran } = playStory(story);
    const history = historyOf(...deploys);
    for (const { nodes, version } of planRollback(history[0]!, history))
      for (const node of nodes) expect(ran[node]).toContain(version);
  });
  await fc.assert(holds, { numRuns: 2_000, seed: 1 });
});
