import { expect, onTestFinished, test, vi } from "vitest";

test("only the agent command trusts UV_THREADPOOL_SIZE, because a program may set it too late", async () => {
  vi.stubEnv("UV_THREADPOOL_SIZE", "64");
  vi.resetModules();
  onTestFinished(() => {
    vi.unstubAllEnvs();
    vi.resetModules();
  });
  const { countLookupThreads, startWideThreadPool } = await import("./thread-pool.ts");
  expect(countLookupThreads()).toBe(1);
  startWideThreadPool();
  expect(countLookupThreads()).toBe(31);
});
