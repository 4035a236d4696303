import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { ClientEvent } from "../../client/events.ts";
import type { AgentMember } from "../../rpc/agent-member.ts";
import type { Cluster } from "./cluster.ts";
import { ClusterWatch } from "./cluster-watch.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["performance", "setTimeout", "clearTimeout"] }));
afterEach(() => void vi.useRealTimers());

test("the dashboard polls the agent again soon after a timeout", async () => {
  let isAway = false;
  const stats = async (): Promise<object> => {
    if (!isAway) return {};
    await new Promise((resolve) => setTimeout(resolve, 5_000));
    throw new Error("timeout");
  };
  const cluster = { stats, members: async () => [], events: () => [] } as unknown as Cluster;
  const watch = await ClusterWatch.start(cluster, { pollMs: 2_000 });
  isAway = true;
  await vi.advanceTimersByTimeAsync(7_000);
  expect(watch.problem).toBe("timeout");
  isAway = false;
  await vi.advanceTimersByTimeAsync(2_000);
  expect(watch.problem).toBeUndefined();
  watch.stop();
});

test("the dashboard notices an unreachable agent within seconds, even if member lists are slow", async () => {
  let isAway = false;
  const stats = async (): Promise<object> => {
    if (isAway) throw new Error("gone");
    return {};
  };
  const members = vi.fn(async () => {
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    return [];
  });
  const started = ClusterWatch.start({ stats, members, events: () => [] } as unknown as Cluster, { pollMs: 2_000 });
  await vi.advanceTimersByTimeAsync(30_000);
  const watch = await started;
  expect(members).toHaveBeenCalledTimes(2);
  isAway = true;
  await vi.advanceTimersByTimeAsync(2_000);
  expect(watch.problem).toBe("gone");
  watch.stop();
});

test("an older member list does not undo a newer member event in the dashboard", async () => {
  const two = (status: string): AgentMember => ({ name: "two", status, tags: {} }) as AgentMember;
  const lists = [[two("failed")], [two("failed")], [two("failed")]];
  const members = async (): Promise<readonly AgentMember[]> => {
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    return lists.shift()!;
  };
  async function* events(): AsyncGenerator<ClientEvent> {
    await new Promise((resolve) => setTimeout(resolve, 2_500)); // the second member list is being read
    yield { kind: "member-join", members: [two("alive")] };
  }
  const started = ClusterWatch.start({ stats: async () => ({}), members, events } as unknown as Cluster);
  await vi.advanceTimersByTimeAsync(5_000);
  const watch = await started;
  expect(lists).toHaveLength(1);
  expect(watch.members.get("two")?.status).toBe("alive");
  watch.stop();
});
