import { defineConfig } from "vitest/config";

export default defineConfig({
  test: {
    include: ["test/deploys/*.test.ts"],
    fileParallelism: false,
    reporters: "verbose",
    testTimeout: 120_000,
    hookTimeout: 120_000,
  },
});
