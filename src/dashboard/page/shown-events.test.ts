import { expect, test } from "vitest";
import { madeUpMember } from "../../../test/support/fakes/dashboard-stand-in.ts";
import { History } from "../history/history.ts";
import { InstanceChanges } from "../history/instance-changes.ts";
import { factsOf } from "../runs/run-facts.ts";
import { type ClusterEvent, type LogEntry, toSentence } from "../shared/cluster-event.ts";
import { describeForPage, splitChanges, withoutRepeatedSuspicions } from "./shown-events.ts";

const members = [madeUpMember(0)];
const present = [{ service: "shop" }] as never;

/** Takes events with the oldest first. Returns entries with the newest first, as the history does. */
function toEntries(events: readonly object[]): LogEntry[] {
  return events
    .map((event, number) => ({ number, event: { timeMs: 10_000 * number, ...event } as ClusterEvent }))
    .reverse();
}

function toRows(entries: readonly LogEntry[]): string[] {
  return splitChanges(entries).map(({ event }) => toSentence(describeForPage(event, present)).trim());
}

/** Returns the events for successive instance lists, such as "old=1.0 new=?". */
function eventsOf(...lists: string[]): object[] {
  const changes = new InstanceChanges();
  return lists.flatMap((list) => {
    const instances = list.split(" ").map((word) => {
      const [id, version] = word.split("=");
      return { service: "shop", id, port: 80, verdict: "up", tags: { version } };
    });
    return changes.diffInstances("web-1", instances).map(([, one]) => ({ kind: "member-update", members, ...one }));
  });
}

const replacement = ["The new instance of shop on web-1 was added", "shop 1.0 on web-1 was removed"];

test.each([
  ["a deploy, seen in two updates", ["old=1.0", "old=1.0 new=?", "new=1.1"], replacement],
  ["a deploy, seen in one update", ["old=1.0", "new=?"], replacement],
  ["a service without versions", ["old", "old new"], ["An instance of shop on web-1 was added"]],
])("the events of instances in %s", (_, lists, wanted) => {
  const [, ...rows] = toRows(toEntries(eventsOf(...lists))).reverse();
  expect(rows).toEqual(wanted);
});

test("the search of the history finds each row by the words that the page shows", () => {
  const outage = "shop is down: no instance works (agent failed on web-1, agent failed on web-2)";
  const entries = toEntries([
    ...eventsOf("old=1.0", "new=?", "other"),
    { kind: "member-update", members, instances: { down: ["shop/new"], up: [] } },
    { kind: "member-update", members: [], changes: [{ services: [], text: outage }] },
  ]);
  const history = new History();
  for (const { event } of entries) history.add("instances", event);
  expect(toRows(entries).filter((text) => history.find({ text }).length === 0)).toEqual([]);
});

test("the search of the history finds a run by its script's output, and by a member that was down", () => {
  const rows = [
    { node: "web-1", status: "unreachable", code: "was-down", reason: "", output: "" },
    { node: "web-2", status: "failed", code: "script-failed", reason: "", output: "no database\n" },
  ];
  const facts = factsOf({ rows, targets: { count: 2, nodes: ["web-1", "web-2"], unreported: [] }, problems: [] });
  const history = new History();
  history.add("runs", { timeMs: 1, kind: "run", id: "a", name: "backup", state: "failed", summary: "", facts });
  expect(["database", "was down"].map((text) => history.find({ text }).length)).toEqual([1, 1]);
});

test("a member's suspicions are merged until something else happens to that member", () => {
  const suspicion = { accusers: [{ name: "lb", sinceMs: 0 }] };
  const suspected = (at: number) => ({ kind: "member-suspicion", members: [{ ...madeUpMember(at), suspicion }] });
  const cleared = { kind: "member-suspicion", members };
  const entries = toEntries([suspected(0), cleared, suspected(0), suspected(1), suspected(0), suspected(0)]);
  expect(withoutRepeatedSuspicions(entries).map(({ number }) => number)).toEqual([5, 3, 1, 0]);
});
