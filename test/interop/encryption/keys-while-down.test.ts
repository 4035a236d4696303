/** The key of a cluster of both kinds of agents changes while one of each kind is down, and they come back before the change, or after it. */

import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const oldKey = "T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=";
const newKey = "HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=";
const names = ["debian-1", "ours-1", "debian-2", "ours-2"] as const;
type Name = (typeof names)[number];
const allAlive = Object.fromEntries(names.map((name) => [name, "alive"]));
const twoDown = { ...allAlive, "debian-2": "failed", "ours-2": "failed" };
const twoLeft = { ...allAlive, "debian-2": "left", "ours-2": "left" };
const noteOfTwo = "Not updated, because they are down: debian-2, ours-2. They still have the old keys.\n";

describe.skipIf(requirePeer("serf") === undefined)("key changes while members are down", () => {
  const sandbox = useSandbox();
  const agents = new Map<Name, Agent>();
  const files = new Map<Name, string>();

  const start = async (name: Name): Promise<void> => {
    const former = agents.get(name);
    const seed = agents.get("ours-1");
    const agent = await sandbox.startAgent({
      kind: name.startsWith("debian") ? "debian" : "ours",
      name,
      profile: "lan",
      args: [`-keyring-file=${files.get(name)!}`, ...(seed === undefined ? [] : [`-retry-join=${seed.address}`])],
      ...(former === undefined ? {} : { place: former.place }),
    });
    agents.set(name, agent);
  };
  const keys = (...args: string[]) => agents.get("ours-1")!.command(["keys", ...args], "ours");
  const kept = async (name: Name) => JSON.parse(await readFile(files.get(name)!, "utf8"));
  const up = () => [agents.get("debian-1")!, agents.get("ours-1")!];
  const stopTwo = () => Promise.all([agents.get("debian-2")!.kill(), agents.get("ours-2")!.kill()]);
  const giveUpTwo = async () => {
    for (const name of ["debian-2", "ours-2"]) await agents.get("debian-1")!.command(["force-leave", name]);
    await waitForView(up(), twoLeft);
  };
  const listed = async () => {
    const { stdout } = await keys("-list");
    return [...stdout.matchAll(/(\S+) +(\[\d\/\d\])/g)].map(([, key, count]) => `${key} ${count}`).sort();
  };

  /** Until then gossip may bring a query to those who come back. */
  const untilGossipIsOver = () =>
    waitFor(
      async () => {
        for (const agent of up()) expect((await agent.command(["info"])).stdout).toMatch(/query_queue = 0/);
      },
      { what: "the queries to be told", witnesses: up() },
    );

  test("two serf-ts and two HashiCorp Serf agents form a cluster from their keyring files", async () => {
    for (const name of ["ours-1", "debian-1", "debian-2", "ours-2"] as const) {
      files.set(name, join(await sandbox.folder(), "keyring.json"));
      await writeFile(files.get(name)!, JSON.stringify([oldKey]), { mode: 0o600 });
      await start(name);
    }
    await waitForView([...agents.values()], allAlive);
  });

  test("a key install fails, and names the members that have just gone down as not responding", async () => {
    // Killed members could be marked as failed before the command has started.
    for (const name of ["debian-2", "ours-2"] as const) agents.get(name)!.process.signal("SIGSTOP");
    const { code, stdout } = await keys(`-install=${newKey}`);
    await stopTwo();
    expect([code, stdout]).toEqual([
      1,
      [
        "==> Installing key on all members...",
        "failed:  debian-2  no response",
        "failed:  ours-2    no response",
        "",
        "Error installing key: 2/4 nodes reported success",
        "",
      ].join("\n"),
    ]);
  });

  test("a key install skips failed members, and names them in a note", async () => {
    await waitForView(up(), twoDown);
    expect(await keys(`-install=${newKey}`)).toEqual({
      code: 0,
      stdout: "==> Installing key on all members...\n==> Successfully installed key!\n",
      stderr: noteOfTwo,
    });
    expect(agents.get("ours-1")!.log).toContain(
      "[WARN] serf: install-key does not reach members that are down: debian-2, ours-2",
    );
  });

  test("members that missed a key install block the use of that key until it is installed again", async () => {
    await untilGossipIsOver();
    await Promise.all([start("debian-2"), start("ours-2")]);
    await waitForView([...agents.values()], allAlive);
    expect(await listed()).toEqual([`${newKey} [2/4]`, `${oldKey} [4/4]`]);
    // HashiCorp's would use it on two of four, who are then not understood by the others. Ours asks first.
    const lacking = "requested key is not in the keyring";
    expect((await keys(`-use=${newKey}`)).stdout).toBe(
      [
        "==> Changing primary key on all members...",
        `failed:  debian-2  ${lacking}`,
        `failed:  ours-2    ${lacking}`,
        "",
        "Error changing primary key: 2/4 nodes reported failure",
        "",
      ].join("\n"),
    );
    for (const name of names) expect((await kept(name))[0], name).toBe(oldKey);
    expect(await keys(`-install=${newKey}`)).toMatchObject({ code: 0, stderr: "" });
    expect(await keys(`-use=${newKey}`)).toMatchObject({ code: 0, stderr: "" });
    for (const name of names) expect(await kept(name), name).toEqual([newKey, oldKey]);
    await waitForView([...agents.values()], allAlive);
  });

  test("a key is removed only once the members that are down are given up, and they rejoin with both keys", async () => {
    await stopTwo();
    await waitForView(up(), twoDown);
    expect(await keys(`-remove=${oldKey}`)).toEqual({
      code: 1,
      stdout: expect.stringMatching(/Error removing key: .* are down: debian-2, ours-2\. .*serf force-leave/),
      stderr: "",
    });
    expect(await kept("debian-1")).toEqual([newKey, oldKey]);
    await giveUpTwo();
    expect(await keys(`-remove=${oldKey}`)).toMatchObject({ code: 0, stderr: "" });
    await untilGossipIsOver();
    await Promise.all([start("debian-2"), start("ours-2")]);
    await waitForView([...agents.values()], allAlive);
    expect(await listed()).toEqual([`${newKey} [4/4]`, `${oldKey} [2/4]`].sort());
    expect(await keys(`-remove=${oldKey}`)).toMatchObject({ code: 0, stderr: "" });
    for (const name of names) expect(await kept(name), name).toEqual([newKey]);
  });

  test("members that missed a whole key rotation log errors, and rejoin once their file has the new key", async () => {
    await stopTwo();
    await waitForView(up(), twoDown);
    await giveUpTwo();
    for (const change of [`-install=${oldKey}`, `-use=${oldKey}`, `-remove=${newKey}`])
      expect(await keys(change)).toMatchObject({ code: 0, stderr: "" });
    await untilGossipIsOver();
    await Promise.all([start("debian-2"), start("ours-2")]);
    const outside = [agents.get("debian-2")!, agents.get("ours-2")!];
    // Nothing goes through in either direction.
    for (const agent of outside)
      await waitFor(() => /Join failed: |could not decrypt|No installed keys could decrypt/i.test(agent.log), {
        what: `${agent.name} to complain`,
        witnesses: [agent],
      });
    for (const agent of outside) expect(await agent.view()).toBe(`${agent.name}=alive`);
    await waitForView(up(), twoLeft);
    for (const name of ["debian-2", "ours-2"] as const) {
      await agents.get(name)!.kill();
      await writeFile(files.get(name)!, JSON.stringify([oldKey]), { mode: 0o600 });
      await start(name);
    }
    await waitForView([...agents.values()], allAlive);
    expect(await listed()).toEqual([`${oldKey} [4/4]`]);
  });
});
