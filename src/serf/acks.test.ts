import { describe, expect, test } from "vitest";
import { memberlistMember } from "../../test/support/fakes/members.ts";
import type { Coordinate } from "../coordinate/coordinate.ts";
import { SimulatedNetwork } from "../simulator/index.ts";
import { Acks } from "./acks.ts";
import { decodePingPayload, encodePingPayload } from "./ping-payload.ts";

const origin: Coordinate = { vec: [0, 0, 0, 0, 0, 0, 0, 0], error: 1.5, adjustment: 0, height: 10e-6 };

function createCoordinates(disableCoordinates = false) {
  const host = new SimulatedNetwork({ seed: 1 }).createHost({ address: "10.0.0.1" });
  const members = new Set(["self", "a", "b"]);
  const acks = new Acks({ nodeName: "self", disableCoordinates }, (name) => members.has(name), host);
  const answer = (name: string, roundTripMs: number, payload: Uint8Array) =>
    acks.pingCompleted(memberlistMember(name), roundTripMs, payload);
  const counter = (name: string) => host.metrics.counters.get(name);
  const log = () => host.logger.lines.map(({ level, message }) => `${level} ${message}`);
  return { host, acks, coordinates: acks.coordinates!, answer, counter, log };
}

describe("network coordinates in acks", () => {
  test("an ack carries the node's current coordinate and announces its support for pulls", () => {
    const { coordinates, answer } = createCoordinates();
    expect(decodePingPayload(coordinates.ackPayload())).toEqual({ coordinate: origin, supportsPull: true });
    answer("a", 50, encodePingPayload(origin));
    const moved = coordinates.find("self");
    expect(moved).not.toEqual(origin);
    expect(decodePingPayload(coordinates.ackPayload())).toEqual({ coordinate: moved, supportsPull: true });
  });

  test("a node keeps a member's latest coordinate until it forgets the member", () => {
    const { coordinates, answer, host } = createCoordinates();
    expect(coordinates.find("a")).toBeUndefined();
    const theirs = { ...origin, vec: [0.01, 0, 0, 0, 0, 0, 0, 0], error: 0.5 };
    answer("a", 50, encodePingPayload(origin));
    answer("a", 50, encodePingPayload(theirs));
    expect(coordinates.find("a")).toEqual(theirs);
    expect(host.metrics.samples.get("serf.coordinate.adjustment-ms")?.count).toBe(2);
    coordinates.forget("a");
    expect(coordinates.find("a")).toBeUndefined();
  });

  test("a coordinate from a node that is not a member is ignored", () => {
    const { coordinates, answer } = createCoordinates();
    answer("stranger", 50, encodePingPayload(origin));
    expect(coordinates.find("stranger")).toBeUndefined();
    expect(coordinates.find("self")).toEqual(origin);
  });

  test("an ack without a payload stores no coordinate and logs nothing", () => {
    const { coordinates, answer, log } = createCoordinates();
    answer("a", 50, new Uint8Array(0));
    expect(coordinates.find("a")).toBeUndefined();
    expect(log()).toEqual([]);
  });

  test.each([
    ["too few dimensions", { ...origin, vec: [0] }, 50],
    ["NaN", { ...origin, vec: [Number.NaN, 0, 0, 0, 0, 0, 0, 0] }, 50],
    ["infinity", { ...origin, height: Number.POSITIVE_INFINITY }, 50],
    ["a round trip that is too long", origin, 10_001],
  ])("a coordinate update with %s is rejected and counted", (_, theirs, roundTripMs) => {
    const { coordinates, answer, counter } = createCoordinates();
    answer("a", roundTripMs, encodePingPayload(theirs));
    expect(counter("serf.coordinate.rejected")).toBe(1);
    expect(coordinates.find("a")).toBeUndefined();
    expect(coordinates.find("self")).toEqual(origin);
  });

  test("a node distinguishes serf-ts members from HashiCorp Serf members by their acks", () => {
    const { acks, answer } = createCoordinates();
    const known = (name: string) => [acks.supportsPull(name), acks.isHashicorp(name)];
    expect(known("a")).toEqual([false, false]);
    answer("a", 50, acks.ackPayload());
    expect(known("a")).toEqual([true, false]);
    answer("a", 50, encodePingPayload(origin));
    expect(known("a")).toEqual([false, true]);
    answer("b", 50, new Uint8Array(0));
    expect(known("b")).toEqual([false, true]);
    acks.forget("a");
    expect(known("a")).toEqual([false, false]);
  });

  test("a node with coordinates disabled recognizes HashiCorp Serf, and does not mistake its own acks for it", () => {
    const { acks, answer } = createCoordinates(true);
    answer("a", 50, encodePingPayload(origin));
    answer("b", 50, acks.ackPayload());
    expect([acks.isHashicorp("a"), acks.isHashicorp("b"), acks.ackPayload().length]).toEqual([true, false, 0]);
  });

  test("repeated unreadable ack payloads from one member are logged only once", () => {
    const { answer, counter, log } = createCoordinates();
    for (let i = 0; i < 3; i++) answer("a", 50, Uint8Array.of(2, 0x80));
    answer("b", 50, Uint8Array.of(1, 0x84, 0xa3));
    expect(counter("serf.rejected.version")).toBe(3);
    expect(log()).toHaveLength(2);
    expect(log()[0]).toBe("ERR serf: Unsupported ping version: 2");
    expect(log()[1]).toMatch(/^ERR serf: Failed to decode coordinate from ping: /);
  });

  test("a coordinate with a round-trip time of zero is accepted and counted", () => {
    const { coordinates, answer, counter } = createCoordinates();
    answer("a", 0, encodePingPayload(origin));
    expect(counter("serf.coordinate.zero-rtt")).toBe(1);
    expect(coordinates.find("a")).toEqual(origin);
  });
});
