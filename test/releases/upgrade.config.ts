import { defineConfig } from "vitest/config";

export default defineConfig({
  test: {
    include: ["test/releases/*.test.ts"],
    reporters: "verbose",
    // Each step builds on the one before it.
    bail: 1,
    testTimeout: 180_000,
    expect: { poll: { timeout: 30_000 } },
  },
});
