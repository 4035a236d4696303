/** The encryption key of a cluster of both kinds of agents changes, told by either command line to either kind. */

import { readdir, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import { askAgent } from "../../support/agents/ask-agent.ts";
import { type Pairing, pairings } from "../../support/agents/directions.ts";
import type { Kind } from "../../support/agents/serf-command.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

const oldKey = "T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=";
const newKey = "HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=";
/** 16 bytes: keys of several sizes live side by side. */
const shortKey = "ICEiIyQlJicoKSorLC0uLw==";

const names = ["debian-1", "ours-1", "debian-2", "ours-2"] as const;
const alive = Object.fromEntries(names.map((name) => [name, "alive"]));

const runnable = requirePeer("serf") === undefined ? [] : pairings;

describe.each(runnable)("keys in a mixed cluster: $title", ({ command, agent: told }: Pairing) => {
  const sandbox = useSandbox();
  const agents: Agent[] = [];
  const files: string[] = [];

  const keys = async (...args: string[]) => {
    const { code, stdout } = await agents.find(({ kind }) => kind === told)!.command(["keys", ...args], command);
    return { code, lines: stdout.trimEnd().split("\n") };
  };
  const succeed = async (args: readonly string[], begin: string, done: string) =>
    expect(await keys(...args)).toEqual({ code: 0, lines: [`==> ${begin} on all members...`, `==> ${done}!`] });
  /** The keyring files of all four, each as a list of keys. */
  const expectKept = async (...kept: string[]) => {
    const text = `[\n${kept.map((key) => `  "${key}"`).join(",\n")}\n]`;
    for (const file of files) expect(await readFile(file, "utf8"), file).toBe(text);
  };
  /** The lines of a listing, which the reference gives in any order, without their columns. */
  const listed = async () => {
    const { code, lines } = await keys("-list");
    expect([code, ...lines.slice(0, 3)]).toEqual([
      0,
      "==> Asking all members for installed keys...",
      "==> Keys gathered, listing cluster keys...",
      "",
    ]);
    return lines
      .slice(3)
      .map((line) => line.replace(/ +/, " "))
      .sort();
  };

  test("a mixed cluster loads its key from the keyring files, and lists it on all four members", async () => {
    // Not the local profile, whose gossip is so sparing that now and then a query misses one of four.
    for (const name of names) {
      const file = join(await sandbox.folder(), "keyring.json");
      await writeFile(file, JSON.stringify([oldKey]), { mode: 0o600 });
      const kind = name.startsWith("debian") ? "debian" : "ours";
      const args = [`-keyring-file=${file}`];
      agents.push(await sandbox.startAgent({ kind, name, args, join: agents.slice(0, 1), profile: "lan" }));
      files.push(file);
    }
    await waitForView(agents, alive);
    expect(await listed()).toEqual([`${oldKey} [4/4]`]);
  });

  test("a key rotation updates the keyring files of serf-ts and HashiCorp Serf agents alike", async () => {
    await succeed([`-install=${newKey}`], "Installing key", "Successfully installed key");
    await expectKept(oldKey, newKey);
    expect(await listed()).toEqual([`${newKey} [4/4]`, `${oldKey} [4/4]`]);
    await succeed([`-use=${newKey}`], "Changing primary key", "Successfully changed primary key");
    await expectKept(newKey, oldKey);
    await succeed([`-remove=${oldKey}`], "Removing key", "Successfully removed key");
    await expectKept(newKey);
    expect(await listed()).toEqual([`${newKey} [4/4]`]);
    for (const file of files) expect((await stat(file)).mode & 0o777, file).toBe(0o600);
  });

  test("a mixed cluster accepts an additional key of a different size", async () => {
    await succeed([`-install=${shortKey}`], "Installing key", "Successfully installed key");
    expect(await listed()).toEqual([`${newKey} [4/4]`, `${shortKey} [4/4]`].sort());
  });

  test("a key rotation makes no member fail, and a new agent joins with the new key", async () => {
    const late = await sandbox.startAgent({
      kind: told,
      name: "late",
      key: newKey,
      join: agents.slice(0, 1),
      profile: "lan",
    });
    await waitForView([...agents, late], { ...alive, late: "alive" });
    for (const agent of agents) expect(agent.log, agent.name).not.toContain("EventMemberFailed");
  });
});

describe.skipIf(requirePeer("serf") === undefined)("keyring files", () => {
  const sandbox = useSandbox();

  test("serf-ts and HashiCorp Serf form a cluster from keyring files with different primary keys", async () => {
    const folder = await sandbox.folder();
    const startWith = async (kind: Kind, keys: readonly string[], join_: readonly string[]) => {
      const path = join(folder, `${kind}.json`);
      await writeFile(path, JSON.stringify(keys), { mode: 0o600 });
      return sandbox.startAgent({ kind, name: kind, args: [`-keyring-file=${path}`, ...join_] });
    };
    const debian = await startWith("debian", [oldKey, shortKey], []);
    const ours = await startWith("ours", [shortKey, oldKey], [`-join=${debian.address}`]);
    await waitForView([debian, ours], { debian: "alive", ours: "alive" });
    for (const agent of [debian, ours]) {
      expect(agent.log).toContain("agent: Restored keyring with 2 keys from ");
      expect(agent.log).toMatch(/Encrypted: true/);
    }
  });
});

describe("a keyring file that three agents share", () => {
  const sandbox = useSandbox();

  test("each step of several key rotations succeeds on all agents, and the file has the last key", async () => {
    const folder = await sandbox.folder();
    const file = join(folder, "keyring.json");
    await writeFile(file, JSON.stringify([oldKey]));
    const [agents, args] = [[] as Agent[], [`-keyring-file=${file}`]];
    for (const name of ["a", "b", "c"])
      agents.push(await sandbox.startAgent({ kind: "ours", name, args, join: agents.slice(0, 1), profile: "lan" }));
    await waitForView(agents, { a: "alive", b: "alive", c: "alive" });
    const keys = [oldKey, newKey, shortKey, oldKey, newKey, shortKey];
    for (const [index, key] of keys.slice(1).entries())
      for (const step of [`-install=${key}`, `-use=${key}`, `-remove=${keys[index]}`])
        expect(await askAgent(agents[0]!, "keys", step)).toMatchObject({ code: 0, stderr: "" });
    expect(JSON.parse(await readFile(file, "utf8"))).toEqual([shortKey]);
    expect(await readdir(folder)).toEqual(["keyring.json"]);
  });
});
