import { defineConfig } from "vitest/config";

export default defineConfig({
  test: {
    include: [process.env["DEPLOY_TESTS"]!],
    fileParallelism: false,
    maxConcurrency: 2,
    reporters: "verbose",
    testTimeout: 120_000,
    hookTimeout: 120_000,
  },
});
