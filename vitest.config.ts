import { defineConfig } from "vitest/config";
import { LongestFirst } from "./test/support/runner/longest-first.ts";
import { SummaryReporter } from "./test/support/runner/summary-reporter.ts";

/** A busy machine can make a real socket or process miss a deadline. The summary names each test that ran twice. */
const retriesInRealTime = 1;

/** Loading the modules for each file would take longer than the tests. So a file must undo its changes of globals. */
const sharedModules = { isolate: false, restoreMocks: true, unstubEnvs: true };

export default defineConfig({
  test: {
    // By default, one processor stays idle.
    maxWorkers: "100%",
    reporters: ["default", new SummaryReporter()],
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        // Fast and deterministic: no sockets, no processes.
        test: {
          name: "unit",
          ...sharedModules,
          setupFiles: ["test/support/runner/fixed-seed.ts", "test/support/runner/no-io.ts"],
          include: ["src/**/*.test.ts", "test/tidy/**/*.test.ts"],
          testTimeout: 60_000,
          sequence: { groupOrder: 0 },
        },
      },
      {
        // Random input from fixed seeds. Each file has its own process, because fuzzing measures time and coverage.
        test: {
          name: "properties",
          setupFiles: ["test/support/runner/fixed-seed.ts", "test/support/runner/no-io.ts"],
          include: ["test/properties/**/*.test.ts"],
          testTimeout: 60_000,
          sequence: { groupOrder: 0 },
        },
      },
      {
        // Single parts with real sockets on loopback, files and shells.
        test: {
          name: "contracts",
          setupFiles: "test/support/runner/fixed-seed.ts",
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
          ...sharedModules,
          setupFiles: "test/support/runner/fixed-seed.ts",
          include: ["test/simulation/*.test.ts"],
          testTimeout: 60_000,
          sequence: { groupOrder: 0 },
        },
      },
      {
        // Whole clusters under faults that are drawn from fixed seeds.
        test: {
          name: "swarm",
          ...sharedModules,
          include: ["test/simulation/swarm/**/*.test.ts"],
          testTimeout: 600_000,
          sequence: { groupOrder: 0 },
        },
      },
      {
        // Real processes: our agent and Debian's, joined over loopback.
        test: {
          name: "interop",
          ...sharedModules,
          include: ["test/interop/**/*.test.ts"],
          testTimeout: 120_000,
          hookTimeout: 120_000,
          globalSetup: "test/support/runner/global-setup.ts",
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
