import { describe, expect, test } from "vitest";
import { SimulatedNetwork } from "../../simulator/index.ts";
import { EventOrder } from "./event-order.ts";

function createOrder(waitMs = 1_000, window = 512) {
  const network = new SimulatedNetwork({ seed: 1 });
  const host = network.createHost({ address: "10.0.0.1" });
  const told: string[] = [];
  const order = new EventOrder<string>({ waitMs, window }, host, (event) => void told.push(event));
  const take = (...times: number[]) => {
    for (const time of times) order.take(time, `${time}`, false);
  };
  return { network, order, told, take };
}

describe("event ordering", () => {
  test("events that arrive in Lamport order are delivered at once", () => {
    const { told, take } = createOrder();
    take(7, 8, 9);
    expect(told).toEqual(["7", "8", "9"]);
  });

  test("the first event is delivered at once, whatever its Lamport time", () => {
    const { told, order, take } = createOrder();
    take(300, 301);
    order.settleBefore(400);
    take(400);
    expect(told).toEqual(["300", "301", "400"]);
  });

  test("events held behind a gap are delivered in order when the missing event arrives", () => {
    const { told, take } = createOrder();
    take(1, 4, 3);
    expect(told).toEqual(["1"]);
    take(2);
    expect(told).toEqual(["1", "2", "3", "4"]);
  });

  test("an event behind a gap is delivered after the wait limit, and late events are delivered on arrival", () => {
    const { network, told, take } = createOrder();
    take(1, 4);
    network.run(500);
    take(6);
    network.run(499);
    expect(told).toEqual(["1"]);
    network.run(2);
    expect(told).toEqual(["1", "4"]);
    take(3, 2);
    expect(told).toEqual(["1", "4", "3", "2"]);
    network.run(500);
    expect(told).toEqual(["1", "4", "3", "2", "6"]);
  });

  test("an event far ahead releases the held events that fall outside the ordering window", () => {
    const { told, take } = createOrder(1_000, 10);
    take(1, 5, 100);
    expect(told).toEqual(["1", "5"]);
    take(99, 98, 97, 96, 95, 94, 93, 92, 91, 90);
    expect(told).toEqual(["1", "5", "90", "91", "92", "93", "94", "95", "96", "97", "98", "99", "100"]);
  });

  test("a node's own event is delivered at once, while events of other members stay in order", () => {
    const { order, told, take } = createOrder();
    take(1);
    order.take(4, "own", true);
    take(3, 5);
    expect(told).toEqual(["1", "own"]);
    take(2);
    expect(told).toEqual(["1", "own", "2", "3", "5"]);
  });

  test("events with the same Lamport time do not delay each other", () => {
    const { told, order, take } = createOrder();
    take(1);
    order.take(1, "1 of another", false);
    take(3);
    order.take(2, "2 of another", false);
    expect(told).toEqual(["1", "1 of another", "2 of another", "3"]);
  });

  test("events from a push/pull are merged in Lamport order with the held events", () => {
    const { order, told, take } = createOrder();
    take(1, 3, 4);
    const pulled = [2, 3, 4].map((time) => [time, `${time} of another`] as const);
    order.takeAll(pulled);
    expect(told).toEqual(["1", "2 of another", "3", "3 of another", "4", "4 of another"]);
  });

  test("events are delivered in arrival order if ordering is disabled", () => {
    const { told, take } = createOrder(0);
    take(1, 3, 2);
    expect(told).toEqual(["1", "3", "2"]);
  });

  test("a flush delivers the held events in Lamport order", () => {
    const { order, told, take } = createOrder();
    take(1, 9, 5);
    order.flush();
    expect(told).toEqual(["1", "5", "9"]);
  });

  test("event ordering delivers each event once if a listener sends an event during delivery", () => {
    const host = new SimulatedNetwork({ seed: 1 }).createHost({ address: "10.0.0.1" });
    const told: number[] = [];
    const order = new EventOrder<number>({ waitMs: 1_000, window: 512 }, host, (time) => {
      told.push(time);
      if (time === 2) order.take(4, 4, true);
    });
    for (const time of [1, 3, 2]) order.take(time, time, false);
    expect(told).toEqual([1, 2, 4, 3]);
  });
});

test("an event that begins to wait later gets its own full time", () => {
  const { network, take, told } = createOrder();
  network.run(10_000);
  take(1, 3);
  network.run(600);
  take(5, 2);
  network.run(999);
  expect(told).toEqual(["1", "2", "3"]);
  network.run(1);
  expect(told).toEqual(["1", "2", "3", "5"]);
});

test("settling an earlier time does not bring back a gap, and a late event is not kept", () => {
  const { network, order, take, told } = createOrder();
  take(5);
  order.settleBefore(2);
  take(6, 1);
  expect(told).toEqual(["5", "6", "1"]);
  take(8);
  network.run(1_000);
  expect(told.at(-1)).toBe("8");
});
