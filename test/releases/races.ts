/**
 * Takes the second tries out of a release's tests, and mends races that they also have with their own build. Two tests
 * of 0.1.0 get the options that restore its timing.
 */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isAtLeast, root } from "./builds.ts";

/** The file is below `test`. No change may drop an assertion. */
type Change = readonly [file: string, released: string | RegExp, mended: string];

const secondTries: readonly Change[] = [
  ["support/sandbox.ts", "startsMax = 3", "startsMax = 1"],
  ["interop/agent-command.test.ts", /attemptsMax = .*/, "attemptsMax = 1;"],
  ["interop/coalescing.test.ts", /\{ retry. 2 \}/g, "{}"],
  ["interop/differential/table.ts", /.*some\(isWrong\).*/, ""],
  [
    "interop/plugins.test.ts",
    "const before = agent.log.length;",
    '$& expect(agent.log).not.toContain("Restarting in");',
  ],
];

const todays = (file: string) => `(await import(${JSON.stringify(join(root, "test", file))}))`;

const races: readonly Change[] = [
  // The clean-up fails if a handler that outlives its agent still writes into the folder.
  ["support/sandbox.ts", "force: true }", "force: true, maxRetries: 10 }"],
  // HashiCorp's agent prints its start message before it catches signals.
  [
    "support/agent.ts",
    "return this.process.exit === undefined;",
    `if (this.kind === "debian") await ${todays("support/system/idle.ts")}.untilIdle(this.process.pid); $&`,
  ],
  // After a signal, HashiCorp's agent exits with or without this line, by chance.
  [
    "support/agent.ts",
    "return this.process.output;",
    `if (this.kind === "debian" && this.process.output.includes("Caught signal"))
      return this.process.output.replace(/^.* Serf shutdown detected, quitting\\n/m, ""); $&`,
  ],
  // If the gossip of HashiCorp Serf misses a member, the update comes with a push/pull, within 60 s.
  ["support/agent.ts", "deadlineMs = 30_000", "deadlineMs = Object.keys(statuses).length > 3 ? 75_000 : 30_000"],
  ["interop/rolling-upgrade.test.ts", "to see all tags`", "$&, deadlineMs: 75_000"],
  ["interop/rolling-upgrade.test.ts", /\}, 60_000\)/g, "}, 120_000)"],
  // With the profile `local`, HashiCorp's agent sends a query or a leave only twice, at times to the same member.
  [
    "interop/query.test.ts",
    /kind: (founder|newcomer),(?=\s+name.*\s+(args|join))/g,
    '$& profile: founder === "debian" ? "lan" : "local",',
  ],
  ["interop/differential/play.ts", /agent : "debian",\s+name,(?=\s+args)/, '$& profile: "lan",'],
  // All stages at once starve each other, and the files beside them.
  [
    "interop/differential/table.ts",
    "await compare(stage)",
    `await ${todays("interop/differential/turns.ts")}.inTurn(() => compare(stage))`,
  ],
  // The tests of 0.1.0 look before the plugin has had HAProxy's answer, and while HAProxy reloads.
  [
    "interop/haproxy.test.ts",
    "expect(own.bench.problem).toBeUndefined()",
    "await expect.poll(() => own.bench.problem).toBeUndefined()",
  ],
  [
    "interop/haproxy.test.ts",
    /const state = (readProcesses.*);\s+expect\(state\)/,
    "await expect.poll(async () => $1)",
  ],
  // With small objects, the plugin can reach the time limit before the memory limit.
  ["fixtures/plugins/misbehaves/index.mjs", "{ bite: [eaten.length] }", "new Array(10_000).fill(eaten.length)"],
  // With a process for each, the events fill the disk too slowly.
  [
    "interop/mounts.test.ts",
    'await seed.command(["event", "-coalesce=false", "more"]);',
    `await ${todays("support/agents/command-here.ts")}.commandHere(["event", "-rpc-addr", seed.rpcAddress, "-coalesce=false", "more"]);`,
  ],
  // Filling the socket's buffers takes several seconds of processor time.
  ["contracts/dns-plugin.test.ts", "deadlineMs: 15_000", "deadlineMs: 100_000"],
  // Killed members can be marked as failed before the command has started.
  [
    "interop/keys-while-down.test.ts",
    /(await stopTwo\(\);)\s+(const \{ code, stdout \}.*)/,
    'for (const name of ["debian-2", "ours-2"]) agents.get(name).process.signal("SIGSTOP"); $2 $1',
  ],
  // The last event of the node's tests can reach the agent after the agent's tests have begun to listen.
  [
    "contracts/vocabulary.test.ts",
    'await any.userEvent("x", undefined, { coalesce: undefined });',
    'const arrived = which === "node" && agent.once("user"); $& await arrived;',
  ],
  // Since 0.2.0, the timing of 0.1.0 needs this flag. Without it, the test passes only if one packet has all three events.
  [
    "interop/coalescing.test.ts",
    /const args = .*;(?=[\s\S]*quick succession the script sees the last", tries)/,
    '$& if (newcomerKind === "ours") args.push("-coalesce=trailing");',
  ],
  // Since 0.2.0, the pings of 0.1.0 need this option. Without it, the random order of probes decides the test's time.
  [
    "interop/fast-failure.test.ts",
    /profile: "lan",(?=[\s\S]*fastMsMax)/,
    '$& env: { SERF_FAST_FAILURE_INTERVAL: "750ms" },',
  ],
  // The test breaks a plugin's file, which the agent reads only a moment after its start message.
  [
    "interop/plugins.test.ts",
    'await write("other", 7);',
    'await waitFor(async () => (await pluginsOf(agent))[0]?.state === "running", { what: "the counter to run" }); $&',
  ],
  // Two tests read the log as soon as the members are listed, which is before the line of the rejoin is written.
  ["interop/differential/stages/files.ts", "Snapshot|Tags/, count: 2", "Snapshot|Tags/, count: 3"],
  [
    "interop/snapshot.test.ts",
    'expect(second.log).toContain("serf: Re-joined',
    `await ${todays("support/wait-for.ts")}.waitFor(() => second.log.includes("Re-joined"), { what: "it" }); $&`,
  ],
];

const racesOfAllReleases: readonly Change[] = [
  // The second agent's queries must reach all members. Those of HashiCorp's agent can miss one, and it does not ask again.
  ["interop/clusters-meet.test.ts", '[direction.newcomer, "debian", "ours"]', '[direction.newcomer, "ours", "debian"]'],
  // The leaves of web1 and web2 must arrive. That of HashiCorp's agent can miss the balancer, which then sees a failure.
  ["interop/balancer-scripts.test.ts", "{ kind, name,", '{ kind: /^web[12]$/.test(name) ? "ours" : kind, name,'],
  // The plugin can run the reload script while the test rewrites it. An empty script succeeds without a reload.
  [
    "interop/nginx-routes.test.ts",
    /const setReload = \(command: string\) => writeFile.*/,
    `const setReload = async (command: string) => {
      await writeFile(folder + "/reload.new", command);
      await (await import("node:fs/promises")).rename(folder + "/reload.new", folder + "/reload");
    };`,
  ],
];

export function mendRaces(folder: string, version: string): void {
  // The tests of later releases have these changes already.
  const early = isAtLeast(version, "0.5.0") ? [] : [...secondTries, ...races];
  for (const [file, released, mended] of [...early, ...racesOfAllReleases]) {
    // Before 0.4.0, some of the tests with real processes were in `e2e`.
    const path = [file, file.replace(/^interop/, "e2e")].map((name) => join(folder, "test", name)).find(existsSync);
    if (path !== undefined) writeFileSync(path, readFileSync(path, "utf8").replace(released, mended));
  }
}
