import { describe, expect, test } from "vitest";
import { SerfError } from "../../base/errors.ts";
import { SimulatedNetwork } from "../../simulator/index.ts";
import { EventPacer } from "./event-pacer.ts";

const range = (to: number) => Array.from({ length: to }, (_, index) => index);

function createPacer(perSecond = 1_000, waitingMax = 10_000) {
  const network = new SimulatedNetwork({ seed: 1 });
  const room = { has: true };
  const host = network.createHost({ address: "10.0.0.1" });
  const pacer = new EventPacer({ perSecond, waitingMax, hasRoom: () => room.has }, host);
  const sent: number[] = [];
  const outcomes: (string | undefined)[] = [];
  const admit = (from: number, to: number) => {
    for (let index = from; index < to; index++)
      pacer.admit(
        () => void sent.push(index),
        (error) => void outcomes.push(error?.code),
      );
  };
  return { network, room, pacer, sent, outcomes, admit };
}

describe("the event pacer", () => {
  test("the event pacer sends 64 events at once, then the rest in order at the configured rate", () => {
    const { network, sent, outcomes, admit } = createPacer();
    admit(0, 500);
    expect(sent).toHaveLength(64);
    expect(outcomes).toHaveLength(64);
    network.run(100);
    expect(sent.length).toBeGreaterThan(64 + 90);
    expect(sent.length).toBeLessThan(64 + 110);
    network.run(1_000);
    expect(sent).toEqual(range(500));
    expect(outcomes).toEqual(range(500).map(() => undefined));
  });

  test("the event pacer keeps to a rate of one event per second", () => {
    const { network, sent, admit } = createPacer(1);
    admit(0, 100);
    network.run(10_000);
    expect(sent.length).toBeGreaterThanOrEqual(64 + 9);
    expect(sent.length).toBeLessThanOrEqual(64 + 11);
  });

  test("the event pacer does not let a new event overtake a queued one", () => {
    const { network, sent, admit } = createPacer();
    admit(0, 70);
    network.run(3);
    admit(70, 71);
    network.run(100);
    expect(sent).toEqual(range(71));
  });

  test("the event pacer holds events while the broadcast queue is full", () => {
    const { network, room, sent, admit } = createPacer();
    room.has = false;
    admit(0, 3);
    network.run(1_000);
    expect(sent).toEqual([]);
    room.has = true;
    network.run(100);
    expect(sent).toEqual([0, 1, 2]);
  });

  test("the event pacer rejects an event when its queue is full", () => {
    const { network, sent, admit } = createPacer(1_000, 10);
    admit(0, 74);
    expect(() => admit(74, 75)).toThrow(
      expect.objectContaining({
        code: "TOO_MANY_USER_EVENTS",
        message: "10 user events wait to be sent already, at about 1000 a second",
      }),
    );
    network.run(100);
    expect(sent).toEqual(range(74));
  });

  test("the event pacer passes the error to the caller of each queued event that it discards", () => {
    const { network, pacer, sent, outcomes, admit } = createPacer();
    admit(0, 70);
    pacer.refuseWaiting(new SerfError("NOT_RUNNING", "the node leaves"));
    expect(outcomes.slice(64)).toEqual(range(6).map(() => "NOT_RUNNING"));
    network.run(1_000);
    expect(sent).toHaveLength(64);
  });

  test("the event pacer throws the error of an immediate send, and passes that of a queued send to its callback", () => {
    const { network, pacer, admit } = createPacer();
    const fail = () => {
      throw new SerfError("TOO_MANY_LARGE_MESSAGES", "later");
    };
    const outcomes: (string | undefined)[] = [];
    const done = (error?: SerfError) => void outcomes.push(error?.code);
    expect(() => pacer.admit(fail, done)).toThrow("later");
    admit(0, 64);
    pacer.admit(fail, done);
    network.run(100);
    expect(outcomes).toEqual(["TOO_MANY_LARGE_MESSAGES"]);
  });
});
