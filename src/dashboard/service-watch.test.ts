import { expect, test } from "vitest";
import { OutageLog } from "./history/outage-log.ts";
import { ServiceWatch } from "./service-watch.ts";

const memberWith = (name: string, maintenance?: string) => {
  const instances = [{ service: "shop", id: "shop", port: 80, verdict: "up", maintenance }];
  return { name, address: "10.0.0.1", status: "alive", tags: {}, instances };
};

test.each([
  ["has returned", undefined, 0],
  ["is drained too", "serf deploy", 1],
])("if events show all members drained, and the agent says that one %s, that counts", async (_, reason, count) => {
  const watch = {
    members: [memberWith("a", "serf deploy"), memberWith("b", "serf deploy")],
    lists: { complete: (member: object) => member },
    refresh: async () => void watch.members.splice(0, 1, memberWith("a", reason)),
  };
  const log = new OutageLog();
  await new ServiceWatch(watch as never, { followUp() {} } as never, log, new AbortController().signal).look();
  expect(log.list(0)[0]!.outages).toHaveLength(count);
});
