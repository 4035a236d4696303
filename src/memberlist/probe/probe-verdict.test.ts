import { describe, expect, it } from "vitest";
import { decideProbe, type Evidence } from "./probe-verdict.ts";

const ack: Evidence = { kind: "ack", atMs: 5 };
const nack: Evidence = { kind: "nack" };
const streamAck: Evidence = { kind: "stream-ack" };
const unsent: Evidence = { kind: "unsent" };
const timeUp: Evidence = { kind: "timeout" };

describe("the probe verdict", () => {
  it.each<[string, readonly Evidence[]]>([
    ["nothing was heard yet", []],
    ["only nacks came", [nack, nack, nack]],
    ["a stream was answered, but packets may still be", [streamAck]],
  ])("a probe stays undecided while %s", (_, evidence) => {
    expect(decideProbe(evidence, 3)).toEqual({ kind: "open" });
  });

  it.each<[string, readonly Evidence[]]>([
    ["at once", [ack]],
    ["after a nack", [nack, ack]],
  ])("an ack that arrives %s marks the probed member alive and improves the local health score", (_, evidence) => {
    expect(decideProbe(evidence, 3)).toEqual({ kind: "alive", by: "packet", healthDelta: -1 });
  });

  it("a probe that times out with only a TCP ack counts the member as alive", () => {
    expect(decideProbe([streamAck, timeUp], 3)).toEqual({ kind: "alive", by: "stream", healthDelta: -1 });
  });

  it("a probe whose ping could not be sent leaves the local health score unchanged", () => {
    expect(decideProbe([unsent, ack], 3)).toEqual({ kind: "alive", by: "packet", healthDelta: 0 });
  });

  it.each([
    [3, 0, 3],
    [3, 1, 2],
    [3, 3, 0],
    [3, 5, 0],
    [0, 0, 1],
    [0, 2, 1],
  ])(
    "a timed-out probe that expected %i nacks and got %i suspects the member and adds %i to the health score",
    (expected, came, healthDelta) => {
      const evidence = [...new Array<Evidence>(came).fill(nack), timeUp];
      expect(decideProbe(evidence, expected)).toEqual({ kind: "suspect", healthDelta });
    },
  );
});
