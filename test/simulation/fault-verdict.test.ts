/** The verdict on real agents under faults, with made-up logs. */

import { expect, test } from "vitest";
import { Ledger } from "../faults/ledger.ts";
import { findBrokenPromises } from "../faults/verdict.ts";

/** `a` and `b` are serf-ts agents, and `h` is a HashiCorp agent. */
function verdict(sender: string, reporters: readonly string[], hit: readonly string[] = []): string[] {
  const ledger = new Ledger();
  for (const name of ["a", "b", "h"]) ledger.beginLife(name, name === "h" ? "debian" : "ours");
  const event = ledger.newEvent(sender);
  event.accept();
  for (const name of reporters) ledger.read(name, `Received event: user-event: ${event.name}\n`);
  return findBrokenPromises({ machines: [], ledger, hit: new Set(hit) });
}

test("a fault trial fails if an event is lost between healthy serf-ts agents", () => {
  expect(verdict("a", ["a", "b", "h"])).toEqual([]);
  expect(verdict("a", ["a", "h"])).toEqual(["1 deliveries between sound serf-ts agents are missing"]);
});

test("a lost event does not fail a trial if one side is HashiCorp Serf or was hit by the fault", () => {
  expect(verdict("a", ["a", "b"])).toEqual([]);
  expect(verdict("h", ["h"])).toEqual([]);
  expect(verdict("a", ["a"], ["b"])).toEqual([]);
});

test("a fault trial fails if a serf-ts agent reports an event twice", () => {
  expect(verdict("a", ["a", "b", "b"])).toEqual(["serf-ts agents reported 1 events twice"]);
});
