/** The state in an agent's data directory, when options come and go, and when agents meet there. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { Server } from "node:net";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { claimDataDir, withoutInaccessibleDataDir } from "../../../src/agent/data-dir/claim.ts";
import { type Agent, type AgentOptions, createAgent } from "../../../src/agent/index.ts";
import { tryLockDirectory } from "../../../src/host/files/directory-lock.ts";
import { hasLastingMount } from "../../../src/host/files/volumes.ts";
import { choosePluginFolders, findUnusedPlugins } from "../../../src/plugin-host/plugin-folders.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { canChangeUser } from "../../support/system/change-user.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();
const [oldKey, newKey] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString("base64")) as [string, string];

async function start(options: Partial<AgentOptions>, printLine?: (line: string) => void): Promise<Agent> {
  const agent = await createAgent(
    { bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", ...options },
    { ...(printLine && { printLine }) },
  );
  onTestFinished(() => agent.shutdown());
  return agent;
}

const keysOf = ({ serf }: Agent) => serf.memberlist.keyring?.keys().map((key) => Buffer.from(key).toString("base64"));
const warningsOf = (agent: Agent) => agent.logs.lines().filter((line) => line.includes("[WARN] agent:"));

async function rotate(agent: Agent): Promise<void> {
  for (const [step, key] of [
    ["install", newKey],
    ["use", newKey],
    ["remove", oldKey],
  ] as const)
    expect((await agent.requestKeys(step, key)).problem).toBeUndefined();
}

describe("saved keys", () => {
  test("an agent uses its saved keys with a warning after encrypt_key is removed, until they are deleted", async () => {
    const dataDir = await sandbox.folder();
    const first = await start({ dataDir, encryptKey: oldKey });
    await rotate(first);
    await first.shutdown();
    const second = await start({ dataDir });
    expect(keysOf(second)).toEqual([newKey]);
    expect(warningsOf(second)).toEqual([expect.stringMatching(/No key is configured.*keyring\. Configure a key/)]);
    await second.shutdown();
    rmSync(join(dataDir, "keyring"));
    const third = await start({ dataDir });
    expect([third.serf.encrypted, warningsOf(third)]).toEqual([false, []]);
  });

  test("an agent without a configured key fails to start if its saved keyring is damaged", async () => {
    const dataDir = await sandbox.folder();
    writeFileSync(join(dataDir, "keyring"), "{");
    await expect(start({ dataDir })).rejects.toMatchObject({ code: "STATE_FILE_FAILED" });
  });

  test("a damaged paths file in the data directory stops only an agent without a configured key", async () => {
    const dataDir = await sandbox.folder();
    writeFileSync(join(dataDir, "paths"), "");
    await expect(start({ dataDir })).rejects.toMatchObject({ code: "STATE_FILE_FAILED" });
    expect(warningsOf(await start({ dataDir, encryptKey: oldKey }))).toEqual([expect.stringContaining("former paths")]);
  });

  test("a former keyring file is still used without keyring_file, and reported if encrypt_key replaces it", async () => {
    const dataDir = await sandbox.folder();
    const keyringFile = join(dataDir, "keys.json");
    writeFileSync(keyringFile, JSON.stringify([newKey]));
    const cases = [
      [{ keyringFile }, newKey, []],
      [{}, newKey, [expect.stringContaining("No key is configured")]],
      [{}, newKey, [expect.stringContaining("No key is configured")]],
      [{ encryptKey: oldKey }, oldKey, [expect.stringContaining("keys.json is not used, because keyring_file")]],
    ] as const;
    for (const [options, key, warnings] of cases) {
      const agent = await start({ dataDir, ...options });
      expect([keysOf(agent), warningsOf(agent)]).toEqual([[key], warnings]);
      await agent.shutdown();
    }
  });

  test("a copied data directory uses its own former keyring file, and a key rotation changes neither copy", async () => {
    const [original, copy] = [await sandbox.folder(), await sandbox.folder()];
    const keyringFile = join(original, "keys.json");
    writeFileSync(keyringFile, JSON.stringify([oldKey]));
    await (await start({ dataDir: original, keyringFile })).shutdown();
    for (const name of ["paths", "keys.json"]) copyFileSync(join(original, name), join(copy, name));
    const agent = await start({ dataDir: copy });
    expect(warningsOf(agent)).toEqual([expect.stringContaining(`${copy}/keys.json`)]);
    await rotate(agent);
    for (const folder of [original, copy]) expect(readFileSync(join(folder, "keys.json"), "utf8")).toContain(oldKey);
  });

  test("an agent uses keyring.json in a data directory from serf-ts 0.3.0, which has no paths file", async () => {
    const dataDir = await sandbox.folder();
    writeFileSync(join(dataDir, "keyring.json"), JSON.stringify([newKey]));
    expect(keysOf(await start({ dataDir }))).toEqual([newKey]);
  });

  test("an agent warns about saved keys, tags, snapshots and plugins that its new options leave unused", async () => {
    const dataDir = await sandbox.folder();
    const [tagsFile, snapshotPath, pluginDir] = ["t", "s", "p"].map((name) => join(dataDir, name)) as [
      string,
      string,
      string,
    ];
    mkdirSync(pluginDir);
    const first = await start({ dataDir, encryptKey: oldKey, tagsFile, snapshotPath, pluginDir });
    await first.updateTags({ role: "web" });
    await rotate(first);
    await first.shutdown();
    const keyringFile = join(await sandbox.folder(), "keys.json");
    writeFileSync(keyringFile, JSON.stringify([oldKey]));
    const unused = async () => {
      const agent = await start({ dataDir, keyringFile });
      await agent.shutdown();
      return warningsOf(agent).map((line) => /(\w+) is not used/.exec(line)?.[1] ?? line);
    };
    expect([await unused(), await unused()]).toEqual(Array(2).fill(["keyring", "t", "s", "p"]));
    for (const name of ["keyring", "t", "s", "p"]) rmSync(join(dataDir, name), { recursive: true });
    expect(await unused()).toEqual([]);
  });
});

test("the maintenance state survives adding or removing tags_file, and so does its end", async () => {
  const dataDir = await sandbox.folder();
  const tagsFile = join(dataDir, "tags");
  /** Returns the reason at the start. */
  const restart = async (file: string, change?: "begin" | "end") => {
    const agent = await start({ dataDir, tagsFile: file });
    const reason = agent.serf.localMember.tags["serf.maint"];
    if (change === "begin") await agent.updateTags({ "serf.maint": "disk" });
    if (change === "end") await agent.updateTags({}, ["serf.maint"]);
    await agent.shutdown();
    return reason;
  };
  await restart("", "begin");
  expect(await restart(tagsFile, "end")).toBe("disk");
  expect([await restart(""), await restart(tagsFile, "begin"), await restart("")]).toEqual([
    undefined,
    undefined,
    "disk",
  ]);
  // An operator ends it in the tags file.
  writeFileSync(tagsFile, "{}");
  expect([await restart(tagsFile), await restart("")]).toEqual([undefined, undefined]);
  writeFileSync(tagsFile, '{"serf.maint": "fan"}');
  expect([await restart(tagsFile), await restart("")]).toEqual(["fan", "fan"]);
});

describe("saved plugins", () => {
  test("saved plugins are reported if plugin_dir or a file beside the configuration hides them", async () => {
    const [dataDir, configDir] = [await sandbox.folder(), await sandbox.folder()];
    for (const folder of [dataDir, configDir]) mkdirSync(join(folder, "plugins"));
    for (const path of [`${dataDir}/plugins/a.json`, `${dataDir}/plugins/b.json`, `${configDir}/plugins/b.json`])
      writeFileSync(path, "{}");
    const unused = (pluginDir: string, configPaths: string[]) => {
      const places = { dataDir, pluginDir, configPaths };
      return findUnusedPlugins(places, choosePluginFolders(places)!)?.match(/\w\.json/g);
    };
    expect([unused("", []), unused("", [dataDir]), unused(`${dataDir}/plugins`, [])]).toEqual(Array(3).fill(undefined));
    expect([unused("", [configDir]), unused(`${dataDir}/plugins`, [configDir])]).toEqual([["b.json"], ["b.json"]]);
    expect(unused(`${configDir}/plugins`, [])).toEqual(["a.json", "b.json"]);
  });

  test("plugins are saved beside the configuration only if that is a volume and the data directory is not", async () => {
    const [dataDir, configDir] = [await sandbox.folder(), await sandbox.folder()];
    const home = (...volumes: string[]) =>
      choosePluginFolders({ dataDir, pluginDir: "", configPaths: [configDir] }, (path) => volumes.includes(path))?.home;
    const [saved, configured] = [`${dataDir}/plugins`, `${configDir}/plugins`];
    expect([home(), home(dataDir), home(configured, dataDir)]).toEqual([saved, saved, saved]);
    expect([home(configured), home(configDir)]).toEqual([configured, configured]);
  });

  test.each([
    [true, "/var/lib/docker/volumes/plugins/_data", "ext4"],
    [true, "/home/ops/plugins", "ext4"],
    [false, `/var/lib/docker/volumes/${"5f".repeat(32)}/_data`, "ext4"],
    [false, "/var/lib/kubelet/pods/1/volumes/kubernetes.io~empty-dir/plugins", "ext4"],
    [false, "/", "tmpfs"],
  ])("hasLastingMount returns %s for a mount of %s with the file system %s", (lasts, source, type) => {
    const table = `1 0 0:1 / / rw - overlay overlay rw\n2 1 8:1 ${source} /my\\040plugins rw - ${type} /dev/sda1 rw\n`;
    expect([hasLastingMount(table, "/my plugins"), hasLastingMount(table, "/other")]).toEqual([lasts, false]);
  });
});

describe("two agents with one data directory", () => {
  test("a second agent cannot claim a data directory while the first one keeps running", async () => {
    const dataDir = await sandbox.folder();
    await start({ dataDir });
    const warn = vi.fn();
    await expect(claimDataDir(dataDir, warn, 300)).rejects.toMatchObject({
      message: `Another running agent uses data_dir ${dataDir}`,
      hint: expect.stringContaining("its own -data-dir"),
    });
    expect(warn).toHaveBeenCalledOnce();
  });

  test("in an overlapping restart, the second agent starts with the keys that the first saved last", async () => {
    const options = { dataDir: await sandbox.folder(), encryptKey: oldKey };
    const first = await start(options);
    const lines: string[] = [];
    const second = start(options, (line) => lines.push(line));
    await waitFor(() => lines.some((line) => line.includes("Waiting 20s")), { what: "the second to wait" });
    await rotate(first);
    await first.shutdown();
    expect(keysOf(await second)).toEqual([newKey]);
  });

  test("only one of many contenders holds the data directory lock at a time, even with a long path", async () => {
    const dataDir = join(await sandbox.folder(), process.platform === "linux" ? "long".repeat(40) : "short");
    let holders = 0;
    const contend = async () => {
      const lock = await claimDataDir(dataDir, (warning) => expect(warning).toContain("Waiting"));
      const together = ++holders;
      await new Promise((resolve) => setTimeout(resolve, 20));
      holders--;
      await lock.release();
      return together;
    };
    expect(await Promise.all(Array.from({ length: 12 }, contend))).toEqual(Array(12).fill(1));
    expect(readdirSync(dataDir)).toEqual([]);
  });

  test.skipIf(process.platform === "win32")(
    "locking a data directory is retried if the new socket was removed as stale",
    async () => {
      const dataDir = await sandbox.folder();
      const listen = vi.spyOn(Server.prototype, "listen").mockImplementationOnce(() => {
        throw new Error("uv_pipe_chmod ENOENT");
      });
      onTestFinished(() => listen.mockRestore());
      const lock = await claimDataDir(dataDir, () => undefined);
      expect(await tryLockDirectory(dataDir)).toBeUndefined();
      await lock.release();
    },
  );

  test.skipIf(process.platform === "win32")(
    "a paused process keeps the data directory lock, and a killed process releases it",
    async () => {
      const dataDir = await sandbox.folder();
      const module = new URL("../../../src/host/files/directory-lock.ts", import.meta.url);
      const program = `import("${module}").then(async (it) => console.log(!!(await it.tryLockDirectory("${dataDir}")))); setTimeout(() => {}, 60000)`;
      const holder = spawn(process.execPath, ["--import", "tsx", "-e", program]);
      onTestFinished(() => void holder.kill("SIGKILL"));
      expect(String(await once(holder.stdout, "data"))).toContain("true");
      holder.kill("SIGSTOP");
      // More attempts than its queue of connections holds.
      for (let attempt = 0; attempt < 600; attempt++) expect(await tryLockDirectory(dataDir)).toBeUndefined();
      holder.kill("SIGKILL");
      await once(holder, "exit");
      const lock = await tryLockDirectory(dataDir);
      expect(lock).toBeDefined();
      await lock?.release();
      expect(readdirSync(dataDir)).toEqual([]);
    },
  );
});

describe("the saved cluster record", () => {
  /** The seed has left a member that does not know it as a seed, and so does not ping it. */
  async function afterFirstRun(leave = (seed: Agent) => seed.leaveCluster()) {
    const dataDir = await sandbox.folder();
    const address = `127.0.0.1:${await sandbox.port()}`;
    const options = { nodeName: "seed", bind: address, dataDir, retryJoin: [address] };
    const seed = await start(options);
    await start({ nodeName: "web", startJoin: [address] });
    const path = join(dataDir, "joined");
    await waitFor(() => existsSync(path) && readFileSync(path, "utf8").includes("web"), { what: "the saved member" });
    await leave(seed);
    await seed.shutdown();
    return options;
  }
  const triesOf = (agent: Agent) => agent.logs.lines().filter((line) => line.includes("Attempting re-join"));

  test("a restarted seed rejoins its saved members, unless its seed list or address has changed", async () => {
    const options = await afterFirstRun();
    for (const changed of [{ retryJoin: [] }, { bind: "127.0.0.1:0" }]) {
      const other = await start({ ...options, ...changed });
      expect(triesOf(other)).toEqual([]);
      await other.shutdown();
    }
    const seed = await start(options);
    await seed.joined;
    expect(seed.members().map(({ name, status }) => `${name} ${status}`)).toContain("web alive");
  });

  test("a seed does not rejoin its saved members after an operator made it leave", async () => {
    expect(triesOf(await start(await afterFirstRun((seed) => seed.leave())))).toEqual([]);
  });

  test("a seed keeps saved members that it has not met again, and records them as failed", async () => {
    const dataDir = await sandbox.folder();
    const address = `127.0.0.1:${await sandbox.port()}`;
    const web = { name: "web", address: `127.0.0.1:${await sandbox.port()}` };
    const path = join(dataDir, "joined");
    writeFileSync(path, JSON.stringify({ version: 1, seed: { address, seeds: [address], alive: [web], failed: [] } }));
    await start({ bind: address, dataDir, retryJoin: [address] });
    const saved = () => JSON.parse(readFileSync(path, "utf8")).seed;
    await expect.poll(saved, { timeout: 20_000 }).toMatchObject({ alive: [], failed: [web] });
    await start({ nodeName: "new", startJoin: [address] });
    await expect.poll(saved, { timeout: 20_000 }).toMatchObject({ alive: [{ name: "new" }], failed: [web] });
  });

  test("an agent starts with a warning if its saved cluster record is damaged", async () => {
    const dataDir = await sandbox.folder();
    writeFileSync(join(dataDir, "joined"), "{");
    expect(warningsOf(await start({ dataDir }))).toEqual([expect.stringContaining("record of the agent's cluster")]);
  });
});

test.skipIf(process.geteuid === undefined || (process.geteuid() === 0 && !canChangeUser()))(
  "an inaccessible data_dir is ignored only if the snapshot is stored elsewhere",
  async () => {
    const dataDir = await sandbox.folder();
    const warnings: string[] = [];
    const used = (snapshotPath: string) =>
      withoutInaccessibleDataDir({ dataDir, snapshotPath }, (warning) => warnings.push(warning)).dataDir;
    expect(used("/elsewhere/snapshot")).toBe(dataDir);
    const isRoot = process.geteuid!() === 0;
    chmodSync(dataDir, 0);
    if (isRoot) process.seteuid!(65_534);
    try {
      expect(["", join(dataDir, "snapshot"), "/elsewhere/snapshot"].map(used)).toEqual([dataDir, dataDir, ""]);
    } finally {
      if (isRoot) process.seteuid!(0);
      chmodSync(dataDir, 0o700);
    }
    expect(warnings).toEqual([expect.stringContaining(`cannot enter data_dir ${dataDir}`)]);
  },
);
