import { describe, expect, test } from "vitest";
import { hexEncode } from "../../src/base/bytes.ts";
import { encodeConflictResponse } from "../../src/serf/members/name-vote.ts";
import type { SerfOptions } from "../../src/serf/options.ts";
import { SerfCluster, type SimulatedNode } from "../support/fakes/serf-cluster.ts";

/** Three joined nodes, and a fourth that comes under the name of the third. */
function withTwin(options: Partial<SerfOptions> = {}, seed = 1) {
  const cluster = new SerfCluster(seed);
  const nodes = cluster.startJoined(3);
  const twin = cluster.start("node-3", options);
  let shutdowns = 0;
  twin.serf.onShutdown(() => {
    shutdowns += 1;
  });
  twin.serf.join([nodes[0]!.host.address], true, () => undefined);
  return { cluster, nodes, twin, shutdowns: () => shutdowns };
}

function linesWith(node: SimulatedNode, text: string): string[] {
  return node.host.logger.lines.flatMap(({ level, message }) =>
    message.includes(text) ? [`${level} ${message}`] : [],
  );
}

describe("name conflicts", () => {
  test("a name conflict starts a vote, and the node in the minority shuts down", () => {
    const { cluster, nodes, twin, shutdowns } = withTwin();
    cluster.expectSoon(() => twin.serf.state === "shutdown", "the newcomer gives up", 20_000);
    cluster.network.run(30_000);
    expect(linesWith(twin, "(Resolution enabled: true)")).toHaveLength(1);
    expect(linesWith(twin, "minority in")).toEqual([
      "WARN serf: minority in name conflict resolution, quiting [0 / 2]",
    ]);
    expect(shutdowns()).toBe(1);
    for (const node of nodes) expect(node.serf.state).toBe("alive");
    expect(linesWith(nodes[0]!, "Got conflict resolution query for 'node-3'").length).toBeGreaterThan(0);
    expect(nodes[0]!.serf.members().find(({ name }) => name === "node-3")?.address).toBe(nodes[2]!.host.address);
  });

  test.each([1, 2, 3])("every member votes on a name conflict despite 25 % packet loss (seed %i)", (seed) => {
    const { cluster, twin } = withTwin({}, seed);
    cluster.network.setConditions({ loss: 0.25 });
    cluster.expectSoon(() => twin.serf.state === "shutdown", "the newcomer gives up", 20_000);
    expect(linesWith(twin, "minority in")).toEqual([
      "WARN serf: minority in name conflict resolution, quiting [0 / 2]",
    ]);
  });

  test("a node with a conflicting name keeps running if conflict resolution is off", () => {
    const { cluster, twin } = withTwin({ resolveNameConflicts: false });
    cluster.network.run(60_000);
    expect(twin.serf.state).toBe("alive");
    expect(linesWith(twin, "name conflict resolution")).toEqual([]);
  });

  test("the node that the majority knows keeps running during a name conflict", () => {
    const { cluster, nodes } = withTwin({ resolveNameConflicts: false });
    const holder = nodes[2]!;
    cluster.network.run(60_000);
    expect(holder.serf.state).toBe("alive");
    for (const line of linesWith(holder, "in name conflict")) expect(line).toMatch(/^INFO serf: majority/);
  });
});

describe("a name conflict with a lone node", () => {
  function meet(seed: number, laterMs: number, joiners: readonly ("original" | "clone")[]): string[] {
    const cluster = new SerfCluster(seed);
    const original = cluster.start("web");
    const addresses = ["10.0.0.1", "10.0.0.2"];
    const keep = ({ serf }: SimulatedNode) => serf.joining.keep({ addresses, replay: false, intervalMs: 30_000 });
    if (joiners.includes("original")) keep(original);
    cluster.network.run(laterMs);
    const clone = cluster.start("web");
    if (joiners.includes("clone")) keep(clone);
    cluster.network.run(180_000);
    return [original.serf.state, clone.serf.state];
  }

  test.each([1, 2, 3, 4])(
    "a clone that joins a lone node of the same name shuts down, and the older node stays (seed %i)",
    (seed) => {
      for (const laterMs of [500, 60_000]) expect(meet(seed, laterMs, ["clone"])).toEqual(["alive", "shutdown"]);
      expect(meet(seed, 60_000, ["original", "clone"])).toEqual(["alive", "shutdown"]);
    },
  );

  test("a lone node that joins a newer clone of itself keeps running, and so does the clone", () => {
    expect(meet(1, 60_000, ["original"])).toEqual(["alive", "alive"]);
  });
});

describe("name conflict responses", () => {
  test("a name conflict response encodes the member as HashiCorp Serf does, or nil if it is unknown", () => {
    const cluster = new SerfCluster(1);
    const node = cluster.start("a", { tags: { role: "web" } });
    // Written by go-msgpack from Serf's Member; nil is what is said of a name that is not known.
    expect(hexEncode(encodeConflictResponse(undefined))).toBe("06c0");
    expect(hexEncode(encodeConflictResponse(node.serf.localMember))).toBe(
      "068ba441646472a40a000001ab44656c656761746543757205ab44656c65676174654d617805ab44656c65676174654d696e02a44e616d65a161a4506f7274cd1f0aab50726f746f636f6c43757202ab50726f746f636f6c4d617805ab50726f746f636f6c4d696e01a653746174757301a45461677381a4726f6c65a3776562",
    );
  });
});
