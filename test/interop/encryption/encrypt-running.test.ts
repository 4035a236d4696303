/** The rounds of "Encrypt a running cluster", with the page's configuration files, while user events go on. */

import { readFileSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { EventTrickle } from "../../support/agents/event-trickle.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const key = "T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=";
const names = ["a", "b", "c"];
const allAlive = Object.fromEntries(names.map((name) => [name, "alive"]));
const rounds = [...readFileSync("docs/guides/ENCRYPTION.md", "utf8").matchAll(/```json\n(.*)\n/g)].map(([, json]) =>
  json!.replace("KEY", key),
);

const ask = (agent: Agent, name: string, ...words: string[]) =>
  commandHere([name, `-rpc-addr=${agent.rpcAddress}`, ...words]);

test("three rounds of restarts encrypt a cluster, fail no member and lose no event", { timeout: 240_000 }, async () => {
  const folder = await sandbox.folder();
  const running = new Map<string, Agent>();
  const history: Agent[] = [];
  const trickle = new EventTrickle(() => [...running.values()]);
  sandbox.onClose(() => trickle.pause());

  const start = async (name: string, config: string, former?: Agent) => {
    const path = join(folder, name);
    await writeFile(`${path}.json`, config);
    const handler = `-event-handler=user=echo $SERF_USER_EVENT >> ${path}.events`;
    const args = [`-config-file=${path}.json`, `-snapshot=${path}.snapshot`, "-rejoin", "-replay", handler];
    const place = former && { place: former.place };
    const agent = await sandbox.startAgent({
      kind: "ours",
      name,
      args,
      profile: "lan",
      join: [...running.values()],
      ...place,
    });
    running.set(name, agent);
    history.push(agent);
  };
  const expectAllEvents = async () => {
    await trickle.pause();
    for (const name of names) {
      const handled = async () => (await readFile(join(folder, `${name}.events`), "utf8")).trim().split("\n").sort();
      await expect.poll(handled).toEqual(trickle.sent.toSorted());
    }
  };
  const restart = async (name: string, config: string) => {
    const former = running.get(name)!;
    await expectAllEvents();
    running.delete(name);
    await former.leave();
    trickle.resume();
    await start(name, config, former);
    await waitForView([...running.values()], allAlive);
  };
  const doctor = async () => (await ask(running.get("a")!, "doctor")).stdout;
  const stranger = async () => {
    const agent = await sandbox.launchAgent({ kind: "ours", name: "stranger", join: [running.get("a")!] });
    return (await agent.isRunning()) ? agent : undefined;
  };

  for (const name of names) await start(name, "{}");
  trickle.resume();
  expect(rounds).toHaveLength(3);

  await restart("a", rounds[0]!);
  expect(await doctor()).toMatch(/b, c.*has no key/);
  for (const name of ["b", "c"]) await restart(name, rounds[0]!);
  expect(await doctor()).toMatch(/a, b, c.*sends and accepts unencrypted messages/);
  const refusal = "keys cannot be listed or changed while encrypt_verify_incoming is off";
  const own = await ask(running.get("a")!, "keys", `-install=${key}`);
  expect([own.code, own.stdout + own.stderr]).toEqual([1, expect.stringContaining(refusal)]);
  const curious = (await stranger())!;
  const { stdout, stderr } = await ask(curious, "keys", "-list");
  expect(stdout + stderr).toContain(refusal);
  expect(stdout + stderr).not.toContain(key);
  await ask(running.get("a")!, "force-leave", "-prune", await curious.leave().then(() => "stranger"));

  for (const name of names) await restart(name, rounds[1]!);
  expect(await doctor()).toMatch(/a, b, c\W+accepts unencrypted messages/);

  for (const name of ["a", "b"]) await restart(name, rounds[2]!);
  // c refuses the new key, so its use would cut c off.
  const next = Buffer.alloc(32, 9).toString("base64");
  await ask(running.get("a")!, "keys", `-install=${next}`);
  expect((await ask(running.get("a")!, "keys", `-use=${next}`)).stdout).toMatch(/failed: +c +keys cannot be listed/);
  await restart("c", rounds[2]!);
  expect(await doctor()).not.toMatch(/encrypted/);
  expect(await stranger()).toBeUndefined();
  expect((await ask(running.get("a")!, "keys", "-list")).stdout).toContain(`${key}  [3/3]`);

  await expectAllEvents();
  expect(trickle.sent.length).toBeGreaterThan(9);
  expect(trickle.refused).toEqual([]);
  expect(history.filter(({ log }) => log.includes("EventMemberFailed")).map(({ name }) => name)).toEqual([]);
});

test("an agent does not start if it would send what it refuses", async () => {
  const path = join(await sandbox.folder(), "agent.json");
  await writeFile(path, JSON.stringify({ encrypt_key: key, encrypt_verify_outgoing: false }));
  const agent = await sandbox.launchAgent({ kind: "ours", name: "odd", args: [`-config-file=${path}`] });
  expect(await agent.isRunning()).toBe(false);
  expect(agent.describe()).toContain("Turn off encrypt_verify_incoming too");
});
