/** The tests of releases that fail with today's build for a known reason. Mend every other failure. */

import type { Change } from "./changes.ts";

/**
 * `test` is the beginning of the file and titles, as the report prints them. The failure's message must contain
 * `shows`, so that the entry does not excuse another failure of the same test.
 */
export type Failure = readonly [test: string, shows: string | RegExp];

interface Difference {
  readonly versions: readonly string[];
  readonly reason: "wording" | "an addition" | "a corrected wrong result" | "an announced change";
  readonly what: string;
  readonly failures: readonly Failure[];
}

/**
 * These tests pass or fail by chance, or one announced change would fail many of them. So they are edited, and not
 * listed as failures. An edit takes the step that UPGRADING.md gives to users, or mends a race in the test.
 */
export const adaptations: readonly Change[] = [
  // `ask` has replaced a node's `query`.
  ...[
    "contracts/library/embed.test.ts",
    "contracts/library/lossy-query.test.ts",
    "fixtures/programs/embedded-node.ts",
    "../src/testing/fake-node.test.ts",
    "../src/testing/test-cluster.test.ts",
  ].map((file): Change => [["1.1.0"], file, /\.query\(/g, ".ask("]),
  // A node's `on` returns the node, so a signal removes the listener.
  ...[
    "contracts/library/embed.test.ts",
    "contracts/library/vocabulary.test.ts",
    "../src/testing/ownership.test.ts",
  ].map(
    (file): Change => [
      ["1.1.0"],
      file,
      /const (stop|listening) = (\w+|emitter\(\))\.on\(/g,
      `const $1 = ((...given) => {
        const removal = new AbortController();
        $2.on(...given, { signal: removal.signal });
        return () => removal.abort();
      })(`,
    ],
  ),
  // An agent takes options in place of a boolean.
  ...["agent/agent", "commands/daily-operation", "commands/doctor"].map(
    (file): Change => [
      ["1.1.0"],
      `contracts/${file}.test.ts`,
      /(\.userEvent\(.*), (true|false)\)/g,
      "$1, { coalesce: $2 })",
    ],
  ),
  [["1.1.0"], "contracts/agent/agent.test.ts", /(\.join\(\[.*\]), (true|false)\)/g, "$1, { replay: $2 })"],
];

export const differences: readonly Difference[] = [
  {
    versions: ["1.1.0"],
    reason: "an announced change",
    what: "The library's deprecated forms are removed, and an option of the wrong type throws.",
    failures: [
      ["test/contracts/agent/create-agent.test.ts > an agent with a snapshot reports its first rejoin", "onceTried"],
      ["test/contracts/library/vocabulary.test.ts > the legacy method names", "the options of userEvent must be"],
      ["test/contracts/library/wrong-options.test.ts", /must be (a plain object|true or false), is /],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "an announced change",
    what: "A stopping `haproxy` plugin does not prepare its leaving servers for a downgrade.",
    failures: [
      ["test/interop/balancers/haproxy-routes.test.ts > haproxy, installed > a plugin that stops leaves", "'DOWN'"],
      ["test/interop/balancers/haproxy-routes.test.ts > haproxy, newest > a plugin that stops leaves", "'DOWN'"],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "wording",
    what: "Messages name no release before 1.1.0.",
    failures: [
      [
        "test/contracts/commands/daily-operation.test.ts > if the agent does not know the question",
        "it is HashiCorp Serf",
      ],
      ["test/contracts/library/programs.test.ts > a program says why it is not attached", "is not a serf-ts agent"],
    ],
  },
];
