/**
 * A load balancer kept by handler scripts, as public demos of Serf do it: one script adds the members of `member-join` to a list, another removes those of
 * `member-leave` and `member-failed`, and both reload the balancer, which takes a while.
 */

import { chmod, readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../../src/simulator/seeded-random.ts";
import type { Agent, AgentPlace } from "../../support/agents/agent.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";

const seed = 20;
const names = ["web1", "web2", "web3", "web4", "web5"];
/** The server with long connections: reloading takes longer after it left. */
const [busy] = names;
/** Their leaves must arrive, so they run serf-ts. That of HashiCorp's agent can miss the balancer. */
const lastToLeave = ["web1", "web2"];

interface Demo {
  /** What the scripts do with a member's `$name` and `$address`. */
  readonly add: string;
  readonly remove: string;
  /** How long the balancer waits for the connections of the busy server, in seconds. */
  readonly drain: number;
  readonly list: (folder: string) => Promise<string[]>;
}

const demos: readonly Demo[] = [
  {
    add: 'echo "server $name $address:80 check" >>servers',
    remove: 'sed -i "/^server $name /d" servers',
    drain: 3,
    list: (folder) => firstMatches(join(folder, "servers"), /^server (\S+)/gm),
  },
  {
    add: 'mkdir -p nodes; echo "$address" >"nodes/$name"',
    remove: 'rm -f "nodes/$name"',
    drain: 0,
    list: (folder) => readdir(join(folder, "nodes")),
  },
  {
    add: 'echo "$name $address" >>members; sort -u members >new; mv new members',
    remove: 'grep -v "^$name " members >new; mv new members',
    drain: 0,
    list: (folder) => firstMatches(join(folder, "members"), /^(\S+)/gm),
  },
];

async function firstMatches(path: string, pattern: RegExp): Promise<string[]> {
  return [...(await readFile(path, "utf8")).matchAll(pattern)].map(([, first = ""]) => first);
}

/** Writes both scripts into the folder. Returns the options that make them handlers. */
async function install({ add, remove, drain }: Demo, folder: string): Promise<string[]> {
  const write = async (name: string, command: string, drainSeconds: number): Promise<string> => {
    const lines = [
      "#!/bin/sh",
      `cd '${folder}' || exit`,
      "reload=0.1",
      "while read -r name address _; do",
      `  [ "$name" = lb ] || { ${command}; }`,
      `  [ "$name" != ${busy} ] || reload=${0.1 + drainSeconds}`,
      "done",
      'sleep "$reload"',
    ];
    const path = join(folder, name);
    await writeFile(path, `${lines.join("\n")}\n`);
    await chmod(path, 0o755);
    return path;
  };
  return [
    `-event-handler=member-join=${await write("join.sh", add, 0)}`,
    `-event-handler=member-leave,member-failed=${await write("leave.sh", remove, drain)}`,
  ];
}

describe("load balancer lists maintained by handler scripts", () => {
  const sandbox = useSandbox();
  const running = new Map<string, Agent>();
  const ending = new Map<string, Promise<unknown>>();
  const places = new Map<string, AgentPlace>();
  const hasDebian = requirePeer("serf") !== undefined;
  let balancer: Agent;

  async function start(name: string): Promise<void> {
    await ending.get(name);
    const place = places.get(name) ?? { bindPort: await sandbox.port(), rpcPort: await sandbox.port() };
    places.set(name, place);
    // Again and again: on a busy machine a join may take too long.
    const args = [`-retry-join=${balancer.address}`, "-retry-interval=1s"];
    const kind = hasDebian && !lastToLeave.includes(name) ? "debian" : "ours";
    running.set(name, await sandbox.startAgent({ kind, name, args, place }));
  }

  function end(name: string, how: "kill" | "leave"): void {
    const agent = running.get(name);
    if (agent === undefined) throw new Error(`${name} does not run`);
    running.delete(name);
    ending.set(name, agent[how]());
  }

  test("server lists maintained by handler scripts stay correct after random joins, leaves and crashes", async () => {
    const random = new SeededRandom(seed);
    const folders = await Promise.all(demos.map(() => sandbox.folder()));
    const handlers = await Promise.all(demos.map((demo, index) => install(demo, folders[index]!)));
    balancer = await sandbox.startAgent({ kind: "ours", name: "lb", args: handlers.flat() });
    const lists = () => Promise.all(demos.map(async ({ list }, index) => (await list(folders[index]!)).sort()));
    const expectRight = async (): Promise<void> => {
      const expected = [...running.keys()].sort();
      expect(await lists()).toEqual(demos.map(() => expected));
    };
    const count = (pattern: RegExp): number => [...balancer.log.matchAll(pattern)].length;
    const leaves = (): number => count(/Received event: member-leave/g);
    const settled = async (): Promise<void> => {
      const witnesses = [balancer];
      await waitFor(expectRight, { what: `the lists to be right (seed ${seed})`, witnesses });
      const events = () => count(/Received event: member-(join|leave|failed)/g);
      const runs = () => count(/Event 'member-[a-z]+' script output/g);
      await waitFor(() => runs() === demos.length * events(), { what: "all scripts to end", witnesses });
      await expectRight();
    };

    for (let change = 0; change < 17; change++) {
      const name = names[random.below(names.length)]!;
      if (running.has(name)) end(name, random.below(3) === 0 ? "kill" : "leave");
      else await start(name);
      await sleep(random.below(300));
    }
    for (const name of lastToLeave) if (!running.has(name)) await start(name);
    await settled();
    // The scripts for web2's leave have to wait for those of web1's, and the scripts for its return for both.
    for (const name of lastToLeave) {
      const before = leaves();
      end(name, "leave");
      await waitFor(() => leaves() > before, { what: `${name} to leave`, intervalMs: 10, witnesses: [balancer] });
    }
    await start("web2");
    await waitFor(async () => (await balancer.statusOf("web2")) === "alive", { what: "web2", witnesses: [balancer] });
    await settled();
  });
});
