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

const token = "token-of-tests";
const bearer = `Authorization: "Bearer ${token}"`;

/** The dashboard needs a token. So these tests set one, and send it unless they send their own header. */
const tokenChanges: readonly (readonly [file: string, released: string | RegExp, mended: string])[] = [
  ["support/fakes/dashboard.ts", "const common = {", `const common = { token: "${token}",`],
  [
    "support/fakes/dashboard.ts",
    "...length, ...headers",
    `...length, ...(!headers.Cookie && { ${bearer} }), ...headers`,
  ],
  ["support/fakes/dashboard.ts", "fetch(url, { headers,", `fetch(url, { headers: { ${bearer}, ...headers },`],
  ...[
    "contracts/commands/daily-operation.test.ts",
    "contracts/dashboard/dashboard-health.test.ts",
    "contracts/dashboard/dashboard-instances.test.ts",
    "contracts/dashboard/dashboard-plugin.test.ts",
    "contracts/library/library-services.test.ts",
    "contracts/runs/run-records.test.ts",
    "contracts/services/check-results.test.ts",
    "interop/dashboard/dashboard-deploy.test.ts",
    "interop/dashboard/dashboard-instances.test.ts",
    "support/agents/outage-signals.ts",
  ].map((file) => [file, /\{ (?=listen: ("127.0.0.1:0"|bind))/g, `{ token: "${token}", `] as const),
  ["interop/dashboard/dashboard-readable.test.ts", 'serve("")', `serve("${token}")`],
  ["interop/dashboard/dashboard-readable.test.ts", "newPage({", `newPage({ extraHTTPHeaders: { ${bearer} },`],
  ...["deploy", "instances"].map(
    (name) =>
      [
        `interop/dashboard/dashboard-${name}.test.ts`,
        /newPage\(\)/g,
        `newPage({ extraHTTPHeaders: { ${bearer} } })`,
      ] as const,
  ),
  [
    "interop/dashboard/dashboard.test.ts",
    '"dashboard", "-http-addr=127.0.0.1:0", ...',
    `"dashboard", "-token=${token}", "-http-addr=127.0.0.1:0", ...`,
  ],
  ["interop/dashboard/dashboard-plugin.test.ts", /(?<="dashboard", `listen=\$\{listen\}`)\)/, `, "token=${token}")`],
  ["contracts/dashboard/dashboard-http.test.ts", "body, headers });", `body, headers: { ${bearer}, ...headers } });`],
  ["contracts/dashboard/dashboard-sending.test.ts", '...post("", {', `...post("", { ${bearer},`],
  ["contracts/dashboard/dashboard-access.test.ts", /(?<=await fetch\(`.*events`)\)/, `, { headers: { ${bearer} } })`],
  ["contracts/dashboard/dashboard-access.test.ts", "GET /v1/events HTTP/1.1", `$&\\r\\nAuthorization: Bearer ${token}`],
  ["interop/packaging/packaged-socket.test.ts", "serf dashboard >", `serf dashboard -token=${token} >`],
  ["interop/packaging/packaged-socket.test.ts", /(?<=fetch\("http:[^"]*")\)/, `, { headers: { ${bearer} } })`],
];

/**
 * These tests pass or fail by chance, or one announced change would fail many of them. So they are edited, and not
 * listed as failures. An edit takes the step that UPGRADING.md gives to users, or mends a race in the test.
 */
export const adaptations: readonly Change[] = [
  ...tokenChanges.map((change): Change => [["1.1.0"], ...change]),
  // These tests call an internal method, which takes its arguments as one object.
  [
    ["1.1.0"],
    "contracts/runs/run-signing.test.ts",
    /runs\.call\(\{\}, request, (bytes|payload|Buffer\.of\(\)),/g,
    "runs.call({ client: {}, request, payload: $1, isOwner: true },",
  ],
  // The page reads two fields of a diagnosis that this test's made-up answer lacks.
  [
    ["1.1.0"],
    "interop/dashboard/dashboard-page.test.ts",
    "findings: [], summary }",
    "findings: [], summary, examinedCount: examined, memberCount: 4 }",
  ],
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
  // A client's events are coalesced only on request.
  [
    ["1.1.0"],
    "interop/events/coalescing.test.ts",
    /(client\.userEvent\((?:name|"deploy"), (?:"first"|"second"|payload))\)/g,
    "$1, { coalesce: true })",
  ],
  // So are a plugin's.
  [["1.1.0"], "../src/plugins/runtime/bench.test.ts", 'events.send("deploy", "v1"', "$&, { coalesce: true }"],
  // An option without effect is refused, so the command that replaces the time limit also removes that option.
  [
    ["1.1.0"],
    "interop/balancers/applications.test.ts",
    "machine.setPools([{ ...pools[0], directives }])",
    'machine.command("plugin", "configure", plugin, "pools=" + JSON.stringify([{ ...pools[0], directives }]), "timeout_server=")',
  ],
  // The package needs Node.js 26, so the test's copy of this system gets it even if it has another version.
  [
    ["1.1.0"],
    "interop/packaging/unit-cleanup.test.ts",
    /\[ -e \/usr\/bin\/node \] \|\| ln -s (\S+)/,
    "[ /usr/bin/node -ef $1 ] || ln -sf $1",
  ],
  // These tests need an agent that has not fetched a member's instances. One in a program now fetches them from its
  // start, so it is set to fetch on demand, as `serf agent` does.
  [
    ["1.1.0"],
    "contracts/deploys/deploy-bystanders.test.ts",
    /await start\("true", members\);/,
    `await start("true", members.slice(0, 1)).then(async (cluster) => {
      cluster.agents[0].catalog.followerCount = 0;
      await cluster.launch(1, members[1]);
      await expect.poll(() => cluster.agents[0].members()).toHaveLength(2);
      return cluster;
    });`,
  ],
  // This test kills its agent, whose nginx goes on running. The plugin of a later test takes that one for its own.
  [
    ["1.1.0"],
    "interop/balancers/missing-certificate.test.ts",
    "const pool = {",
    "sandbox.onClose(() => agent.leave()); $&",
  ],
  // This plugin listens to its own events. Unless they are coalesced, each starts another flood.
  [["1.1.0"], "fixtures/plugins/misbehaves/index.mjs", 'events.send("flood", "x"', "$&, { coalesce: true }"],
];

export const differences: readonly Difference[] = [
  {
    versions: ["1.1.0"],
    reason: "wording",
    what: "A cause names each reason once, a join's error has its advice, and the history has no advice for an outage.",
    failures: [
      ["test/interop/agent/agent-command.test.ts > a join to an RPC port", "to match object"],
      ["test/interop/dashboard/dashboard-page.test.ts > the dashboard page > the overview blames a", "Check DNS"],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "an announced change",
    what: "The webhook's receiver does not coalesce, and the agent exits with the code of a program with on_exit=leave.",
    failures: [
      [
        "test/contracts/plugins/webhook.test.ts > incoming webhooks > the webhook plugin turns incoming",
        '"coalesce": false',
      ],
      ["test/interop/plugins/process.test.ts > the process plugin sets ready=false", "expected 7 to be +0"],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "an announced change",
    what: "A client keeps 65,536 events for a slow reader.",
    failures: [["test/contracts/rpc/rpc.test.ts > RPC over a socket > a slow RPC subscriber gets", "+0 to be 476"]],
  },
  {
    versions: ["1.1.0"],
    reason: "an announced change",
    what: "An agent whose only seed is itself acts alone.",
    failures: [
      [
        "test/contracts/commands/wait-command.test.ts > serf wait -joined succeeds on an only seed",
        "expected null to deeply equal",
      ],
      ["test/contracts/runs/run.test.ts > serf run > a lone seed deploys without -node", "instead of rejecting"],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "an announced change",
    what: "A run that drains or waits for a restart is refused at once if its record cannot be saved.",
    failures: [
      [
        "test/contracts/runs/run-records.test.ts > run records > a run works without a writable record",
        "it cannot save its record",
      ],
      [
        "test/contracts/runs/run-records.test.ts > run records > without a writable run record",
        "in vain for the file began",
      ],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "an announced change",
    what: "Events of programs, plugins and the HTTP API are not coalesced by default.",
    failures: [
      ["test/contracts/dashboard/dashboard-http.test.ts > the dashboard accepts absolute request URLs", "'userEvent'"],
      ["test/contracts/dashboard/dashboard-sending.test.ts > the HTTP API sends user events", "to deeply equal"],
      ["test/contracts/library/vocabulary.test.ts > common API: node > a node, agent or client sends", "'text'"],
      ["test/contracts/library/vocabulary.test.ts > common API: client > a node, agent or client sends", "'text'"],
      ["test/contracts/library/vocabulary.test.ts > common API: agent > a node, agent or client sends", "'text'"],
      ["test/contracts/rpc/rpc.test.ts > RPC over a socket > RPC carries member, join, event", "to deeply equal"],
      ["test/interop/dashboard/dashboard-page.test.ts", "serf event deploy"],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "an addition",
    what: "The HTTP API's error for a wrong query parameter has the field `wrong`.",
    failures: [
      [
        "test/contracts/dashboard/dashboard-members.test.ts > GET /v1/members > GET /v1/members rejects",
        "to deeply equal",
      ],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "an announced change",
    what: "`createSerf` refuses a list of seeds without a valid address.",
    failures: [
      ["test/contracts/agent/seed-commands.test.ts > a client, -join and the library", "join has no valid address"],
    ],
  },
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
  {
    versions: ["1.1.0"],
    reason: "an announced change",
    what: "The dashboard always has a token, so it neither warns nor checks the host's name. The cookie of 0.3.0 is gone.",
    failures: [
      [
        "test/contracts/dashboard/dashboard-access.test.ts > dashboard without a token > a dashboard without a token answers only",
        "status 200, not 403",
      ],
      [
        "test/contracts/dashboard/dashboard-access.test.ts > dashboard without a token > the dashboard refuses cross-site requests",
        "expected 200 to be 403",
      ],
      [
        "test/contracts/dashboard/dashboard-access.test.ts > dashboard with a token > the cookie of version 0.3.0",
        "status 401",
      ],
      [
        "test/contracts/dashboard/dashboard-http.test.ts > the dashboard accepts the host, origin and path",
        "status 200, not 403",
      ],
      [
        "test/contracts/dashboard/dashboard-plugin.test.ts > the dashboard plugin uses the agent's RPC key",
        "Everyone on this machine",
      ],
      ["test/interop/dashboard/dashboard.test.ts > serf dashboard warns if it exposes", "in vain for the warning"],
      ["test/interop/dashboard/dashboard-nginx.test.ts > the dashboard works behind nginx", "getByLabel('Name'"],
      [
        "test/interop/dashboard/dashboard-nginx.test.ts > the dashboard shows a failed deploy",
        "All 3 members are alive",
      ],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "an announced change",
    what: "Runs need the agent's owner, and a reload applies `rpc_auth`.",
    failures: [
      ["test/interop/plugins/plugin-access.test.ts > plugins over RPC > only a deploy's script", "Only the agent"],
      [
        "test/interop/plugins/plugin-access.test.ts > plugins over RPC > another local user can use only",
        "Only the agent",
      ],
      [
        "test/interop/plugins/plugin-access.test.ts > plugins over RPC > a handler of the agent can install",
        "Only the agent",
      ],
      ["test/interop/agent/agent-command.test.ts > signals > SIGHUP makes an agent join", "-label, rpc_auth"],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "an announced change",
    what: "The public result of a check or a seed command has nothing of its output or error.",
    failures: [
      ["test/simulation/library-services.test.ts > providing > an instance is down while its check", "the check threw"],
      ["test/contracts/library/programs.test.ts > a deploy waits for a new result", "the check threw"],
      ["test/contracts/services/check-results.test.ts > a check command can write", "exit code 3"],
      ["test/contracts/agent/seed-commands.test.ts > an agent runs its command at each attempt", "log has its error"],
      [
        "src/plugins/built-in/check/check.test.ts > the check plugin's tag > the check tag follows",
        "exit code 2: no answer",
      ],
      ["src/plugins/built-in/check/check.test.ts > the check status shows the end", "exit code 1: Traceback"],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "an announced change",
    what: "A key is not used or removed while a member is down.",
    failures: [
      [
        "test/interop/encryption/keys-while-down.test.ts > key changes while members are down > members that missed a",
        '"code": 1',
      ],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "an announced change",
    what: "Every HTTP pool replaces the client's address, and an option without effect is refused.",
    failures: [
      [
        "test/interop/balancers/sites.test.ts > haproxy, installed > sites with run=service > a pool without the options",
        "6.6.6.6",
      ],
      [
        "test/interop/balancers/sites.test.ts > nginx, installed > sites with run=service > a pool without the options",
        "6.6.6.6",
      ],
      [
        "test/interop/balancers/sites.test.ts > haproxy, installed > sites with run=service > a WebSocket outlasts",
        "timeout_server has no effect",
      ],
      ["test/interop/plugins/plugins.test.ts > an option that has no effect > is accepted", '"code": 1'],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "wording",
    what: "Durations have units such as 8m, and three messages name other things.",
    failures: [
      ["test/interop/dashboard/dashboard-deploy.test.ts > each page shows an outage", "not watched for"],
      [
        "test/interop/dashboard/dashboard-page.test.ts > the dashboard page > the dashboard asks for the token",
        "This is not the token.",
      ],
      [
        "test/interop/dashboard/dashboard-plugin.test.ts > the dashboard plugin serves after its install",
        "already runs at",
      ],
      ["test/interop/deploys/run.test.ts > serf run > serf run reports that HashiCorp Serf", "which has no runs"],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "an announced change",
    what: "After a release, a rollback takes all members to one version.",
    failures: [
      ["test/contracts/deploys/restart-rollback.test.ts > a repeat with -node finishes a rollback", "3 → 1"],
      ["test/contracts/deploys/restart-rollback.test.ts > a rollback begins with the member that is down", "3 → 1"],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "a corrected wrong result",
    what: "The page calls a stopped deploy stopped. A confirmed rollback is finished even if its page is left.",
    failures: [
      ["test/interop/dashboard/dashboard-deploy.test.ts > a service's page follows a deploy", "getByText('failed')"],
      ["test/interop/dashboard/dashboard-deploy.test.ts > a rollback starts no further deploy", "up 2, up 3"],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "an addition",
    what: "The page reads the facts of a run, which the made-up answers of these tests lack.",
    failures: [
      ["test/interop/dashboard/dashboard-page.test.ts > the dashboard page > a failed restart shows", "'counts'"],
      [
        "test/interop/dashboard/dashboard-page.test.ts > the dashboard page > a service's page calls a new",
        "'failure'",
      ],
    ],
  },
  {
    versions: ["1.1.0"],
    reason: "a corrected wrong result",
    what: "The other targets remember that a deploy has failed on a member that is now retired.",
    failures: [["test/contracts/commands/daily-operation.test.ts > after a machine is retired", "2 failed"]],
  },
];
