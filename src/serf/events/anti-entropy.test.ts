import { describe, expect, test } from "vitest";
import { utf8Encode } from "../../base/bytes.ts";
import { SimulatedNetwork } from "../../simulator/index.ts";
import { AntiEntropy } from "./anti-entropy.ts";
import { EventHistory } from "./event-history.ts";

/** A node whose push/pulls end when the test says so. */
function createNode() {
  const network = new SimulatedNetwork({ seed: 1 });
  const host = network.createHost({ address: "10.0.0.1" });
  const history = new EventHistory(4_096, host);
  const underWay: (() => void)[] = [];
  const state = { hasPeers: true, asked: 0 };
  const pull = (done: () => void) => {
    state.asked += 1;
    underWay.push(done);
    return state.hasPeers;
  };
  const antiEntropy = new AntiEntropy({ history, pull }, host);
  const hear = (time: number, { byExchange = false } = {}) => {
    history.add(time, { name: "deploy", payload: utf8Encode(`${time}`) });
    antiEntropy.recordNewEvent(byExchange);
  };
  const hearAll = (from: number, to: number) => {
    for (let time = from; time < to; time++) hear(time);
  };
  return { network, host, state, antiEntropy, hear, hearAll, answer: () => underWay.shift()?.() };
}

describe("anti-entropy", () => {
  test("anti-entropy does not pull while no event is missing", () => {
    const { network, state, hear } = createNode();
    for (let time = 1; time <= 40; time++) {
      hear(time);
      network.run(100);
    }
    network.run(60_000);
    expect(state.asked).toBe(0);
  });

  test("anti-entropy gives gossip 200 ms to fill a gap in the events before it pulls", () => {
    const { network, host, state, hear } = createNode();
    hear(1);
    hear(3);
    network.run(199);
    hear(2);
    network.run(1_000);
    expect(state.asked).toBe(0);
    hear(5);
    network.run(199);
    expect(state.asked).toBe(0);
    network.run(201);
    expect(state.asked).toBe(1);
    expect(host.metrics.counters.get("serf.events.pulls")).toBe(1);
  });

  test("anti-entropy pulls once a second until two pulls in a row bring no new event", () => {
    const { network, state, hear, answer } = createNode();
    hear(1);
    hear(9);
    network.run(400);
    for (let time = 2; time < 7; time++) {
      expect(state.asked).toBe(time - 1);
      hear(time, { byExchange: true });
      answer();
      network.run(1_000);
    }
    expect(state.asked).toBe(6);
    answer();
    network.run(1_000);
    expect(state.asked).toBe(7);
    answer();
    network.run(60_000);
    expect(state.asked).toBe(7);
  });

  test("anti-entropy pulls after a burst of events, even without a gap, but not during the burst", () => {
    const { network, state, hearAll } = createNode();
    for (let time = 1; time < 1_000; time += 10) {
      hearAll(time, time + 10);
      network.run(100);
    }
    expect(state.asked).toBe(0);
    network.run(400);
    expect(state.asked).toBe(1);
  });

  test("anti-entropy pulls again if a pull gets no answer in two seconds, and ignores its late completion", () => {
    const { network, state, hear, answer } = createNode();
    hear(1);
    hear(3);
    network.run(400);
    network.run(1_700);
    expect(state.asked).toBe(1);
    network.run(300);
    expect(state.asked).toBe(2);
    network.run(500);
    answer();
    hear(2, { byExchange: true });
    network.run(1_200);
    expect(state.asked).toBe(2);
    network.run(300);
    expect(state.asked).toBe(3);
  });

  test("anti-entropy without other members stops trying to pull until a new event arrives", () => {
    const { network, state, hear } = createNode();
    state.hasPeers = false;
    hear(1);
    hear(3);
    network.run(60_000);
    expect(state.asked).toBe(1);
    hear(4);
    network.run(300);
    expect(state.asked).toBe(2);
  });

  test("anti-entropy does not pull after it is stopped", () => {
    const { network, state, antiEntropy, hear, answer } = createNode();
    hear(1);
    hear(3);
    network.run(400);
    antiEntropy.stop();
    answer();
    hear(9);
    network.run(60_000);
    expect(state.asked).toBe(1);
  });
});
