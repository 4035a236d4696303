import { describe, expect, test } from "vitest";
import { serfMember } from "../../../test/support/fakes/members.ts";
import { SimulatedNetwork } from "../../simulator/index.ts";
import type { SerfMember } from "../members/member.ts";
import { type CoalesceOptions, EventPipeline } from "./event-pipeline.ts";
import type { MemberEventKind, SerfEvent } from "./events.ts";

const statuses = {
  "member-join": "alive",
  "member-update": "alive",
  "member-leave": "left",
  "member-failed": "failed",
  "member-reap": "left",
} as const;

/**
 * An event pipeline under virtual time. `told` lists each reported event: time, kind, and members or name and payload.
 */
function createPipeline(coalesce: CoalesceOptions["coalesce"]) {
  const network = new SimulatedNetwork({ seed: 1 });
  const told: string[] = [];
  const periods = {
    coalescePeriodMs: 3000,
    quiescentPeriodMs: 1000,
    userCoalescePeriodMs: 3000,
    userQuiescentPeriodMs: 1000,
  };
  const listen = (event: SerfEvent) => {
    const what =
      "members" in event
        ? event.members.map(({ name, tags }) => [name, ...Object.values(tags)].join(":")).join(",")
        : `${event.name} ${new TextDecoder().decode(event.payload)}`.trim();
    told.push(`${network.nowMs} ${event.kind} ${what}`);
  };
  const host = network.createHost({ address: "10.0.0.1" });
  const pipeline = new EventPipeline({ coalesce, ...periods }, host, listen);
  let lamportTime = 0;
  return {
    told,
    flush: () => pipeline.flush(),
    run: (ms: number) => network.run(ms),
    see: (kind: MemberEventKind, name: string, overrides: Partial<SerfMember> = {}) => {
      const address = `10.0.0.${name.charCodeAt(0)}`;
      pipeline.report({ kind, members: [serfMember(name, { address, status: statuses[kind], ...overrides })] });
    },
    send: (name: string, payload = "", options: { coalesce?: boolean; lamportTime?: number } = {}) => {
      lamportTime += 1;
      const event = { kind: "user", name, payload: new TextEncoder().encode(payload) } as const;
      pipeline.report({ ...event, coalesce: true, lamportTime, ...options });
    },
  };
}

describe("coalescing of member events", () => {
  test("leading coalescing delivers the first member event at once and merges those that follow closely", () => {
    const { told, see, run } = createPipeline("leading");
    see("member-join", "a");
    run(500);
    see("member-join", "b");
    run(500);
    see("member-join", "c");
    run(999);
    expect(told).toEqual(["0 member-join a"]);
    run(1);
    see("member-failed", "c");
    run(0);
    expect(told).toEqual(["0 member-join a", "2000 member-join b,c", "2000 member-failed c"]);
  });

  test("members that join in the same instant are coalesced into one event", () => {
    const { told, see, run } = createPipeline("leading");
    for (const name of ["a", "b", "c"]) see("member-join", name);
    run(0);
    expect(told).toEqual(["0 member-join a,b,c"]);
  });

  test("trailing coalescing holds every member event until the quiescent period has passed", () => {
    const { told, see, run } = createPipeline("trailing");
    see("member-join", "a");
    run(500);
    see("member-join", "b");
    run(999);
    expect(told).toEqual([]);
    run(1);
    expect(told).toEqual(["1500 member-join a,b"]);
  });

  test("a steady stream of member events is delivered after each coalesce period", () => {
    const joinSlowly = (coalesce: CoalesceOptions["coalesce"]) => {
      const { told, see, run } = createPipeline(coalesce);
      for (const name of ["a", "b", "c", "d", "e", "f", "g", "h", "i"]) {
        see("member-join", name);
        run(900);
      }
      run(1000);
      return told;
    };
    expect(joinSlowly("leading")).toEqual(["0 member-join a", "3900 member-join b,c,d,e", "7500 member-join f,g,h,i"]);
    expect(joinSlowly("trailing")).toEqual([
      "3000 member-join a,b,c,d",
      "6600 member-join e,f,g,h",
      "8200 member-join i",
    ]);
  });

  test("a tag update during a pending join is coalesced into one join with the current tags", () => {
    const { told, see, run } = createPipeline("leading");
    see("member-join", "a");
    run(100);
    see("member-join", "b");
    see("member-update", "b", { tags: { role: "web" } });
    run(1000);
    expect(told).toEqual(["0 member-join a", "1100 member-join b:web"]);
  });

  test("a member that fails and returns within a coalesce period is reported only if its tags changed", () => {
    const { told, see, run } = createPipeline("trailing");
    for (const name of ["a", "b"]) see("member-join", name);
    run(1000);
    for (const name of ["a", "b"]) see("member-failed", name);
    see("member-join", "a");
    see("member-join", "b", { tags: { role: "web" } });
    run(1000);
    expect(told).toEqual(["1000 member-join a,b", "2000 member-update b:web"]);
  });

  test("coalesced departures are delivered before coalesced joins", () => {
    const { told, see, run } = createPipeline("trailing");
    see("member-join", "old");
    run(1000);
    see("member-join", "new");
    see("member-failed", "old");
    run(1000);
    expect(told).toEqual(["1000 member-join old", "2000 member-failed old", "2000 member-join new"]);
  });

  test("the coalescer delivers each separate member update with its own tags", () => {
    const { told, see, run } = createPipeline("leading");
    see("member-join", "a");
    for (const role of ["web", "db"]) {
      run(1000);
      see("member-update", "a", { tags: { role } });
    }
    run(0);
    expect(told).toEqual(["0 member-join a", "1000 member-update a:web", "2000 member-update a:db"]);
  });

  test("a member update is not delivered again when another member's event is flushed", () => {
    const { told, see, run } = createPipeline("trailing");
    see("member-join", "a");
    run(1000);
    see("member-update", "a", { tags: { role: "web" } });
    run(1000);
    see("member-join", "b");
    run(1000);
    expect(told).toEqual(["1000 member-join a", "2000 member-update a:web", "3000 member-join b"]);
  });

  test("the coalescer delivers a new join of a member that was reaped", () => {
    const { told, see, run } = createPipeline("trailing");
    for (const kind of ["member-join", "member-leave", "member-reap", "member-join"] as const) {
      see(kind, "a");
      run(1000);
    }
    expect(told).toEqual(["1000 member-join a", "2000 member-leave a", "3000 member-reap a", "4000 member-join a"]);
  });

  test("the coalescer flushes early when 8,192 member events are pending", () => {
    const { told, see } = createPipeline("trailing");
    for (let index = 0; index < 8192; index++) see("member-join", `node-${index}`);
    expect(told).toHaveLength(1);
  });

  test("a coalescer flush delivers the pending events at once, and nothing follows later", () => {
    const { told, see, run, flush } = createPipeline("trailing");
    see("member-join", "a");
    flush();
    run(10_000);
    expect(told).toEqual(["0 member-join a"]);
  });
});

describe("coalescing of user events", () => {
  test("leading coalescing delivers the first user event of a name at once, then the last of a burst", () => {
    const { told, send, run } = createPipeline("leading");
    for (const payload of ["v1", "v2", "v3"]) {
      send("deploy", payload);
      run(100);
    }
    run(2000);
    send("deploy", "v4");
    run(0);
    expect(told).toEqual(["0 user deploy v1", "1200 user deploy v3", "2300 user deploy v4"]);
  });

  test("a user event with a new name is delivered at once, after the pending coalesced events", () => {
    const { told, send, run } = createPipeline("leading");
    send("deploy", "v1");
    run(100);
    send("deploy", "v2");
    run(100);
    send("restart");
    run(100);
    send("deploy", "v3");
    send("alarm", "", { coalesce: false });
    expect(told).toEqual([
      "0 user deploy v1",
      "200 user deploy v2",
      "200 user restart",
      "300 user deploy v3",
      "300 user alarm",
    ]);
  });

  test("coalesced user events are delivered in Lamport order", () => {
    const { told, send, run } = createPipeline("trailing");
    for (const [name, payload] of [
      ["a", "1"],
      ["b", "2"],
      ["a", "3"],
    ] as const)
      send(name, payload);
    run(1000);
    expect(told).toEqual(["1000 user b 2", "1000 user a 3"]);
  });

  test("trailing coalescing delivers only the user events with the newest Lamport time of each name", () => {
    const { told, send, run } = createPipeline("trailing");
    send("foo", "old", { lamportTime: 1 });
    send("foo", "new", { lamportTime: 2 });
    send("foo", "late", { lamportTime: 1 });
    send("bar", "one", { lamportTime: 2 });
    send("bar", "two", { lamportTime: 2 });
    run(1000);
    expect(told).toEqual(["1000 user foo new", "1000 user bar one", "1000 user bar two"]);
  });

  test("with trailing coalescing, a user event that is not coalesced overtakes the pending events", () => {
    const { told, send, run } = createPipeline("trailing");
    send("deploy");
    send("alarm", "", { coalesce: false });
    expect(told).toEqual(["0 user alarm"]);
    run(1000);
    expect(told).toEqual(["0 user alarm", "1000 user deploy"]);
  });

  test("a pending user event does not delay coalesced member events", () => {
    const { told, see, send, run } = createPipeline("trailing");
    see("member-join", "a");
    run(500);
    send("deploy");
    run(500);
    expect(told).toEqual(["1000 member-join a"]);
  });

  test("the coalescer forgets the oldest user event names when it tracks more than 8,192", () => {
    const { told, send, run } = createPipeline("leading");
    for (let index = 0; index <= 8193; index++) send(`event-${index}`);
    run(0);
    told.length = 0;
    send("event-8193", "again");
    run(0);
    expect(told).toEqual([]);
    send("event-0", "again");
    run(0);
    expect(told).toEqual(["0 user event-8193 again", "0 user event-0 again"]);
  });
});
