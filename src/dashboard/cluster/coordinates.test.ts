import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { AgentMember } from "../../rpc/agent-member.ts";
import { Coordinates } from "./coordinates.ts";
import { MemberMap } from "./member-map.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["performance"] }));
afterEach(() => void vi.useRealTimers());

test.each([
  ["30 seconds", 1, 30_000],
  ["longer if reading them takes long", 1_000, 100_000],
])("the dashboard's coordinate cache lasts %s", async (_, callMs, cacheMs) => {
  const members = new MemberMap();
  members.replace(["a", "b"].map((name) => ({ name, status: "alive", tags: {} }) as AgentMember));
  const coordinate = vi.fn(async () => {
    vi.advanceTimersByTime(callMs);
    return { vec: [0], error: 0, adjustment: 0, height: 0 };
  });
  const coordinates = new Coordinates({ coordinate }, members);
  expect((await coordinates.list()).map(({ name }) => name).sort()).toEqual(["a", "b"]);
  vi.advanceTimersByTime(cacheMs);
  await coordinates.list();
  expect(coordinate).toHaveBeenCalledTimes(2);
  vi.advanceTimersByTime(1);
  await coordinates.list();
  expect(coordinate).toHaveBeenCalledTimes(4);
});
