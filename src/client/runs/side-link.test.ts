import { expect, onTestFinished, test, vi } from "vitest";
import { SideLink } from "./side-link.ts";

test.each([
  [900, "released"],
  [1_100, undefined],
])("a caller that has given up waits a second: an answer after %i ms gives %s", async (delayMs, expected) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const link = new SideLink(async () => ({ watch: () => {} }) as never, AbortSignal.abort());
  const answer = link.use(() => new Promise((resolve) => setTimeout(resolve, delayMs, "released")));
  await vi.advanceTimersByTimeAsync(2_000);
  expect(await answer).toBe(expected);
});
