import { expect, test } from "vitest";
import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { offerRollback } from "./rollback-offer.ts";

const step = { service: "shop", handler: "deploy", from: "1.1", version: "1.0", nodes: ["web-1", "web-2"] };
const on = (node: string, version: string, more: Partial<ListedInstance> = {}) =>
  ({ service: "shop", node, serving: true, tags: { version }, ...more }) as ListedInstance;
const old = [on("web-1", "1.0"), on("web-2", "1.0")];

test.each([
  ["all instances have its version", old],
  ["the new instance does not serve", [...old, on("web-1", "1.1", { serving: false })]],
  ["only other members and services differ", [...old, on("web-3", "1.1"), on("web-1", "7", { service: "api" })]],
])("the page offers no rollback if %s", (_, instances) => {
  expect(offerRollback({ state: "failed", rollback: [step] }, instances)).toEqual({
    steps: [],
    note: "Version 1.0 still serves.",
  });
});

test.each([
  ["a new instance serves", [...old, on("web-1", "1.1")]],
  ["nothing serves on one of its members", [on("web-1", "1.0", { serving: false }), on("web-2", "1.0")]],
  ["no instance is known", []],
])("the page offers the rollback if %s", (_, instances) => {
  expect(offerRollback({ state: "failed", rollback: [step] }, instances)).toEqual({ steps: [step], note: "" });
});

test("the page has no note for a deploy without a plan, or for a successful one that was rolled back", () => {
  expect(offerRollback({ state: "failed" }, old)).toEqual({ steps: [], note: "" });
  expect(offerRollback({ state: "ok", rollback: [step] }, old)).toEqual({ steps: [], note: "" });
});
