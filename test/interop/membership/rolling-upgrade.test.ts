/**
 * Five encrypted agents of HashiCorp's are replaced by ours one by one, and then by HashiCorp's again, while user events go on. Each takes over the
 * name, the address, the snapshot, the tags file and the keyring file of its predecessor.
 *
 * With `-replay` nothing may be missed: an event that a node was up for is handled there then, one of the time when it was down once it
 * is back, each exactly once. Nobody but the node that is down is ever seen failed.
 */

import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import { EventTrickle } from "../../support/agents/event-trickle.ts";
import type { Kind } from "../../support/agents/serf-command.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { inSandbox, type Sandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const firstKey = "T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=";
const secondKey = "HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=";
const thirdKey = "ICEiIyQlJicoKSorLC0uLw==";

const names = ["n1", "n2", "n3", "n4", "n5"] as const;
type Name = (typeof names)[number];
const allAlive = Object.fromEntries(names.map((name) => [name, "alive"]));

/** How each node's process ends before its successor starts. */
const endings: Readonly<Record<Name, "leaves" | "is told to end" | "is away until it counts as failed" | "is killed">> =
  {
    n1: "leaves",
    n2: "is told to end",
    n3: "is away until it counts as failed",
    n4: "leaves",
    n5: "is killed",
  };

/**
 * HashiCorp's agent sends a leave, a refutation or a query only to random members, so it can miss one. That also happens
 * in a cluster without serf-ts. Any other failure ends the test at once.
 */
class MissedByHashiCorp extends Error {}
const clustersMax = 3;

test.skipIf(requirePeer("serf") === undefined)(
  "a rolling upgrade to serf-ts and back fails no other member, and loses no tag, key or event " +
    "(repeats with a new cluster if the gossip of HashiCorp Serf misses a member)",
  { timeout: 900_000 },
  async () => {
    for (let cluster = 1; ; cluster++) {
      try {
        return await inSandbox(upgradeAndGoBack);
      } catch (error) {
        if (!(error instanceof MissedByHashiCorp) || cluster === clustersMax) throw error;
        console.warn(`REPEATED with a new cluster, because HashiCorp Serf missed a member: ${error.message}`);
      }
    }
  },
);

async function upgradeAndGoBack(sandbox: Sandbox): Promise<void> {
  const folders = new Map<Name, string>();
  const running = new Map<Name, Agent>();
  /** Every process that ever was part of it. */
  const history: Agent[] = [];
  const linesRead = new Map<Agent, number>();
  const trickle = new EventTrickle(() => [...running.values()]);
  sandbox.onClose(() => trickle.pause());

  const fileOf = (name: Name, file: string) => join(folders.get(name)!, file);

  const start = async (kind: Kind, name: Name, seeds: readonly Agent[]): Promise<Agent> => {
    const former = history.findLast((agent) => agent.name === name);
    const agent = await sandbox.startAgent({
      kind,
      name,
      profile: "lan",
      join: seeds,
      ...(former === undefined ? {} : { place: former.place }),
      args: [
        `-keyring-file=${fileOf(name, "keyring.json")}`,
        `-tags-file=${fileOf(name, "tags.json")}`,
        `-snapshot=${fileOf(name, "snapshot")}`,
        "-rejoin",
        "-replay",
        `-event-handler=user=echo "$SERF_USER_EVENT" >>${fileOf(name, "handled")}`,
      ],
    });
    running.set(name, agent);
    history.push(agent);
    return agent;
  };

  const handledBy = async (name: Name): Promise<readonly string[]> =>
    (await readFile(fileOf(name, "handled"), "utf8")).trimEnd().split("\n");

  const waitUntilHandled = () =>
    waitFor(
      async () => {
        for (const name of running.keys()) expect(new Set(await handledBy(name)), name).toEqual(new Set(trickle.sent));
      },
      // What gossip misses, which is rare, comes with the next push/pull.
      { what: "all nodes that are up to have handled all events", deadlineMs: 75_000, witnesses: history.slice(-5) },
    );

  const run = async (name: Name, ...args: string[]) => {
    const { code, stdout, stderr } = await running.get(name)!.command(args);
    const hasOurs = [...running.values()].some(({ kind }) => kind === "ours");
    if (!hasOurs && stdout.includes("4/5 nodes reported success")) throw new MissedByHashiCorp(stdout);
    expect([code, stderr], `${name}: serf ${args.join(" ")}\n${stdout}`).toEqual([0, ""]);
    return stdout;
  };

  /** Reads the logs since the last call. `agents` are the processes that ran at that call. */
  const expectNoFailures = (agents: readonly Agent[], excused?: Name): void => {
    const news = history.flatMap((agent) => {
      const lines = agent.log.split("\n").slice(0, -1);
      const unread = lines.slice(linesRead.get(agent));
      linesRead.set(agent, lines.length);
      return unread.map((line) => `${agent.kind} ${line}`);
    });
    const failed = agents.filter(
      ({ name }) => name !== excused && news.some((line) => line.includes(`EventMemberFailed: ${name} `)),
    );
    if (failed.length === 0) return;
    const isHashiCorps = ({ kind, name }: Agent) =>
      kind === "debian" &&
      news.some((line) => line.startsWith("debian") && line.includes(`EventMemberFailed: ${name} `)) &&
      !news.some((line) => line.startsWith("ours") && line.includes(`Marking ${name} as failed`));
    const evidence = failed.map(({ name }) => `${name} was marked as failed\n${linesAbout(name)}`).join("\n");
    throw failed.every(isHashiCorps) ? new MissedByHashiCorp(evidence) : new Error(evidence);
  };

  const linesAbout = (name: string): string =>
    history
      .flatMap((agent) =>
        agent.log
          .split("\n")
          .filter((line) => new RegExp(` ${name}\\b|Refuting`).test(line))
          .map((line) => `${agent.name} (${agent.kind}): ${line.trim()}`),
      )
      .join("\n");

  const end = async (name: Name): Promise<void> => {
    const agent = running.get(name)!;
    // An event that arrives as the process ends may be noted in the snapshot, and its script never run: so with either kind.
    await trickle.pause();
    await waitUntilHandled();
    running.delete(name);
    const ending = endings[name];
    if (ending === "leaves") expect(await agent.leave()).toBe(0);
    else if (ending === "is killed") await agent.kill();
    else {
      agent.process.signal("SIGTERM");
      expect(await agent.process.exited).toBe(1);
    }
    const sentBefore = trickle.sent.length;
    trickle.resume();
    if (ending === "is away until it counts as failed")
      await waitForView([...running.values()], { ...allAlive, [name]: "failed" });
    await waitFor(() => trickle.sent.length >= sentBefore + 3, { what: `events while ${name} is down` });
  };

  const replace = async (name: Name, kind: Kind): Promise<void> => {
    const before = [...running.values()];
    await end(name);
    await start(kind, name, []);
    await waitForView([...running.values()], allAlive);
    expectNoFailures(before, endings[name] === "leaves" ? undefined : name);
  };

  const expectTags = async (tags: (name: Name) => Record<string, string>): Promise<void> => {
    const expected = Object.fromEntries(names.map((name) => [name, tags(name)]));
    for (const agent of running.values()) {
      const view = async () => Object.fromEntries((await agent.members()).map(({ name, tags }) => [name, tags]));
      await waitFor(async () => expect(await view()).toEqual(expected), {
        what: `${agent.name} to see all tags`,
        deadlineMs: 75_000,
      });
    }
  };

  const expectKeys = async (...keys: string[]): Promise<void> => {
    const listing = await run("n3", "keys", "-list");
    expect(
      listing
        .match(/\S+ +\[\d\/\d\]/g)
        ?.map((line) => line.replace(/ +/, " "))
        .sort(),
    ).toEqual(keys.map((key) => `${key} [5/5]`).sort());
    for (const name of names) expect(JSON.parse(await readFile(fileOf(name, "keyring.json"), "utf8"))).toEqual(keys);
  };

  for (const name of names) {
    folders.set(name, await sandbox.folder());
    await writeFile(fileOf(name, "keyring.json"), JSON.stringify([firstKey]), { mode: 0o600 });
    await start("debian", name, history.slice(0, 1));
  }
  await waitForView([...running.values()], allAlive);
  for (const name of names) await run(name, "tags", `-set=rack=${name}`, "-set=phase=one");
  await run("n2", "keys", `-install=${secondKey}`);
  await run("n2", "keys", `-use=${secondKey}`);
  trickle.resume();
  await waitFor(() => trickle.sent.length >= 3, { what: "the first events" });
  await expectKeys(secondKey, firstKey);

  for (const name of names) await replace(name, "ours");
  await expectTags((name) => ({ rack: name, phase: "one" }));
  await expectKeys(secondKey, firstKey);
  for (const name of names) await run(name, "tags", "-set=phase=two", ...(name === "n1" ? ["-delete=rack"] : []));
  await run("n4", "keys", `-install=${thirdKey}`);
  await run("n4", "keys", `-use=${thirdKey}`);
  await run("n4", "keys", `-remove=${firstKey}`);
  await expectKeys(thirdKey, secondKey);

  for (const name of names) await replace(name, "debian");
  await expectTags((name) => ({ phase: "two", ...(name === "n1" ? {} : { rack: name }) }));
  await expectKeys(thirdKey, secondKey);
  await trickle.pause();
  await waitUntilHandled();
  for (const name of names) {
    const handled = await handledBy(name);
    // HashiCorp's writes lines of the snapshot only with the next one: killed, it may forget what it handled last.
    const wasKilled = endings[name] === "is killed";
    if (!wasKilled) expect(handled.toSorted(), name).toEqual(trickle.sent.toSorted());
  }
  expect(trickle.refused).toEqual([]);
  expectNoFailures([...running.values()]);
}
