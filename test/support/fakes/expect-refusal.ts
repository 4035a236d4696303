import { expect } from "vitest";
import type { FakeServer } from "./setup-server.ts";

/** Expects that a set-up command fails with these words, says that it has changed nothing, and is right about that. */
export async function expectRefusal(server: FakeServer, perform: () => Promise<object>, words: string): Promise<void> {
  const look = () => [server.listFiles(), server.running, [...server.containers], structuredClone(server.pools)];
  const before = look();
  const pattern = `${words}.*Nothing was changed|Nothing was changed.*${words}`;
  expect(await perform()).toEqual({ code: 1, output: expect.stringMatching(new RegExp(pattern, "s")) });
  expect(look()).toEqual(before);
}
