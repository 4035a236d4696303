import { expect, test } from "vitest";
import { serfMember } from "../../../test/support/fakes/members.ts";
import { job } from "../../../test/support/fakes/run-server.ts";
import type { EventScript } from "../scripts/event-handler.ts";
import { chooseHandler, whyOccupied } from "./admission.ts";
import { HandlerReservations } from "./handler-reservations.ts";
import { newRecord } from "./run-records.ts";

const rival = { id: "a", name: "job", user: "ann", from: "ops", signer: "", nonce: "n", targets: 2 };
const reservation = { ...rival, sinceMs: 0, blocksOtherRuns: true, takesSignedRequest: true };
const claim = { id: "b", name: "job", concurrency: 1, sinceMs: 1_000, nowMs: 2_000 };

test("a rolling run's reservation on a handler expires within 30 seconds unless it is renewed", () => {
  let nowMs = 0;
  const reservations = new HandlerReservations(() => nowMs);
  reservations.addOrRenew(reservation);
  nowMs = 20_000;
  reservations.addOrRenew(reservation);
  nowMs = 40_000;
  expect(whyOccupied(claim, [], reservations.listActive())).toBe("held by the rolling run a of claimed:ann@ops");
  nowMs = 50_000;
  expect(whyOccupied(claim, [], reservations.listActive())).toBeUndefined();
});

test("a flood of unsigned reservations does not evict a blocking reservation on a handler", () => {
  const reservations = new HandlerReservations(() => 0);
  reservations.addOrRenew(reservation);
  for (let id = 0; id < 1_000; id++)
    reservations.addOrRenew({ ...reservation, id: String(id), blocksOtherRuns: false });
  expect([reservations.listActive(), reservations.get("0")]).toEqual([[reservation], undefined]);
});

test.each([
  ["before its reservation lets it run", 900, 1, undefined],
  ["at the start of its reservation lets it run", 1_000, 1, undefined],
  ["since its reservation began has overtaken it", 1_500, 1, "overtaken by run a"],
  ["beside it is allowed by the concurrency", 1_500, 2, undefined],
  ["from before the clock was set back lets it run", 9_000, 1, undefined],
])("a run with a reservation on a handler checks for rivals: another run %s", (_, scriptMs, concurrency, expected) => {
  expect(whyOccupied({ ...claim, concurrency }, [{ ...newRecord(rival, 0), scriptMs }], [])).toBe(expected);
});

test("a target keeps 256 reservations, and forgets the least recently renewed one first", () => {
  const reservations = new HandlerReservations(() => 0);
  for (const id of [...Array(256).keys(), 0, 256]) reservations.addOrRenew({ ...reservation, id: String(id) });
  expect([..."012"].map((id) => reservations.isActive(id))).toEqual([true, false, true]);
});

test.each([
  ["a running rival with a reservation counts once", "job", "a", undefined],
  ["a running rival and a waiting one fill it", "job", "c", "busy with run a"],
  ["a run of another handler does not count", "other", "c", undefined],
])("with a handler's concurrency of 2, %s", (_, name, id, expected) => {
  const run = { ...newRecord(rival, 0), name, phase: "running" } as const;
  expect(whyOccupied({ ...claim, concurrency: 2 }, [run], [{ ...reservation, id }])).toBe(expected);
});

test("a run is overtaken neither by its own script nor by that of another handler", () => {
  const runs = [{ id: "b" }, { name: "other" }].map((change) => ({
    ...newRecord(rival, 0),
    scriptMs: 1_500,
    ...change,
  }));
  expect(whyOccupied(claim, runs, [])).toBeUndefined();
});

const elsewhere = { ...job, members: { matches: () => false } };

test.each<[string, EventScript[], EventScript | string]>([
  ["gets the handler whose tags match", [elsewhere, job], job],
  [
    "cannot use a handler of user events",
    [{ ...job, filter: { event: "user", name: "job" } }],
    "no handler run:job. Add -event-handler=run:job=SCRIPT",
  ],
  [
    "cannot use a handler with a similar name",
    [{ ...job, filter: { event: "run", name: "jobs" } }],
    'no handler run:job. Did you mean "jobs"?',
  ],
  ["cannot use a handler for other tags", [elsewhere], "the tags of the handler run:job do not match this node"],
  ["is refused if two handlers apply", [job, job], "several handlers run:job apply. Keep one"],
  [
    "is refused if its handler has no script",
    [{ ...job, script: "" }],
    "the handler run:job has no script. Write -event-handler=run:job=SCRIPT",
  ],
])("a run %s", (_, scripts, expected) => {
  expect(chooseHandler(scripts, "job", serfMember("web-1"))).toMatchObject(
    typeof expected === "string" ? { problem: expected } : { handler: expected },
  );
});

test("the advice for a handler that is named with its prefix has the name alone", () => {
  expect(chooseHandler([job], "run:job", serfMember("a"))).toEqual({
    problem: expect.stringContaining('Did you mean "job"?'),
  });
  expect(chooseHandler([], "run:job", serfMember("a"))).toEqual({
    code: "no-handler",
    problem: expect.stringContaining("-event-handler=run:job="),
  });
});
