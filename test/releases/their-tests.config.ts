/** Chooses the tests of a release that use only its command and its public library. Runs in the release's folder. */

import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { sortLongestFirst } from "../support/runner/longest-first.ts";
import { canOpenShellSession } from "../support/system/shell-session.ts";
import { unwitnessedLibrary } from "./redirect.ts";
import { ResultsReporter } from "./results-reporter.ts";

const publicContracts = [
  "agent",
  "agent-files",
  "check-plugin",
  "check-results",
  "create-agent",
  "daily-operation",
  "{dashboard,dns,doctor}-instances",
  "dashboard-plugin",
  "dashboard-{access,agent,health,http,members,operation,sending}",
  "data-dir",
  "deploy",
  "deploy-{bystanders,start-first}",
  "dns-forwarding",
  "dns-plugin",
  "docker-plugin",
  "doctor",
  "drain-readers",
  "embed",
  "hosts-plugin",
  "instance-policy",
  "instances",
  "key-restart",
  "library-services",
  "lossy-query",
  "process-plugin",
  "programs",
  "restart-rollback",
  "rollout",
  "rpc",
  "rpc-socket-file",
  "run",
  "run-{records,signing}",
  "seed-commands",
  "services",
  "signed-versions",
  "template-plugin",
  "vocabulary",
  "wait-command",
  "webhook",
  "wrong-options",
];

/** These test the release's own clone, packages and tools. */
const ofTheRepository = [
  "agent-bundle",
  "container-image",
  "debian-package",
  "debian-service",
  "deploy-files",
  "example-failures",
  "faults",
  "floods",
  "launcher",
  "netns",
  "pools",
  "production-guide",
];

const include = [
  "test/interop/**/*.test.ts",
  `test/contracts/**/{${publicContracts}}.test.ts`,
  "test/simulation/{calls,call-concurrency,call-load,handler-errors,library-services,member-streams}.test.ts",
  "src/testing/*.test.ts",
  "src/plugins/runtime/bench.test.ts",
  "src/plugins/built-in/{check/check,monitoring/monitoring,nginx/nginx,*/options}.test.ts",
  "examples/recipes/*.test.ts",
];

const exclude = [
  `test/interop/**/{${ofTheRepository}}.test.ts`,
  // Its agents run on a copy of this system, where they cannot note that they are today's build.
  "test/interop/**/docker-plugin.test.ts",
  // It tests a downgrade, which needs a copy of the data directory.
  "test/interop/agent/later-fields.test.ts",
  // It tests a private function of the release.
  "test/interop/balancers/haproxy-socket.test.ts",
  // The pages use the default ports.
  ...(canOpenShellSession() ? [] : ["test/interop/**/runnable-pages.test.ts"]),
];

/** These starve the files beside them, or need an idle machine. Today's `vitest.config.ts` has the reasons. */
const alone = "test/interop/**/{demo,deploy-faults,nginx-routes}.test.ts";

/** Titles of tests that say nothing about today's build. */
const leftOut = [
  // It compares the hash of every simulated packet.
  "prints the output that docs/guides/SIMULATE.md shows",
];

/** Tests and built-in plugins import SerfError from its source. `instanceof` needs the class of today's build. */
const oneErrorClass = {
  name: "one-error-class",
  load(id: string) {
    if (!id.endsWith("/src/base/errors.ts")) return undefined;
    const [source, library] = [`${id}?source`, join(process.cwd(), unwitnessedLibrary)];
    return `export * from ${JSON.stringify(source)}; export { SerfError } from ${JSON.stringify(library)};`;
  },
};

/** It must not extend today's `BaseSequencer`, because the release's own version of Vitest runs it. */
class Sequencer {
  shard = (files) => files;
  sort = sortLongestFirst;
}

export default defineConfig({
  plugins: [oneErrorClass],
  resolve: {
    alias: [
      { find: "node:test", replacement: "vitest" },
      { find: /^serf-ts$/, replacement: join(process.cwd(), "dist/index.js") },
      { find: /^serf-ts\/(.+)$/, replacement: join(process.cwd(), "dist/$1/index.js") },
    ],
  },
  test: {
    root: process.cwd(),
    projects: [
      { extends: true, test: { name: "together", include, exclude: [...exclude, alone] } },
      { extends: true, test: { name: "alone", include: [alone], maxWorkers: 1, sequence: { groupOrder: 1 } } },
    ],
    testNamePattern: new RegExp(`^(?!.*(${leftOut.join("|")}))`),
    setupFiles: join(import.meta.dirname, "name-test-file.ts"),
    reporters: [new ResultsReporter()],
    sequence: { sequencer: Sequencer },
    silent: true,
    restoreMocks: true,
    unstubEnvs: true,
    server: { deps: { external: [/\/dist\//] } },
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 30_000 } },
    maxWorkers: 4,
  },
});
