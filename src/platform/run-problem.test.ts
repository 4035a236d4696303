import { expect, test } from "vitest";
import { factsOfReleasedSummary, problemsOfReleasedText } from "./released-texts.ts";
import { describeServiceFault, missedProblem, missingReportsProblem } from "./run-problem.ts";

test("the sentences of problems still give 1.1.0 their facts", () => {
  const problems = [missedProblem(["web-1.example", "web-2"])!, missingReportsProblem(3, 1)];
  expect(problemsOfReleasedText(problems.map(({ text }) => text).join(" "))).toEqual(problems);
  expect(problemsOfReleasedText(describeServiceFault("no member sees http://a/ work: HTTP 502"))).toMatchObject([
    { code: "service-fault", fault: "http://a/ fails from every member: HTTP 502" },
  ]);
});

test("a run in the history of 1.1.0 is taken apart", () => {
  expect(factsOfReleasedSummary("1,200 ok, 1 failed. The run has missed b.", "a: exit status 3")).toEqual({
    counts: { ok: 1_200, failed: 1 },
    problems: [{ code: "missed", nodes: ["b"], text: "The run has missed b." }],
    failure: { node: "a", status: "failed", code: "script-failed", reason: "exit status 3" },
  });
  expect(factsOfReleasedSummary("No members match.")).toMatchObject({ counts: {}, problems: [{ code: "no-match" }] });
});
