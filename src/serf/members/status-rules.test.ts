import { describe, expect, test } from "vitest";
import { memberStatuses } from "./member.ts";
import { decideDeparture, decideJoin, decideLeave } from "./status-rules.ts";

describe("a leave intent", () => {
  test("a leave intent that is not newer than the member's status is ignored", () => {
    for (const status of memberStatuses) {
      expect(decideLeave({ status, statusTime: 5 }, 5, false)).toBe("ignore");
      expect(decideLeave({ status, statusTime: 5 }, 4, true)).toBe("ignore");
    }
  });

  test("a leave intent marks an alive member as leaving and a failed member as left", () => {
    expect(decideLeave({ status: "alive", statusTime: 5 }, 6, false)).toBe("leaving");
    expect(decideLeave({ status: "failed", statusTime: 5 }, 6, false)).toBe("left");
  });

  test("a leave intent for a leaving or left member only updates its status time", () => {
    expect(decideLeave({ status: "leaving", statusTime: 5 }, 6, false)).toBe("witness");
    expect(decideLeave({ status: "left", statusTime: 5 }, 6, false)).toBe("witness");
  });

  test("a node refutes a leave intent about itself, unless it is really leaving", () => {
    expect(decideLeave({ status: "alive", statusTime: 5 }, 6, true)).toBe("refute");
    // An equal time is refuted too: of two intents with the same time, members keep the one that arrived first.
    expect(decideLeave({ status: "alive", statusTime: 5 }, 5, true)).toBe("refute");
    expect(decideLeave({ status: "alive", statusTime: 5 }, 6, false)).toBe("leaving");
  });
});

describe("a join intent", () => {
  test("a join intent that is not newer than the member's status is ignored", () => {
    expect(decideJoin({ status: "leaving", statusTime: 5 }, 5)).toBe("ignore");
  });

  test("a newer join intent returns a leaving member to alive", () => {
    expect(decideJoin({ status: "leaving", statusTime: 5 }, 6)).toBe("alive");
  });

  test("a join intent for an alive, left or failed member only updates its status time", () => {
    for (const status of ["alive", "left", "failed"] as const)
      expect(decideJoin({ status, statusTime: 5 }, 6)).toBe("witness");
  });
});

describe("a departure", () => {
  test("a departure counts as a leave if the member announced it, and as a failure otherwise", () => {
    expect(decideDeparture("leaving", false)).toBe("left");
    expect(decideDeparture("leaving", true)).toBe("left");
    expect(decideDeparture("alive", true)).toBe("left");
    expect(decideDeparture("alive", false)).toBe("failed");
  });

  test("a member that has already left or failed does not depart again", () => {
    expect(decideDeparture("left", true)).toBeUndefined();
    expect(decideDeparture("failed", false)).toBeUndefined();
  });
});
