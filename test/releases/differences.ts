/** The tests of releases that fail with today's build for a good reason. Every other failure is a break: mend it. */

export interface Difference {
  readonly versions: readonly string[];
  /** The file and the titles, as the report prints them. */
  readonly test: string;
  /** A part of the failure's message. If the test fails in another way, the entry does not excuse it. */
  readonly shows: string;
  readonly reason: "wording" | "an addition" | "a corrected wrong result";
  readonly what: string;
}

const differential = "test/interop/differential/differential.test.ts > the differential scenario";

export const differences: readonly Difference[] = [
  {
    versions: ["0.2.0"],
    test: "test/e2e/process.test.ts > a program that is not well takes the tag back, one prints to the agent's output, and its end has the node leave",
    shows: "the check failed: exit code 1",
    reason: "wording",
    what: "The plugin `process` describes a failed check in the words of the plugin `check`.",
  },
  {
    versions: ["0.2.0"],
    test: "test/contracts/process-plugin.test.ts > programs > are checked by TCP and HTTP",
    shows: "http: the check failed: HTTP 503",
    reason: "wording",
    what: "The plugin `process` describes a failed check in the words of the plugin `check`.",
  },
  {
    versions: ["0.2.0"],
    test: "test/interop/addresses.test.ts > an agent that is told no address > starts on a host whose network is down, and says what that means",
    shows: "Waiting for one, and using 127.0.0.1 until then",
    reason: "wording",
    what: "The warning says that the agent waits for an address.",
  },
  {
    versions: ["0.2.0"],
    test: "src/plugins/check/check.test.ts > a warning of a Nagios plugin passes, is shown, and is told once",
    shows: '+     "passed_at"',
    reason: "an addition",
    what: "The status of a check has `passed_at`.",
  },
  ...[
    `${differential} > 'commands' > serf info`,
    `${differential} > 'commands' > serf info extra`,
    `${differential} > 'commands' > serf info -format=json`,
    `${differential} > 'encrypted' > serf info`,
    `${differential} > 'encrypted' > serf info -format=json`,
    `${differential} > 'start' > serf info`,
    "test/interop/go-client/go-client.test.ts > the Go client > gets the same from our agent as from Debian's, but for what docs/DIFFERENCES.md says",
  ].map(
    (test): Difference => ({
      versions: ["0.2.0"],
      test,
      shows: "last_failure",
      reason: "an addition",
      what: "The statistics have the section `join`.",
    }),
  ),
];
