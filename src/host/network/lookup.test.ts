import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { type LookupSources, queueLookups } from "./lookup.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const found = [{ address: "192.0.2.1", family: 4 }];

/** Names that begin with "silent" fail after ten seconds. */
async function answer(name: string) {
  if (!name.startsWith("silent")) return found;
  await new Promise((resolve) => setTimeout(resolve, 10_000));
  throw new Error("no answer");
}

function setUp({ inProcess = answer, inThread = answer }: Partial<LookupSources> = {}, threads = 1) {
  const sources = { inProcess: vi.fn(inProcess), inThread: vi.fn(inThread) };
  const find = queueLookups(sources, () => threads);
  return {
    askedOf: (source: keyof LookupSources) => sources[source].mock.calls.map(([name]) => name),
    /** Resolves to the names that are found within that time. */
    foundWithin: async (ms: number, ...names: string[]) => {
      const answered: string[] = [];
      void Promise.allSettled(names.map((name) => find(name, 0).then(() => answered.push(name))));
      await vi.advanceTimersByTimeAsync(ms);
      return answered;
    },
  };
}

test("names that are answered in time start no process", async () => {
  const { askedOf, foundWithin } = setUp();
  expect([await foundWithin(1_000, "a", "b", "c"), askedOf("inProcess")]).toEqual([["a", "b", "c"], []]);
});

test("silent names take only one thread, and other names pass them until that thread is free again", async () => {
  const { askedOf, foundWithin } = setUp();
  expect(await foundWithin(100, "silent-1", "silent-2", "silent-3", "a")).toEqual(["a"]);
  expect(await foundWithin(0, "b")).toEqual(["b"]);
  await vi.advanceTimersByTimeAsync(10_000);
  expect([await foundWithin(0, "c"), askedOf("inThread")]).toEqual([["c"], ["silent-1", "c"]]);
});

test("a name is found while other code occupies all threads", async () => {
  expect(await setUp({ inThread: () => answer("silent") }).foundWithin(700, "a")).toEqual(["a"]);
});

test("without a process, each name goes to a thread once", async () => {
  const { askedOf, foundWithin } = setUp({ inProcess: async () => undefined });
  expect(await foundWithin(700, "silent", "a")).toEqual(["a"]);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(askedOf("inThread")).toEqual(["silent", "a"]);
});

const answerAfter = (ms: number) => () => new Promise<typeof found>((resolve) => setTimeout(resolve, ms, found));

test("with an agent's threads, 60 names at once start no process if each takes 150 ms", async () => {
  const { askedOf, foundWithin } = setUp({ inThread: answerAfter(150) }, 7);
  const names = Array.from({ length: 60 }, (_, at) => `h${at}`);
  expect([await foundWithin(2_000, ...names), askedOf("inProcess")]).toEqual([names, []]);
});

test("a name leaves a long queue for a process after 1.5 seconds", async () => {
  const { askedOf, foundWithin } = setUp({ inThread: answerAfter(600) }, 2);
  expect([await foundWithin(1_500, ..."abcdefgh"), askedOf("inProcess")]).toEqual([[..."abcdgh"], [..."gh"]]);
});

test("beside a silent name, other names use the remaining threads", async () => {
  const { askedOf, foundWithin } = setUp({}, 3);
  await foundWithin(1_000, "silent");
  expect([await foundWithin(0, ..."abcd"), askedOf("inProcess")]).toEqual([[..."abcd"], ["silent"]]);
});

test("the failure of a process does not overrule a lookup that a thread still runs", async () => {
  const { foundWithin } = setUp({ inThread: answerAfter(900), inProcess: () => Promise.reject(new Error("unknown")) });
  expect(await foundWithin(900, "a")).toEqual(["a"]);
});
