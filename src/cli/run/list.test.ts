import { expect, test } from "vitest";
import { emptyResult } from "../../client/runs/report.ts";
import type { ListedRun } from "../../client/runs/types.ts";
import { problemsOfReleasedText } from "../../platform/released-texts.ts";
import type { Terminal } from "../command.ts";
import { printRunList } from "./list.ts";

const deployed: ListedRun = {
  ...{ id: "1", name: "deploy", ok: true, state: "ok", problem: "", startedMs: 0 },
  ...{ signer: "", user: "root", from: "lb-1" },
  deploy: { service: "shop", version: "2" },
  targets: { count: 1, nodes: ["web-1"], unreported: [] },
  results: [emptyResult("web-1", "ok", "")],
};

function print(change: Partial<ListedRun>, format: string, screen?: object): string {
  const lines: string[] = [];
  const terminal = { screen, print: (line: string) => void lines.push(line) } as Terminal;
  const problems = problemsOfReleasedText(change.problem ?? "");
  printRunList({ runs: [{ ...deployed, problems, ...change }], unanswered: [] }, format, terminal);
  return lines.join("\n");
}

test.each<[Partial<ListedRun>, string]>([
  [{}, "root on lb-1 (unsigned)  ok  shop 2: 1 ok"],
  [{ signer: "ann" }, "ann (signed)  ok  shop 2: 1 ok"],
  [{ state: "running", user: "" }, "lb-1 (unsigned)  running  shop 2: 1 installed"],
  [
    {
      state: "failed",
      problem: "the members have the version, but no member sees http://shop/ work: HTTP 502 on web-1",
    },
    "failed  shop 2: 1 installed, but http://shop/ fails from every member: HTTP 502 on web-1",
  ],
  [
    { state: "unknown", problem: "The run had 3 targets. Only 1 reported it." },
    "unknown  shop 2: 1 ok. No result from 2 of 3 targets",
  ],
  [
    {
      state: "failed",
      problem: "The run has missed web-2. The run had 2 targets. Only 1 reported it.",
      targets: {
        count: 2,
        nodes: ["web-1", "web-2"],
        unreported: [{ node: "web-2", status: "unreachable", code: "was-down" }],
      },
    },
    "failed  shop 2: 1 ok, web-2 was down",
  ],
])("serf run -list words the run %j for a reader, and keeps its JSON", (change, end) => {
  expect(print(change, "text", {}).replace(/ {2,}/g, "  ").slice(-end.length)).toBe(end);
  expect(JSON.parse(print(change, "json")).runs[0]).toMatchObject({
    problem: change.problem ?? "",
    results: [{ status: "ok" }],
  });
});

test("serf run -list in a pipe has an unsigned caller as one word", () => {
  expect(print({}, "text").split("\n")[1]!.split(/ +/).slice(3, 5)).toEqual(["claimed:root@lb-1", "ok"]);
});
