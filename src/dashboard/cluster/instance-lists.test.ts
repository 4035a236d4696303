import { expect, onTestFinished, test, vi } from "vitest";
import { madeUpMember } from "../../../test/support/fakes/dashboard-stand-in.ts";
import { InstanceLists } from "./instance-lists.ts";

const behind = { release: "2", handler: "deploy", isHeld: true, catchUp: "off" };

function withShop(number: number, hash: string, version: string, more = {}) {
  const instances = [{ service: "shop", id: "shop", port: 80, verdict: "up", tags: { version }, ...more }] as const;
  return madeUpMember(number, { tags: { "serf.instances": hash }, instances });
}

test("a list is read again if its member may have fallen behind or be free again, and not otherwise", async () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  let members = [withShop(0, "a", "1"), withShop(1, "a", "1")];
  const lists = new InstanceLists(() => members);
  let reads = 0;
  const client = {
    async members({ name }) {
      reads += 1;
      return members.filter((one) => name.includes(one.name));
    },
  };
  const pollTwice = async () => {
    for (const _ of [1, 2]) {
      vi.advanceTimersByTime(2_000);
      await lists.refresh({ use: (_signal, call) => call(client) });
    }
    return lists.withInstances(members[0]).instances[0].behind;
  };
  await pollTwice();
  expect(reads).toBe(1);

  members = [withShop(0, "a", "1", { behind }), withShop(1, "b", "2")];
  expect(await pollTwice()).toEqual(behind);

  members = [withShop(0, "a", "1")];
  expect(await pollTwice()).toBeUndefined();
});
