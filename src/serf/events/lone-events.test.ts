import { expect, test } from "vitest";
import { emptyBytes } from "../../base/bytes.ts";
import { SimulatedNetwork } from "../../simulator/index.ts";
import { LoneEvents, type OwnEvent } from "./lone-events.ts";

function createLone() {
  const network = new SimulatedNetwork({ seed: 1 });
  const host = network.createHost({ address: "10.0.0.1" });
  const done: string[] = [];
  const broadcasts = { events: { clear: () => done.push("clear") } };
  const received = { withdraw: ({ lamportTime }: OwnEvent) => done.push(`withdraw ${lamportTime}`) };
  const lone = new LoneEvents({ broadcasts } as never, received as never, host);
  const send = (lamportTime: number) =>
    lone.add({ name: "a", payload: emptyBytes, coalesce: false, lamportTime, atMs: host.clock.monotonicMs() });
  const end = (wasListed: boolean) => lone.end(wasListed).map(({ lamportTime }) => lamportTime);
  const log = () => host.logger.lines.map(({ level, message }) => `${level} ${message}`);
  return { network, lone, done, send, end, log };
}

test.each([
  [true, [1, 2], ["clear", "withdraw 1", "withdraw 2"]],
  [false, [], []],
])("a lone node that its first members list (%s) takes back its events %j", (wasListed, times, steps) => {
  const { done, end, log, lone, send } = createLone();
  for (const time of [1, 2]) send(time);
  expect(lone.isEmpty).toBe(false);
  expect([end(wasListed), done, log(), lone.isEmpty]).toEqual([times, steps, [], true]);
});

test("a lone node without events keeps the gossip of others", () => {
  const { done, end } = createLone();
  expect([end(true), done]).toEqual([[], []]);
});

test("a lone node keeps 512 events for ten minutes, and says how many it has dropped", () => {
  const many = createLone();
  for (let time = 1; time <= 514; time++) many.send(time);
  expect(many.end(true)).toEqual(Array.from({ length: 512 }, (_, at) => at + 3));
  expect(many.log()).toEqual([expect.stringMatching(/^WARN .* back in its cluster\. 2 user events .* too many/)]);
  const { end, network, send } = createLone();
  send(1);
  network.run(1);
  send(2);
  network.run(599_999);
  expect(end(true)).toEqual([2]);
});
