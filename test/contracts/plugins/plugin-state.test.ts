import { mkdirSync, readFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { SerfError } from "../../../src/base/errors.ts";
import { savePluginState } from "../../../src/plugins/files/plugin-state.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

test("the last of several failed saves is repeated without a further call", async () => {
  const [folder, warn] = [`${await sandbox.folder()}/missing`, vi.fn()];
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const context = { dataDirectory: async () => folder, logger: { warn } as never };
  expect(await Promise.all([1, 2].map((number) => savePluginState(context, "a", [number])))).toEqual([false, false]);
  expect([vi.getTimerCount(), warn.mock.calls.length]).toEqual([1, 1]);
  mkdirSync(folder);
  vi.runAllTimers().useRealTimers();
  await expect.poll(() => readFileSync(`${folder}/a`, "utf8")).toBe("[2]");
});

test("an agent without a directory for plugins causes no warning", async () => {
  const warn = vi.fn();
  const dataDirectory = () => Promise.reject(new SerfError("NOT_SUPPORTED", "no directory"));
  await savePluginState({ dataDirectory, logger: { warn } as never }, "a", []);
  expect(warn).not.toHaveBeenCalled();
});
