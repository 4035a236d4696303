import { defineConfig, type TestUserConfig } from "vitest/config";
import { LongestFirst } from "./test/support/runner/longest-first.ts";
import { ShuffledFiles } from "./test/support/runner/shuffled-files.ts";
import { SummaryReporter } from "./test/support/runner/summary-reporter.ts";

/** `npm test` leaves out the projects with "-slow" in their names. These lists draw the line. */
const slowSimulations = [
  "test/simulation/{bursts,coordinates,crowd,dissemination,drains,experiments,fast-failure,instances}.test.ts",
  "test/simulation/{machines,member-streams,mutants,overload,scenarios,serf-reach,serf-seed-restart,serf-seeds}.test.ts",
  "test/simulation/{call-load,campaign-record,channels,congestion,library-services,membership-guards,programs}.test.ts",
  "test/simulation/{runs,serf-autoscaled,serf-catch-up,serf-large-messages,serf-snapshot,serf-succession}.test.ts",
  "test/simulation/{tcp-fallback,watch-streams}.test.ts",
];
const slowProperties = "test/properties/fuzz.test.ts";
const quickContracts = [
  "test/contracts/{agent,host,setup}/*.test.ts",
  "test/contracts/dashboard/{dashboard-http,dashboard-operation}.test.ts",
  "test/contracts/commands/demo-processes.test.ts",
  "test/contracts/deploys/{deploy-command,drain-consumers,restart-rollback}.test.ts",
  "test/contracts/library/{embed,exports,service-fetch-body,vocabulary,wrong-options}.test.ts",
  "test/contracts/plugins/{check-plugin,dns-plugin,hosts-plugin,plugin-state,template-plugin,webhook,webhook-outages}.test.ts",
  "test/contracts/rpc/{hostile-bytes,rpc}.test.ts",
  "test/contracts/runs/run-signing.test.ts",
  "test/contracts/services/{instance-fields,services}.test.ts",
];
const quickInterop =
  "test/interop/*/{agent-command,crash-report,demo-once,haproxy-agent,init-folder,life-of-a-member,plugin-upgrade,run-scripts}.test.ts";

/** CI runs these as an ordinary user, so none of their tests may need root. */
const unprivileged =
  "test/interop/*/{balancer-scripts,balancers,documentation,haproxy,haproxy-agent,runnable-pages}.test.ts";

/**
 * These files run one at a time.
 * - `demo` and `deploy-faults` start so many agents that tests beside them run out of time.
 * - `nginx-routes` stops its nginx, and the plugin can then take that of another test for its own.
 * - In `pools`, DNS clients wait 5 seconds for an agent's restart. On a busy machine, that takes longer.
 */
const alone = "test/interop/*/{demo,deploy-faults,nginx-routes,pools}.test.ts";

const fixedSeed = "test/support/runner/fixed-seed.ts";
const noIo = "test/support/runner/no-io.ts";

/** Loading the modules for each file would take longer than the tests. So a file must undo its changes of globals. */
const sharedModules = { isolate: false, restoreMocks: true, unstubEnvs: true };

/** These tests only compute. They run first, because they would take the time that real processes need. */
const virtualTime = {
  ...sharedModules,
  setupFiles: [fixedSeed],
  maxWorkers: "100%",
  // This limit only ends a test that hangs. A busy machine can take ten times as long as an idle one.
  testTimeout: 600_000,
  hookTimeout: 600_000,
  sequence: { groupOrder: 0 },
};

/** Each file has its own process, because fuzzing measures time and coverage. */
const properties = { ...virtualTime, setupFiles: [fixedSeed, noIo], isolate: true };

/** These tests mostly wait, so two cores serve many files. */
const realTime = {
  ...sharedModules,
  setupFiles: [fixedSeed],
  maxWorkers: 6,
  testTimeout: 120_000,
  hookTimeout: 120_000,
  expect: { poll: { timeout: 30_000 } },
  sequence: { groupOrder: 1 },
};

const realProcesses = { ...realTime, globalSetup: "test/support/runner/global-setup.ts" };

/** `.ci/run` names each slow project, so add a new one there too. */
const projects: Record<string, TestUserConfig> = {
  unit: { ...virtualTime, include: ["src/**/*.test.ts", "test/tidy/**/*.test.ts"], setupFiles: [fixedSeed, noIo] },
  properties: { ...properties, include: ["test/properties/**/*.test.ts"], exclude: [slowProperties] },
  "properties-slow": { ...properties, include: [slowProperties] },
  simulation: { ...virtualTime, include: ["test/simulation/*.test.ts"], exclude: slowSimulations },
  "simulation-slow": { ...virtualTime, include: slowSimulations },
  "swarm-slow": { ...virtualTime, include: ["test/simulation/swarm/**/*.test.ts"] },
  contracts: { ...realTime, include: quickContracts },
  "contracts-slow": {
    ...realTime,
    include: ["test/contracts/**/*.test.ts"],
    exclude: quickContracts,
    sequence: { groupOrder: 3 },
  },
  interop: { ...realProcesses, include: [quickInterop] },
  "interop-slow": {
    ...realProcesses,
    include: ["test/interop/**/*.test.ts"],
    exclude: [quickInterop, unprivileged, alone],
  },
  "interop-alone-slow": { ...realProcesses, include: [alone], maxWorkers: 1, sequence: { groupOrder: 2 } },
  "interop-slow-unprivileged": { ...realProcesses, include: [unprivileged] },
};

export default defineConfig({
  test: {
    reporters: ["default", new SummaryReporter()],
    sequence: { sequencer: process.argv.includes("--sequence.shuffle.files") ? ShuffledFiles : LongestFirst },
    coverage: {
      provider: "v8",
      include: ["src/**/*.ts"],
      exclude: ["src/dashboard/page/browser/**"],
      reporter: ["text", "html", "json-summary"],
      reportsDirectory: "out/coverage",
      reportOnFailure: true,
    },
    projects: Object.entries(projects).map(([name, settings]) => ({ test: { name, ...settings } })),
  },
});
