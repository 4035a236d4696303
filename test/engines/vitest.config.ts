import { defineConfig } from "vitest/config";

export default defineConfig({
  test: {
    include: ["test/engines/*.test.ts", "test/interop/{packaging/container-image,plugins/docker-plugin}.test.ts"],
    globalSetup: "test/engines/global-setup.ts",
    reporters: "verbose",
    // The files share one Docker and one network.
    fileParallelism: false,
    testTimeout: 600_000,
    hookTimeout: 600_000,
  },
});
