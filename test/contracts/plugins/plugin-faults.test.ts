import { expect, test } from "vitest";
import { findPluginFaults } from "../../../src/agent/doctor/plugin-faults.ts";

/** Each look finds the next state. The last one stays. */
function examine(...states: (readonly [state: string, problem?: string])[]) {
  const perform = async () => {
    const [state, problem = ""] = states.length > 1 ? states.shift()! : states[0]!;
    return { plugins: [{ instance: "web", plugin: "haproxy", state, problem }] };
  };
  return findPluginFaults({ perform }, true, states.length > 1 ? 10_000 : 300);
}

test("a plugin that waits for another one to start is not a problem", async () => {
  expect([await examine(["waiting"], ["running"]), await examine(["waiting"])]).toEqual([[], []]);
});

test("the doctor waits for a plugin's start, and reports its failure", async () => {
  expect(await examine(["starting"], ["failed", "no socket"])).toEqual([
    { kind: "plugin-failed", detail: "web (failed): no socket", plugin: { instance: "web", state: "failed" } },
  ]);
});

test("a plugin that waits for a failed one is a problem", async () => {
  expect(await examine(["waiting", "template failed"])).toMatchObject([{ kind: "plugin-failed" }]);
});
