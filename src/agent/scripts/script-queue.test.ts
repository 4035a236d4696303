import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { serfMember } from "../../../test/support/fakes/members.ts";
import type { SerfEvent } from "../../serf/events/events.ts";
import type { EventScript } from "./event-handler.ts";
import { ScriptQueue, type Task } from "./script-queue.ts";

function handler(script: string): EventScript {
  return { filter: { event: "*", name: "" }, script };
}

function createQueue(eventsMax: number, bytesMax = 1_000): ScriptQueue<Task> {
  return new ScriptQueue({ eventsMax, memberEventsMax: eventsMax, bytesMax });
}

function userTask(number: number, bytes = 0): Task {
  const event: SerfEvent = {
    kind: "user",
    name: "a",
    payload: Buffer.alloc(bytes),
    lamportTime: number,
    coalesce: false,
  };
  return { handler: handler("user.sh"), event };
}

function memberTask(kind: "member-join" | "member-leave", ...names: string[]): Task {
  return { handler: handler(`${kind}.sh`), event: { kind, members: names.map((name) => serfMember(name)) } };
}

/** Returns a string such as "member-join a,b" or "user 7". */
function describeTask({ event }: Task): string {
  const about = "members" in event ? event.members.map(({ name }) => name).join(",") : event.lamportTime;
  return `${event.kind} ${about}`;
}

function drain(queue: ScriptQueue<Task>): string[] {
  const left: string[] = [];
  for (let task = queue.shift(); task !== undefined; task = queue.shift()) left.push(describeTask(task));
  return left;
}

describe("a full script queue", () => {
  test("a full script queue drops the oldest user event, however many member events are queued", () => {
    const queue = createQueue(2);
    for (const name of ["a", "b", "c"]) queue.push(memberTask("member-join", name));
    const dropped = [1, 2, 3].flatMap((number) => queue.push(userTask(number)));
    expect(dropped.map(describeTask)).toEqual(["user 1"]);
    expect(drain(queue)).toEqual(["member-join a", "member-join b", "member-join c", "user 2", "user 3"]);
  });

  test("a full script queue removes a member from an earlier event that a later event repeats", () => {
    const queue = createQueue(2);
    const tasks = [
      memberTask("member-join", "a", "b"),
      memberTask("member-leave", "a"),
      memberTask("member-join", "a"),
      memberTask("member-leave", "a", "b"),
    ];
    const dropped = tasks.flatMap((task) => queue.push(task));
    expect(dropped.map(describeTask)).toEqual(["member-leave a"]);
    expect(drain(queue)).toEqual(["member-join b", "member-join a", "member-leave a,b"]);
  });

  test("a script queue drops its oldest user events until their payloads fit", () => {
    const queue = createQueue(10, 100);
    const dropped = [40, 40, 20, 70].flatMap((bytes, index) => queue.push(userTask(index + 1, bytes)));
    expect(dropped.map(describeTask)).toEqual(["user 1", "user 2"]);
    expect(drain(queue)).toEqual(["user 3", "user 4"]);
    expect(queue.push(userTask(5, 100))).toEqual([]);
  });

  test("an emptied script queue accepts runs again without dropping any", () => {
    const queue = createQueue(1);
    queue.push(userTask(1));
    queue.clear();
    expect(queue.push(userTask(2))).toEqual([]);
    expect(queue.shift()).toBeDefined();
    expect(queue.push(userTask(3))).toEqual([]);
    expect(queue.length).toBe(1);
  });
});

test("a member list that scripts keep from joins and leaves ends up correct, however small the queue", async () => {
  const names = fc.uniqueArray(fc.constantFrom("a", "b", "c", "d"), { minLength: 1 });
  const step = fc.oneof(
    fc.record({ kind: fc.constantFrom("member-join" as const, "member-leave" as const), names }),
    fc.constant("user" as const),
    fc.constant("run" as const),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), fc.integer({ min: 1, max: 4 }), (steps, lengthMax) => {
      const queue = createQueue(lengthMax);
      const truth = new Set<string>();
      const list = new Set<string>();
      const runNext = (): boolean => {
        const task = queue.shift();
        if (task !== undefined && "members" in task.event) apply(list, task.event.kind, task.event.members);
        return task !== undefined;
      };
      for (const next of steps) {
        if (next === "run") runNext();
        else if (next === "user") queue.push(userTask(1));
        else {
          const task = memberTask(next.kind, ...next.names);
          queue.push(task);
          if ("members" in task.event) apply(truth, next.kind, task.event.members);
        }
        // The queue has at most one task for each script and member, plus the tasks that waited before it was full.
        expect(queue.length).toBeLessThanOrEqual(2 * lengthMax + 8);
      }
      while (runNext());
      expect([...list].sort()).toEqual([...truth].sort());
    }),
  );
});

function apply(list: Set<string>, kind: string, members: readonly { readonly name: string }[]): void {
  for (const { name } of members) {
    if (kind === "member-join") list.add(name);
    else list.delete(name);
  }
}
