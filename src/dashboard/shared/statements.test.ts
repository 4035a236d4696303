import { expect, test } from "vitest";
import type { AnnouncedInstance } from "../../base/cluster/service-instance.ts";
import { InstanceChanges } from "../history/instance-changes.ts";
import { readStoredStatement } from "./statements.ts";

const instance = (id: string, maintenance?: string): AnnouncedInstance => {
  return { service: "shop", id, port: 80, verdict: "up", maintenance };
};
const [a, b] = [instance("a"), instance("b")];

test.each([
  ["was added", "added", [], [a]],
  ["were added", "added", [], [a, b]],
  ["was removed", "removed", [a], []],
  ["were removed", "removed", [a, b], []],
  ["is in maintenance: was removed", "maintenance-began", [a], [instance("a", "was removed")]],
  ["are in maintenance", "maintenance-began", [a, b], [instance("a", ""), instance("b", "")]],
  ["is out of maintenance", "maintenance-ended", [instance("a", "")], [a]],
])("the history stores %j with the kind %s, which it derives for a record of 1.1.0", (text, kind, before, after) => {
  const changes = new InstanceChanges();
  changes.diffInstances("web", before);
  const stored = changes.diffInstances("web", after).flatMap(([, change]) => change.changes ?? []);
  expect(stored).toEqual([{ kind, services: expect.any(Array), text }]);
  expect(readStoredStatement({ services: [], text }).kind).toBe(kind);
});
