import { expect, test } from "vitest";
import { describeDeploy, describeMissing, describeServing } from "./run-wording.ts";

const deploy = { service: "shop", version: "1.3" };
const restart = { ...deploy, restart: true };
const progress = { targets: 2, done: 0, phases: [] };
const failing = (code: string, more = {}) => ({ failure: { node: "web-1", code, status: code, reason: "", ...more } });

test.each([
  [
    { problems: [{ code: "service-fault", fault: "its URL fails" }] },
    {},
    "Version 1.3 is installed, but its URL fails. Fix it, and deploy again.",
  ],
  [
    failing("script-failed", { check: { result: "HTTP 500", output: "no database" } }),
    {},
    "Version 1.3 failed its health check on web-1: HTTP 500, no database. Fix it, and deploy again.",
  ],
  [failing("lost"), {}, "The deploy of 1.3 has failed: web-1 stopped answering during the run."],
  [{ problems: [{ code: "missed", nodes: ["web-3"] }] }, {}, "The deploy of 1.3 has missed web-3."],
  [failing("interrupted"), {}, "The deploy of 1.3 was stopped."],
  [failing("refused", { reason: "busy" }), {}, "The deploy of 1.3 was refused: web-1: busy."],
  [{}, { state: "unknown", reason: "no result from b" }, "The deploy of 1.3 is not confirmed: no result from b."],
  [failing("failed", { reason: "no" }), { deploy: restart }, "The restart of 1.3 has failed: web-1: no."],
  [{}, { deploy: restart, progress: { ...progress, done: 2 } }, "Restarting 1.3: 2 of 2 members done."],
  [{}, { progress }, "Deploying 1.3: 0 of 2 members done. It pauses, or waits for healthy instances."],
])("a deploy with %j and %j is described as %j", (facts, run, wanted) => {
  const all = { counts: {}, unfinished: {}, problems: [], ...facts };
  expect(describeDeploy({ deploy, state: "failed", facts: all, ...run } as never)).toBe(wanted);
});

test.each([
  ["1.1 1.1 -1.3", "Version 1.1 still serves."],
  ["1.1 1.2 1.2", "Version 1.1 serves on web-1. Version 1.2 serves on web-2, web-3."],
  ["1.3 -1.1", ""],
  ["-1.1", ""],
])("after a failed deploy of 1.3, instances with the versions %s are described as %j", (versions, wanted) => {
  // An instance with a minus does not serve.
  const instances = versions
    .split(" ")
    .map((text, at) => ({ node: `web-${at + 1}`, serving: text[0] !== "-", tags: { version: text.replace("-", "") } }));
  expect(describeServing({ deploy, state: "failed" }, instances as never)).toBe(wanted);
});

test("a successful deploy names the members that have missed it", () => {
  const after = (release: string) =>
    describeMissing({ deploy, state: "ok" }, [{ node: "web-1", behind: { release } }, { node: "web-2" }] as never);
  expect([after("1.3"), after("1.4")]).toEqual(["The deploy of 1.3 has missed web-1, which is behind.", ""]);
});
