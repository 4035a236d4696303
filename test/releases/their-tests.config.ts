/** Chooses the tests of a release that use only its command and its public library. Runs in the release's folder. */

import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { LongestFirst } from "../support/runner/longest-first.ts";
import { canOpenShellSession } from "../support/system/shell-session.ts";
import { isAtLeast } from "./builds.ts";
import { unwitnessedLibrary } from "./redirect.ts";
import { ResultsReporter } from "./results-reporter.ts";

const version = process.env["RELEASE_VERSION"];

const publicContracts = [
  "agent",
  "agent-files",
  "check-plugin",
  "create-agent",
  "dashboard-plugin",
  "dns-forwarding",
  "dns-plugin",
  "doctor",
  "embed",
  "hosts-plugin",
  "key-restart",
  "lossy-query",
  "process-plugin",
  "rpc",
  "rpc-socket-file",
  "run",
  "services",
  "template-plugin",
  "vocabulary",
  "wait-command",
  "webhook",
  ...(isAtLeast(version, "0.4.0")
    ? [
        "check-results",
        "dashboard-{access,agent,health,http,members,operation,sending}",
        "data-dir",
        "rollout",
        "run-{records,signing}",
        "seed-commands",
      ]
    : []),
  ...(isAtLeast(version, "0.5.0")
    ? ["{dashboard,dns,doctor}-instances", "deploy", "docker-plugin", "instances", "library-services", "wrong-options"]
    : []),
  ...(isAtLeast(version, "0.6.0")
    ? [
        "daily-operation",
        "deploy-{bystanders,start-first}",
        "drain-readers",
        "instance-policy",
        "programs",
        "signed-versions",
      ]
    : []),
  ...(isAtLeast(version, "1.0.0") ? ["restart-rollback"] : []),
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
  "test/{e2e,interop}/**/*.test.ts",
  `test/contracts/**/{${publicContracts}}.test.ts`,
  "test/simulation/{calls,call-concurrency,call-load,handler-errors,library-services,member-streams}.test.ts",
  "src/testing/*.test.ts",
  "src/plugins/{bench,runtime/bench}.test.ts",
  "src/plugins/{,built-in/}{check/check,monitoring/monitoring,nginx/nginx,*/options}.test.ts",
  "examples/recipes/*.test.ts",
];

const exclude = [
  `test/{e2e,interop}/**/{${ofTheRepository}}.test.ts`,
  ...(isAtLeast(version, "0.4.0") ? [] : ["test/e2e/dashboard-page.test.ts"]),
  // Its agents run on a copy of this system, where they cannot note that they are today's build.
  "test/interop/**/docker-plugin.test.ts",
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
  "prints what docs/SIMULATE.md shows",
  // This version does not make the agent write another line, so the result depends on timing. Later versions do.
  ...(version === "0.1.0" ? ["that nobody reads any more ends the agent"] : []),
  // This version sorts lines before it compares them, so it fails with any build if a random key begins with a digit.
  ...(version === "0.2.0" ? ["'docs/ENCRYPTION.md' works word by word"] : []),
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
    sequence: { sequencer: LongestFirst },
    silent: true,
    restoreMocks: isAtLeast(version, "0.5.0"),
    unstubEnvs: isAtLeast(version, "0.5.0"),
    server: { deps: { external: [/\/dist\//] } },
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 30_000 } },
    maxWorkers: 4,
  },
});
