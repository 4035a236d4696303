import { defineConfig } from "vitest/config";
import { LongestFirst } from "./test/support/longest-first.ts";

/** A busy machine can make a real socket or process miss a deadline. The summary names each test that ran twice. */
const retriesInRealTime = 1;

export default defineConfig({
  test: {
    // By default, one processor stays idle.
    maxWorkers: "100%",
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        // Fast and deterministic: no sockets, no processes.
        test: {
          name: "unit",
          setupFiles: "test/support/fixed-seed.ts",
          include: ["src/**/*.test.ts", "test/{tidy,properties}/**/*.test.ts"],
          testTimeout: 60_000,
          sequence: { groupOrder: 0 },
        },
      },
      {
        // Single parts with real sockets on loopback, files and shells.
        test: {
          name: "contracts",
          setupFiles: "test/support/fixed-seed.ts",
          include: ["test/contracts/**/*.test.ts"],
          testTimeout: 60_000,
          retry: retriesInRealTime,
          sequence: { groupOrder: 0 },
        },
      },
      {
        // Whole clusters in virtual time: no sleeps, no sockets, much computing.
        test: {
          name: "simulation",
          setupFiles: "test/support/fixed-seed.ts",
          include: ["test/simulation/**/*.test.ts"],
          testTimeout: 60_000,
          // The files share their modules, which are loaded once for each worker. This halves the time.
          isolate: false,
          sequence: { groupOrder: 0 },
        },
      },
      {
        // New seeds in each run, for a minute, on all cores: after all others.
        test: {
          name: "swarm",
          include: ["test/swarm/**/*.test.ts"],
          testTimeout: 300_000,
          sequence: { groupOrder: 2 },
        },
      },
      {
        // Real processes: our agent and Debian's, joined over loopback.
        test: {
          name: "interop",
          include: ["test/{interop,e2e}/**/*.test.ts"],
          testTimeout: 120_000,
          hookTimeout: 120_000,
          globalSetup: "test/support/global-setup.ts",
          // The files change nothing in their own process that others use, and share its modules: a second less for each.
          isolate: false,
          retry: retriesInRealTime,
          // They wait four fifths of the time: two cores serve five.
          maxWorkers: 5,
          // After the fast ones, which would otherwise take the time that real processes need.
          sequence: { groupOrder: 1 },
        },
      },
    ],
  },
});
