import { expect, test } from "vitest";
import type { PluginMember, PluginScheduler } from "../plugins/plugin.ts";
import { Restarts } from "./restarts.ts";

const scheduler = { after: () => () => {} } as unknown as PluginScheduler;
const member = (tags: Record<string, string>) => ({ name: "a", address: "", status: "alive", tags }) as PluginMember;

test.each([
  ["a node whose check fails stays down", { check: "down" }, { check: "down" }],
  ["a node whose maintenance has ended is back", { check: "down", "serf.maint": "" }, {}],
])("across an agent restart, %s until its first check result", (_, before, shown) => {
  const restarts = new Restarts(scheduler, () => {});
  const tagsShown = (tags: Record<string, string>) => restarts.follow(member(tags)).tags;
  tagsShown({ ...before, "serf.restarting": "" });
  expect([tagsShown({}), tagsShown({ check: "up" }), tagsShown({})]).toEqual([shown, { check: "up" }, {}]);
});
