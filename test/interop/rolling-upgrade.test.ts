/**
 * Five encrypted agents of HashiCorp's are replaced by ours one by one, and then by HashiCorp's again, while user events go on. Each takes over the
 * name, the address, the snapshot, the tags file and the keyring file of its predecessor.
 *
 * With `-replay` nothing may be missed: an event that a node was up for is handled there then, one of the time when it was down once it
 * is back, each exactly once. Nobody but the node that is down is ever seen failed.
 */

import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { type Agent, waitForView } from "../support/agents/agent.ts";
import { EventTrickle } from "../support/agents/event-trickle.ts";
import type { Kind } from "../support/agents/serf-command.ts";
import { requirePeer } from "../support/peers/peers.ts";
import { useSandbox } from "../support/sandbox.ts";
import { waitFor } from "../support/wait-for.ts";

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

describe.skipIf(requirePeer("serf") === undefined)("a rolling upgrade", () => {
  const sandbox = useSandbox();
  const folders = new Map<Name, string>();
  const running = new Map<Name, Agent>();
  /** Every process that ever was part of it. */
  const history: Agent[] = [];
  const failuresSeen = new Set<string>();
  const trickle = new EventTrickle(() => [...running.values()]);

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
    expect([code, stderr], `${name}: serf ${args.join(" ")}\n${stdout}`).toEqual([0, ""]);
    return stdout;
  };

  /** Who was seen failed since the last call. */
  const newFailures = (): ReadonlySet<string> => {
    const fresh = new Set<string>();
    for (const [index, { log }] of history.entries())
      for (const [line, name = ""] of log.matchAll(/^.* EventMemberFailed: (\S+).*$/gm)) {
        if (failuresSeen.has(`${index} ${line}`)) continue;
        failuresSeen.add(`${index} ${line}`);
        fresh.add(name);
      }
    return fresh;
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
    // Else each further test would wait for events until its time is up.
    expect(trickle.sent.length, "events sent so far").toBeGreaterThan(0);
    await end(name);
    await start(kind, name, []);
    await waitForView([...running.values()], allAlive);
    const failures = newFailures();
    const wrong = [...failures].filter((one) => one !== name || endings[name] === "leaves");
    expect(wrong, wrong.map(linesAbout).join("\n")).toEqual([]);
  };

  const expectTags = async (tags: (name: Name) => Record<string, string>): Promise<void> => {
    const expected = Object.fromEntries(names.map((name) => [name, tags(name)]));
    for (const agent of running.values()) {
      const view = async () => Object.fromEntries((await agent.members()).map(({ name, tags }) => [name, tags]));
      await waitFor(async () => expect(await view()).toEqual(expected), { what: `${agent.name} to see all tags` });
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

  test("five HashiCorp Serf agents form a cluster, and get tags and keys before a rolling upgrade", async () => {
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
  }, 60_000);

  test.each(names)(
    "a rolling upgrade replaces %s with serf-ts, and no other member fails",
    (name) => replace(name, "ours"),
    120_000,
  );

  test("tags and keys survive a rolling upgrade to serf-ts, and can still be changed", async () => {
    await expectTags((name) => ({ rack: name, phase: "one" }));
    await expectKeys(secondKey, firstKey);
    for (const name of names) await run(name, "tags", "-set=phase=two", ...(name === "n1" ? ["-delete=rack"] : []));
    await run("n4", "keys", `-install=${thirdKey}`);
    await run("n4", "keys", `-use=${thirdKey}`);
    await run("n4", "keys", `-remove=${firstKey}`);
    await expectKeys(thirdKey, secondKey);
  }, 60_000);

  test.each(names)(
    "a rolling downgrade replaces %s with HashiCorp Serf, and no other member fails",
    (name) => replace(name, "debian"),
    120_000,
  );

  test("a rolling upgrade to serf-ts and back loses no tag, key or event", async () => {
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
    expect([...newFailures()]).toEqual([]);
  }, 120_000);
});
