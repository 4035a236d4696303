/** Released versions send or store these texts, and other code recognizes them. So their wording must not change. */

import { expect, test } from "vitest";
import { instanceKey, parseInstanceKey, replaceInstanceKeys } from "./instances.ts";
import { leaveReason } from "./programs/attach-messages.ts";

test("the reason with which a program leaves keeps its wording", () => {
  expect(leaveReason).toBe("it stops");
});

test.each([
  ["shop", "shop"],
  ["a.1", "shop/a.1"],
])("the instance %s of shop has the key %s, which is read back", (id, key) => {
  const written = instanceKey({ service: "shop", id });
  expect([written, parseInstanceKey(written)]).toEqual([key, { service: "shop", id }]);
  expect(replaceInstanceKeys(`${written}, ${written}: ready`, (_, service) => service)).toBe("shop, shop: ready");
});
