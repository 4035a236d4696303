import { expect, test } from "vitest";
import { offerFinish } from "./finish-offer.ts";

const on = (node: string, version: string, more = {}) =>
  ({ service: "shop", node, serving: true, tags: { version }, ...more }) as never;
const mixed = [on("web-1", "1.0"), on("web-2", "1.1"), on("web-3", "1.0")];

function offer(facts: object, { instances = mixed, rollback = [], state = "failed" } = {}) {
  const all = { unfinished: { "was-down": ["web-1"] }, problems: [], isFiltered: false, ...facts };
  return offerFinish({ state, deploy: { service: "shop", version: "1.1" }, facts: all } as never, instances, rollback);
}

test("a deploy without a filter is finished without one, even if a member has died during it", () => {
  const wanted = { version: "1.1", lacking: ["web-1", "web-3"], isFiltered: false };
  expect([offer({}), offer({ failure: { code: "lost" } })]).toEqual([wanted, wanted]);
});

test.each([true, undefined])("a deploy whose filter is %s is finished only on its own targets", (isFiltered) => {
  expect(offer({ isFiltered })).toEqual({ version: "1.1", lacking: ["web-1"], isFiltered: true });
});

test.each([
  ["has succeeded", {}, "ok"],
  ["was of a broken version", { failure: { code: "unhealthy" } }, "failed"],
])("a member that is behind is offered the release, if the last deploy %s", (_, facts, state) => {
  const behind = { release: "1.05", handler: "job" };
  const instances = [on("web-1", "1.0", { behind }), on("web-2", "1.0", { behind, health: "failed" })];
  const wanted = { version: "1.05", handler: "job", lacking: ["web-1"], isFiltered: true };
  expect(offer(facts, { instances, state })).toEqual(wanted);
});

test("a deploy with a filter is also finished on a member that began to match the filter during it", () => {
  expect(offer({ isFiltered: true, problems: [{ code: "missed", nodes: ["web-3"] }] })?.lacking).toEqual([
    "web-1",
    "web-3",
  ]);
});

test("a deploy can be confirmed if its lost member has returned with the version", () => {
  expect(offer({ unfinished: { lost: ["web-1"] } }, { instances: [on("web-1", "1.1")] })?.lacking).toEqual([]);
});

test.each([
  ["its missed member is still down", {}, { instances: [on("web-1", "1.0", { health: "failed" }), mixed[1]] }],
  ["it was a canary", { isFiltered: true }, { state: "ok" }],
  ["its script has failed", { failure: { code: "script-failed" } }, {}],
  ["it has broken the site", { problems: [{ code: "service-fault" }] }, {}],
  ["its version does not serve", {}, { instances: [mixed[0], on("web-2", "1.1", { serving: false })] }],
  ["it was a rollback", {}, { rollback: [{ version: "1.1" }] }],
])("the page does not offer to finish a deploy if %s", (_, facts, more) => {
  expect(offer(facts, more)).toBeUndefined();
});
