import { expect, test } from "vitest";
import type { ServiceVerdict } from "../../base/cluster/service-instance.ts";
import { InstanceChanges } from "./instance-changes.ts";

/**
 * Takes successive instance lists such as "a:down b:up:drained". Returns what the history says about checks for each
 * list after the first.
 */
function told(...lists: string[]): string {
  const changes = new InstanceChanges();
  const said = lists.map((list) => {
    const instances = list.split(" ").map((word) => {
      const [id = "", verdict, drained] = word.split(":");
      return {
        service: "shop",
        id,
        port: 80,
        verdict: verdict as ServiceVerdict,
        maintenance: drained && "serf deploy",
      };
    });
    return changes.diffInstances("web", instances).flatMap(([, change]) => Object.entries(change.instances ?? {}));
  });
  return said
    .slice(1)
    .flat()
    .flatMap(([health, keys]) => keys.map((key) => `${key} ${health}`))
    .join(", ");
}

test.each([
  ["its check", ["a:up", "a:down", "a:up"], "shop/a down, shop/a up"],
  ["a deploy", ["a:up", "a:down", "a:down:drained", "a:up:drained", "a:up"], "shop/a down, shop/a up"],
  ["a restart of its agent", ["a:down", "a:starting", "a:up"], "shop/a up"],
  ["a new instance", ["a:down", "a:down b:up:drained", "a:down b:up", "b:up", "b:up c:up"], "shop/b up"],
])("the history records a recovery by %s", (_, lists, expected) => {
  expect(told(...lists)).toBe(expected);
});

test("the history has no failure for a check that fails only during a deploy's drain, and no repeat after it", () => {
  expect(told("a:up", "a:down:drained", "a:up:drained", "a:up")).toBe("");
  expect(told("a:down", "a:down:drained", "a:down")).toBe("");
});

test("the history records a recovery from the time in which the dashboard did not run", () => {
  const changes = new InstanceChanges();
  const event = (down: string[], up: string[]) => ({ members: [{ name: "web" }], instances: { down, up } }) as never;
  changes.resume([event(["shop/a", "blog"], []), event([], ["blog"])]);
  const now = [
    { service: "shop", id: "a", port: 80, verdict: "up" },
    { service: "blog", id: "blog", port: 81, verdict: "up" },
  ] as const;
  expect(changes.diffInstances("web", now).flatMap(([, { instances }]) => instances?.up ?? [])).toEqual(["shop/a"]);
});

test("the history records once that a member is behind, that its update has failed, and that it is mended", () => {
  const changes = new InstanceChanges();
  const texts = ["", "pending", "pending", "failed", "failed", ""].flatMap((catchUp) => {
    const behind = catchUp ? { release: "1.2", handler: "deploy", isHeld: true, catchUp } : undefined;
    const shop = { service: "shop", id: "shop", port: 80, verdict: "up", tags: { version: "1.1" }, behind };
    return changes.diffInstances("web-1", [shop]).flatMap(([, one]) => one.changes.map(({ text }) => text));
  });
  expect(texts).toEqual([
    "was added",
    expect.stringMatching(/^is behind: .* 1\.1, .* 1\.2\. .*: serf deploy \S*web-1\S* shop 1\.2$/),
    expect.stringContaining("Its update has failed"),
    "is no longer behind",
  ]);
});
