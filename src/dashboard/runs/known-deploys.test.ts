import { expect, test } from "vitest";
import type { ClusterEvent } from "../shared/cluster-event.ts";
import type { RunEntry } from "../shared/run.ts";
import { mergeKnownDeploys } from "./known-deploys.ts";

function entry(id: string, state: RunEntry["state"], more: Partial<RunEntry> = {}): RunEntry {
  const deploy = { service: "shop", version: id };
  return {
    id,
    name: "deploy",
    state,
    deploy,
    startedMs: Number(id),
    by: "",
    summary: "",
    facts: { counts: {} },
    ...more,
  };
}

function event(id: string, state: RunEntry["state"], timeMs = Number(id)): ClusterEvent {
  return { ...entry(id, state), kind: "run", timeMs };
}

const known = (sources: Partial<Parameters<typeof mergeKnownDeploys>[1]>) =>
  mergeKnownDeploys("shop", { own: [], listed: [], events: [], silent: [], ...sources });

test("a service has the deploys of all sources and the plain runs of their handlers, the newest first", () => {
  const others = [
    entry("5", "ok", { deploy: { service: "blog", version: "1" } }),
    entry("6", "ok", { deploy: undefined, name: "backup" }),
  ];
  const found = known({
    own: [entry("3", "failed")],
    listed: [...others, entry("4", "ok", { deploy: undefined }), entry("2", "ok")],
    events: [event("1", "ok", 9), event("2", "ok"), event("1", "running")],
  });
  expect(found.map(({ id, state }) => `${id} ${state}`)).toEqual(["4 ok", "3 failed", "2 ok", "1 ok"]);
});

test("the history supplies a result that the members have lost, but never calls a deploy running", () => {
  const found = known({ listed: [entry("1", "unknown")], events: [event("2", "running"), event("1", "ok")] });
  expect(found.map(({ state }) => state)).toEqual(["unknown", "ok"]);
});

test("the server's own deploy gives way to the members' records only if those have more results", () => {
  const withCounts = (counts: object) => [entry("1", "failed", { facts: { counts } })];
  const chosen = (own: object) => known({ own: withCounts(own), listed: withCounts({ ok: 2 }) })[0]!.facts.counts;
  expect(chosen({ ok: 1, unknown: 1 })).toEqual({ ok: 2 });
  expect(chosen({ ok: 1, failed: 1 })).toEqual({ ok: 1, failed: 1 });
});

test("a deploy without a result names the silent members", () => {
  const found = known({ listed: [entry("2", "unknown"), entry("1", "ok")], silent: ["web-2"] });
  expect(found.map(({ reason }) => reason)).toEqual(["no result from web-2", undefined]);
});

test("the server's own deploy keeps the rollback that was planned from the members' records", () => {
  const rollback = [{ service: "shop", handler: "deploy", from: "1", version: "0", nodes: ["web-1"] }];
  expect(known({ own: [entry("1", "ok")], listed: [entry("1", "ok", { rollback })] })).toMatchObject([{ rollback }]);
});
