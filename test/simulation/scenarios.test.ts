import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import {
  drawScenario,
  runScenario,
  type Scenario,
  ScenarioRun,
  type Step,
  shrinkScenario,
} from "../../src/simulator/index.ts";

const regressions = join(import.meta.dirname, "regressions");

function failing(steps: readonly Step[], more: Partial<Scenario> = {}) {
  return runScenario({ ...more, steps: [...steps] }, { seed: 1 }).violations[0]?.problem;
}

describe("scenarios", () => {
  test("a scenario gives the same result for the same seed, and a different trace for another seed", () => {
    const hashes = new Set<string>();
    for (const seed of [1, 6, 10]) {
      const [first, second] = [0, 1].map(() => runScenario(drawScenario(seed, { ticks: 100 }), { seed }));
      expect(second).toEqual(first);
      expect(first!.verdict).toBe("passed");
      hashes.add(first!.traceHash);
    }
    expect(hashes.size).toBe(3);
  });

  test.each([
    [{ steps: [{ kind: "addNodes", count: 0 }] }, "steps.0.count: "],
    [{ steps: [{ kind: "explode" }] }, "steps.0.kind: "],
    [{ steps: [{ kind: "wait", ms: -1 }] }, "steps.0.ms: "],
    [{ steps: [{ kind: "loss", share: 2 }] }, "steps.0.share: "],
    [{ steps: [{ kind: "heal", nodes: ["n1"] }] }, "steps.0.nodes: "],
    [{ steps: [{ kind: "crash", nodes: ["n 1"] }] }, "steps.0.nodes.0: must be a name"],
    [{ network: { loss: "much" }, steps: [] }, "network.loss: "],
    [{}, "steps: "],
    [7, "the scenario: "],
  ])("the invalid scenario %j is rejected with the path of the wrong field", (given, place) => {
    expect(() => runScenario(given as Scenario)).toThrow(place);
  });

  test("a scenario reports the actual and the expected status when an expect step fails", () => {
    const start: Step[] = [
      { kind: "addNodes", count: 4 },
      { kind: "wait", ms: 5_000 },
      { kind: "crash", nodes: ["n4"] },
    ];
    expect(failing([...start, { kind: "expect", of: "n4", status: "failed", withinMs: 20_000 }])).toBeUndefined();
    expect(failing([...start, { kind: "expect", of: "n4", status: "failed", withinMs: 100 }])).toBe(
      "n1 lists n4 as alive, expected failed",
    );
    expect(failing([...start, { kind: "expect", of: "n9", status: "alive", at: ["n2"] }])).toBe(
      "n2 lists n9 as unknown, expected alive",
    );
  });

  test("the partition, leave, restart and pause steps of a scenario have their expected effects", () => {
    expect(
      failing(
        [
          { kind: "addNodes", count: 5, tags: { role: "web" } },
          { kind: "wait", ms: 5_000 },
          { kind: "partition", groups: [["n1..n2"], ["n3..n5"]] },
          { kind: "expect", of: "n1", status: "failed", at: ["n3..n5"], withinMs: 60_000 },
          { kind: "expect", of: "n2", status: "alive", at: ["n1"] },
          { kind: "heal" },
          { kind: "expect", of: "n1", status: "alive", at: ["all"], withinMs: 300_000 },
          { kind: "leave", nodes: ["n5"] },
          { kind: "expect", of: "n5", status: "left", withinMs: 10_000 },
          { kind: "restart", nodes: ["n4"], storage: "lost", address: "new" },
          { kind: "wait", ms: 20_000 },
          { kind: "expect", of: "n4", status: "alive", withinMs: 60_000 },
          { kind: "pause", nodes: ["n3"], forMs: 30_000 },
          { kind: "expect", of: "n3", status: "failed", at: ["n1", "n2", "n4"], withinMs: 25_000 },
          { kind: "expect", of: "n3", status: "alive", withinMs: 30_000 },
          { kind: "event", count: 3 },
          { kind: "query" },
          { kind: "setTags", nodes: ["n2"], tags: { role: "db" } },
          { kind: "rotateKey" },
          { kind: "calm" },
        ],
        { encrypted: true, snapshots: true },
      ),
    ).toBeUndefined();
  });
});

describe("nodes that share hosts", () => {
  const start: Step[] = [
    { kind: "addNodes", count: 7 },
    { kind: "wait", ms: 10_000 },
  ];

  test("simulated nodes on a shared host get separate ports, and stay alive in a partition of two hosts", () => {
    const run = new ScenarioRun({
      hosts: 3,
      steps: [...start, { kind: "partition", groups: [["n1"], ["n2"]] }, { kind: "wait", ms: 60_000 }],
    });
    while (run.advance());
    const { simulation, report } = run;
    expect(report.violations).toEqual([]);
    expect(simulation.nodes.map(({ endpoint }) => endpoint)).toEqual(
      ["1:7946", "2:7946", "3:7946", "1:7947", "2:7947", "3:7947", "1:7948"].map((place) => `10.0.0.${place}`),
    );
    // n3 and n6 reach both sides, and so nobody fails.
    const alive = simulation.nodes.map(({ serf }) => serf.members().filter(({ status }) => status === "alive").length);
    expect(alive).toEqual([7, 7, 7, 7, 7, 7, 7]);
    const { serf } = simulation.node("n4")!;
    expect(serf.memberlist.localMember.port).toBe(7947);
  });

  test("simulated nodes on a shared host lose power together, but crash individually", () => {
    const failed = (power: boolean, status: "alive" | "failed") =>
      failing(
        [
          ...start,
          { kind: "crash", nodes: ["n4"], power },
          { kind: "expect", of: "n4", status: "failed", at: ["n2"], withinMs: 60_000 },
          { kind: "expect", of: "n7", status, at: ["n2"], withinMs: 60_000 },
          { kind: "restart", nodes: ["n1", "n4", "n7"] },
          { kind: "calm" },
        ],
        { hosts: 3, snapshots: true },
      );
    expect(failed(false, "failed")).toBeUndefined();
    expect(failed(true, "alive")).toBeUndefined();
  });

  test("simulated nodes on one host recover from a port change, a name conflict and a partition", () => {
    for (const seed of [1, 2]) {
      const { violations } = runScenario(
        {
          hosts: 1,
          snapshots: true,
          steps: [
            ...start,
            { kind: "event", count: 40 },
            { kind: "restart", nodes: ["n3"], address: "new" },
            { kind: "intrude", name: "n5" },
            { kind: "wait", ms: 30_000 },
            { kind: "event", node: "n2", count: 2 },
            { kind: "partition", groups: [["n1"], ["n2"]] },
            { kind: "wait", ms: 20_000 },
            { kind: "event", node: "n6" },
            { kind: "calm" },
          ],
        },
        { seed },
      );
      expect(violations).toEqual([]);
    }
  });
});

describe("healthy pairs", () => {
  const wait = (ms: number): Step => ({ kind: "wait", ms });
  const call = { kind: "call", node: "n1", to: ["n2"] } satisfies Step;
  const work: Step[] = [{ kind: "event", node: "n1" }, { kind: "query", node: "n1" }, call, wait(20_000)];
  const cutOff = (name: string): Step => ({ kind: "partition", groups: [["n1"], [name]] });

  /** Returns the required events, answers and calls. All nodes stop at the end, so that no other rule requires any. */
  function required(faults: Step[], more: Partial<Scenario> = {}): unknown[] {
    const steps: Step[] = [{ kind: "addNodes", count: 3 }, wait(20_000), ...faults, ...work];
    const { deliveries, violations } = runScenario({ ...more, steps: [...steps, { kind: "crash", nodes: ["all"] }] });
    expect(violations).toEqual([]);
    return ["user-events", "query-answers", "calls"].map((name) => deliveries[name]?.required);
  }

  test.each<[string, Step[], number[]]>([
    ["a later stop excuses no delivery", [], [2, 3, 1]],
    ["a fault that has ended excuses no delivery", [cutOff("n2"), { kind: "heal" }, wait(6_000)], [2, 3, 1]],
    ["a cut link excuses only its two ends", [cutOff("n3")], [1, 2, 1]],
    ["a pause excuses only the paused member", [{ kind: "pause", nodes: ["n2"] }], [1, 2, 0]],
    ["an overloaded sender has no deadline", [{ ...call, payloadBytes: 1_000_000 }], [0, 0, 0]],
    [
      "a call has no deadline on a channel that an earlier fault has stalled",
      [{ kind: "latency", latency: 9_000 }, call, wait(100), { kind: "repair" }, wait(6_000)],
      [2, 3, 0],
    ],
  ])("%s", (_, faults, counts) => {
    expect(required(faults)).toEqual(counts);
  });

  test.each<[Partial<Scenario>, number[]]>([
    [{ profile: "wan", network: { latency: 240 } }, [2, 3, 1]],
    [{ profile: "local", network: { latency: 50 } }, [2, 3, 1]],
    [{ serf: { memberlist: { dissemination: "timer" } } }, [0, 3, 1]],
    [{ profile: "wan", network: { latency: 2_000 } }, [0, 0, 0]],
    [{ network: { loss: 0.3 } }, [0, 0, 0]],
    [{ processor: { packetMs: 100, connectionMs: 1_000 } }, [0, 0, 0]],
    [{ serf: { queryTimeoutMult: 1 }, network: { latency: 200 } }, [0, 0, 0]],
    [{ serf: { userCoalescePeriodMs: 10_000, userQuiescentPeriodMs: 8_000 } }, [0, 0, 0]],
  ])("a scenario with %j passes, and requires %j events, answers and calls", (settings, counts) => {
    expect(required([], settings)).toEqual(counts);
  });
});

describe("shrinking", () => {
  test("shrinking reduces a scenario to the minimum that still fails", () => {
    const scenario: Scenario = {
      encrypted: true,
      network: { latency: 5 },
      steps: [
        { kind: "addNodes", count: 9 },
        { kind: "event" },
        { kind: "wait", ms: 9_500 },
        { kind: "pause", nodes: ["n2", "n3", "n4"] },
        { kind: "query" },
        { kind: "calm" },
      ],
    };
    const fails = ({ steps }: Scenario) => steps.some((step) => step.kind === "pause" && step.nodes.includes("n3"));
    expect(shrinkScenario(scenario, fails)).toEqual({
      encrypted: false,
      network: {},
      steps: [{ kind: "pause", nodes: ["n3"] }],
    });
  });
});

describe("regression scenarios", () => {
  test.each(readdirSync(regressions))("the regression scenario %s causes no violation", (file) => {
    const scenario = JSON.parse(readFileSync(join(regressions, file), "utf8")) as Scenario;
    expect(runScenario(scenario).violations).toEqual([]);
  });
});
