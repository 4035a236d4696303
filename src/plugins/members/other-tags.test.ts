/** Changes of tags that a plugin does not follow. */

import { appendFileSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { definePlugin } from "../plugin.ts";
import { type BenchMember, createPluginBench } from "../runtime/bench.ts";
import { KnownMembers } from "./known-members.ts";
import { MembersFile } from "./members-file.ts";

/** Starts a plugin that follows only the tag `role`. The `early` changes arrive during its start. */
async function start(early: BenchMember[] = [], others: BenchMember[] = []) {
  const folder = mkdtempSync(join(tmpdir(), "serf-tags-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const changed = vi.fn();
  let known!: KnownMembers;
  const plugin = definePlugin({
    ...{ name: "reader", description: "Reads members", options: {} },
    async start(context) {
      known = await KnownMembers.load({ ...context, dataDirectory: async () => folder }, undefined);
      known.followsTag = (key) => key === "role";
      known.onChange(changed);
      await known.save();
      return {};
    },
  });
  const bench = createPluginBench(plugin, { members: [{ name: "a" }, ...others] });
  onTestFinished(() => bench.stop());
  const started = bench.start();
  for (const member of early) bench.setMember(member);
  await started;
  const setBuild = (build: string) => {
    bench.setMember({ name: "a", tags: { build } });
    return bench.advance(200);
  };
  const savedTags = async () => (await new MembersFile(folder).read()).members![0]!.tags;
  return { bench, known, changed, folder, setBuild, savedTags };
}

test("another tag causes no update and no write of all members, but is listed and survives a crash", async () => {
  const { known, changed, folder, setBuild, savedTags } = await start();
  await setBuild("1");
  await setBuild("2");
  appendFileSync(join(folder, "tags.jsonl"), '{"dig');
  expect(changed).not.toHaveBeenCalled();
  expect(readFileSync(join(folder, "members.json"), "utf8")).not.toContain("build");
  expect([known.list()[0]!.tags, await savedTags()]).toEqual([{ build: "2" }, { build: "2" }]);
  await known.stop("stopped");
  expect([readdirSync(folder), await savedTags()]).toEqual([["members.json"], { build: "2" }]);
});

test.each<Partial<BenchMember>>([
  ...["role", "check", "weight", "svc.api", "serf.maint"].map((key) => ({ tags: { [key]: "1" } })),
  { name: "self" },
  { name: "new" },
  { status: "failed" },
  { address: "10.9.9.9" },
  { instances: [] },
])("another tag does not hide the change %j", async (change) => {
  const { bench, changed } = await start();
  bench.setMember({ name: "a", ...change, tags: { build: "1", ...change.tags } });
  expect(changed).toHaveBeenCalledOnce();
});

test("a member that joins and changes a tag during the plugin's start is reported", async () => {
  const { changed } = await start([{ name: "b" }, { name: "b", tags: { build: "1" } }]);
  expect(changed).toHaveBeenCalled();
});

test("tags that wait to be saved do not replace newer ones", async () => {
  const { bench, known, savedTags } = await start();
  bench.setMember({ name: "a", tags: { build: "1" } });
  bench.setMember({ name: "a", tags: { role: "db" } });
  await known.save();
  await bench.advance(200);
  expect(await savedTags()).toEqual({ role: "db" });
});

test("the journal does not apply to members that were written after it", async () => {
  const { folder, setBuild, savedTags } = await start();
  await setBuild("1");
  appendFileSync(join(folder, "members.json"), " ");
  expect(await savedTags()).toEqual({});
});

test("a full journal is replaced by a write of all members", async () => {
  const crowd = Array.from({ length: 1_000 }, (_, index) => ({ name: `b${index}` }));
  const { bench, folder, setBuild, savedTags } = await start([], crowd);
  for (const { name } of crowd) bench.setMember({ name, tags: { build: "1" } });
  await bench.advance(200);
  await setBuild("1000");
  expect([readdirSync(folder), await savedTags()]).toEqual([["members.json"], { build: "1000" }]);
});
