import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readBalancerState, saveBalancerState } from "./saved-state.ts";

test("the loaded text of a pending change is read from and saved under the key `before`", async () => {
  const path = mkdtempSync(join(tmpdir(), "serf-ts-state-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  const file = join(path, "pools.json");
  const folder = { dataDirectory: async () => path, logger: console };
  const stored = { format: 2, config: "serf.cfg", pending: { mayStay: true, before: "old text", worker: 7 } };
  writeFileSync(file, JSON.stringify(stored));

  const state = await readBalancerState(folder, "serf.cfg", {}, "new text");
  expect(state?.pending).toEqual({ mayStay: true, loadedText: "old text", worker: 7 });
  rmSync(file);
  await saveBalancerState(folder, "serf.cfg", state!);
  expect(JSON.parse(readFileSync(file, "utf8"))).toEqual(stored);
});
