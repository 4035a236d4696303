/** The steps of `serf demo -once`. Each resolves to what it has seen, or rejects if that was not the expected result. */

import { messageOf } from "../../base/errors.ts";
import type { Terminal } from "../command.ts";
import { DemoActions } from "./actions.ts";
import type { DemoCluster, WebMember } from "./cluster.ts";
import { describeRequests, describeSites, formatSeconds } from "./view.ts";
import type { ShopAnswer } from "./visitor.ts";

interface Step {
  readonly name: string;
  /** How many requests may fail during the step. */
  readonly failedMax: number;
  play(actions: DemoActions, cluster: DemoCluster): Promise<string>;
}

const steps: readonly Step[] = [
  {
    name: "kill",
    // A kill fails the member's in-flight request. The visitor sends one request at a time, so at most one fails.
    failedMax: 1,
    async play(actions, cluster) {
      const killed = await actions.kill();
      await cluster.waitUntil(`the failure of ${killed.name}`, () => killed.noticedAfterMs !== undefined);
      const others = cluster.members.filter((member) => member !== killed);
      await waitForAnswers(cluster, others, "the others' answers");
      return `${killed.name} is marked as failed after ${formatSeconds(killed.noticedAfterMs!)}, and the others serve`;
    },
  },
  {
    name: "revive",
    failedMax: 0,
    async play(actions, cluster) {
      const revived = await actions.revive();
      await waitForAnswers(cluster, [revived], `an answer of ${revived.name}`, () => revived.status === "alive");
      return `${revived.name} is alive, and serves again`;
    },
  },
  {
    name: "event",
    failedMax: 0,
    async play(actions, cluster) {
      const { banner, exitCode } = await actions.announceSale();
      expectExit(exitCode, 0);
      await waitForAnswers(cluster, cluster.members, "the banner", (answer) => answer.banner === banner);
      return `a script on each member has run, and each shop shows "${banner}"`;
    },
  },
  {
    name: "deploy",
    failedMax: 0,
    async play(actions, cluster) {
      const { exitCode, version } = await actions.deploy(false);
      expectExit(exitCode, 0);
      await waitForAnswers(cluster, cluster.members, `version ${version}`, (answer) => answer.version === version);
      return `each member serves version ${version}`;
    },
  },
  {
    name: "broken version",
    failedMax: 0,
    async play(actions, cluster) {
      const { members, visitor } = cluster;
      const before = visitor.last.get(members[0]!.name)!.version;
      expectExit((await actions.deploy(true)).exitCode, 1);
      const failed = (await cluster.readLastResults()).find(({ check }) => check !== undefined)?.node;
      if (failed === undefined) throw new Error("The deploy has failed for another reason than a health check");
      await waitForAnswers(cluster, members, `version ${before}`, (answer) => answer.version === before);
      return `it fails its health check on ${failed}, the deploy stops, and each member still serves ${before}`;
    },
  },
];

/** Rejects at the first step that does not have its expected result. */
export async function playSteps(cluster: DemoCluster, terminal: Terminal): Promise<void> {
  const { visitor } = cluster;
  let output: string[] = [];
  const log = { command: (line: string) => terminal.print(`$ ${line}`), output: (line: string) => output.push(line) };
  const actions = new DemoActions(cluster, terminal.environment, log);
  for (const line of describeSites(cluster)) terminal.print(line);
  for (const { failedMax, name, play } of steps) {
    const { failed, requests } = visitor;
    output = [];
    try {
      const seen = await play(actions, cluster);
      const counts = { failed: visitor.failed - failed, requests: visitor.requests - requests };
      if (counts.failed > failedMax) throw new Error(describeRequests(counts));
      terminal.print(`ok  ${name}: ${seen} (${describeRequests(counts)})`);
    } catch (error) {
      throw new Error([`the step "${name}" has failed. ${messageOf(error)}`, ...output].join("\n"));
    }
  }
  terminal.print(`In all: ${describeRequests(visitor)}`);
}

/** Waits until each of these members has given a new answer that is as expected. */
function waitForAnswers(
  cluster: DemoCluster,
  members: readonly WebMember[],
  what: string,
  isExpected: (answer: ShopAnswer) => boolean = () => true,
): Promise<void> {
  const sinceMs = performance.now();
  const answers = () => members.map(({ name }) => cluster.visitor.last.get(name)!);
  return cluster.waitUntil(what, () => answers().every((answer) => answer.atMs > sinceMs && isExpected(answer)));
}

function expectExit(exitCode: number | undefined, expected: number): void {
  if (exitCode !== expected)
    throw new Error(`The command has ended with ${exitCode ?? "a signal"}, not with ${expected}`);
}
