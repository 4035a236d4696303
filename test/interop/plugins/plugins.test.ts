/** Plugins beside a real agent, each in a real thread: what they do wrong, and what operators do with them. */

import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { cp, readFile, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { connectSerf } from "../../../src/client/index.ts";
import type { Agent } from "../../support/agents/agent.ts";
import { askAgent, pluginsOf } from "../../support/agents/ask-agent.ts";
import { isStandalone } from "../../support/agents/serf-command.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { type Sandbox, useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const fixtures = fileURLToPath(new URL("../../fixtures/plugins/", import.meta.url));

describe("a plugin that misbehaves", () => {
  const sandbox = useSandbox();
  // In the standalone executable, threads have no memory limit.
  const reasons = {
    block: "it blocks its thread: no answer for 10 s",
    exit: "it ended its thread by process.exit(3)",
    // It also blocks its thread, which is noticed first on a busy machine.
    ...(!isStandalone && { hunger: expect.stringMatching(/^it (uses more than 256 MiB of memory|blocks its thread)/) }),
    reject: "rejected on purpose",
    throw: "thrown on purpose",
  };

  test("a misbehaving plugin is logged and restarted, leaves no process behind, and the agent keeps working", async () => {
    const hows = [...Object.keys(reasons), "flood"];
    const { agent } = await startAgent(
      sandbox,
      Object.fromEntries(hows.map((how) => [how, { plugin: "misbehaves", options: { how } }])),
    );
    await waitFor(async () => expect((await childrenOf(agent)).size).toBe(hows.length), {
      what: "all of them to run",
      intervalMs: 200,
      witnesses: [agent],
    });
    const children = await childrenOf(agent);
    expect(agent.log).not.toContain("Restarting in");
    expect([...children.values()].every(isAlive)).toBe(true);

    const client = await connectSerf({ address: agent.rpcAddress });
    for (const how of Object.keys(reasons)) await client.userEvent(how, "", { coalesce: false });
    // The log keeps the reason, which the list only shows until the next start.
    const failures = () =>
      Object.fromEntries(
        [...agent.log.matchAll(/plugin\.(\w+): failed: (.*)\. Restarting in/g)].map(([, ...it]) => it),
      );
    await waitFor(() => expect(failures()).toEqual(reasons), {
      what: "all of them to fail",
      deadlineMs: 60_000,
      intervalMs: 200,
      witnesses: [agent],
    });
    const recovered = async () => {
      for (const { instance, state } of await pluginsOf(agent))
        expect([instance, state]).toEqual([instance, "running"]);
    };
    await waitFor(recovered, { what: "all of them to run again", intervalMs: 200, witnesses: [agent] });
    for (const [how, pid] of children) expect([how, isAlive(pid)]).toEqual([how, how === "flood"]);

    await client.userEvent("flood", "", { coalesce: false });
    await waitFor(
      async () => {
        const { lines } = await client.plugin("logs", { name: "flood" });
        expect(lines.join("\n")).toMatch(/\d+ lines of the last second are left out/);
      },
      { what: "lines to be left out", intervalMs: 200, witnesses: [agent] },
    );
    expect(await client.members()).toHaveLength(1);
    expect(agent.log.split("\n").filter((line) => line.includes("plugin.flood: flood")).length).toBeLessThan(10_000);
    client.close();
    const left = [...(await childrenOf(agent)).values(), children.get("flood")!];
    expect(await agent.leave()).toBe(0);
    expect(left.filter(isAlive)).toEqual([]);
  });
});

describe("serf plugin", () => {
  const sandbox = useSandbox();

  test("serf plugin installs, describes, disables and removes plugins, which persist across agent restarts", async () => {
    const { agent, folder, place } = await startAgent(sandbox);
    const counter = join(fixtures, "counter");
    expectSuccess(await plugin(agent, "install", counter, "step=2", "token=hush"));
    expectSuccess(await plugin(agent, "install", counter, "-as", "slow"));
    expect((await plugin(agent, "counter", "add", "--", "-x")).stdout).toBe(
      '{\n  "count": 2,\n  "words": [\n    "-x"\n  ]\n}\n',
    );
    expect((await plugin(agent, "slow", "add")).stdout).toContain('"count": 1');
    expectSuccess(await plugin(agent, "disable", "slow"));
    expect((await plugin(agent, "slow", "add")).stdout).toBe("Error: slow is not running: disabled\n");
    const file = join(folder, "counter.json");
    expect(JSON.parse(await readFile(file, "utf8"))).toEqual({
      plugin: "counter",
      folder: counter,
      enabled: true,
      options: { step: 2, token: "hush" },
    });
    expect((await stat(file)).mode & 0o777).toBe(0o600);
    expect(await agent.leave()).toBe(0);
    expect(agent.log).toContain("plugin.counter: stops");

    await writeFile(join(folder, "broken.json"), "{");
    const again = await sandbox.startAgent({ kind: "ours", name: "a", place, args: [`-plugin-dir=${folder}`] });
    await waitFor(async () => (await pluginsOf(again)).some(({ state }) => state === "running"), { what: "it to run" });
    expect(
      (await pluginsOf(again)).map(({ instance, state, status, problem }) => [instance, state, status, problem]),
    ).toEqual([
      ["broken", "failed", "", expect.stringContaining(`${join(folder, "broken.json")}: not JSON`)],
      ["counter", "running", "at 2", ""],
      ["slow", "disabled", "", ""],
    ]);
    const info = await plugin(again, "info", "counter");
    expect(info.stdout).toContain("counter is running: at 2");
    expect(info.stdout).toContain("step = 2\n");
    expect(info.stdout).toContain("token = (set)\n");
    for (const output of [info.stdout, (await plugin(again, "info", "counter", "-format=json")).stdout, again.log])
      expect(output).not.toContain("hush");
    expectSuccess(await plugin(again, "remove", "broken"));
    expectSuccess(await plugin(again, "enable", "slow"));
    expectSuccess(await plugin(again, "remove", "counter"));
    expect((await pluginsOf(again)).map(({ instance, status }) => [instance, status])).toEqual([["slow", "at 1"]]);
    expect((await again.command(["info"], "ours")).stdout).toContain("plugins:\n\tslow = running: at 1\n");
    expect(existsSync(file)).toBe(false);
  });

  test.each([
    [["configure", "counter", "stp=2"], 'unknown option "stp", did you mean "step"?'],
    [["configure", "counter", "step=99"], "a step above 50 needs a token"],
    [["configure", "counter", "step"], 'Invalid option "step": use KEY=VALUE'],
    [["install", "countr"], 'No plugin named "countr". Did you mean "counter"?'],
    [["install", "/nowhere"], "Cannot read the plugin /nowhere: no such file or directory"],
    [["install", join(fixtures, "counter")], "counter is already installed. To install another instance, add -as NAME"],
    [
      ["install", join(fixtures, "counter"), "-as", "A"],
      'Invalid instance name "A": use 1 to 32 lower-case letters, digits and dashes',
    ],
    [["counter", "ad"], 'counter has no action "ad"'],
    [["info", "nothing"], 'No plugin named "nothing". "serf plugin search" lists the built-in plugins.'],
    [["logs", "nothing"], 'No plugin instance named "nothing". "serf plugin list" shows all instances'],
    [["configure", "countr", "step=2"], 'No plugin instance named "countr". Did you mean "counter"?'],
  ])("serf plugin refuses %j, and leaves the running plugin unchanged", async (args, problem) => {
    const { agent } = await sharedCounter(sandbox);
    const { code, stdout } = await plugin(agent, ...args);
    expect([code, stdout]).toEqual([1, expect.stringContaining(`Error: ${problem}`)]);
    expect((await pluginsOf(agent)).map(({ instance, state, restarts }) => [instance, state, restarts])).toEqual([
      ["counter", "running", 0],
    ]);
  });

  test("serf plugin info describes an uninstalled built-in plugin, even one with a required option", async () => {
    const { agent } = await sharedCounter(sandbox);
    for (const name of ["dns", "process"]) {
      const { code, stdout } = await plugin(agent, "info", name);
      expect([code, stdout]).toEqual([0, expect.stringMatching(new RegExp(`^${name}: .*\\n\\nNot installed`))]);
    }
  });

  test("a plugin needs its dependency installed first, and stops before that dependency", async () => {
    const { agent } = await startAgent(sandbox);
    expect((await plugin(agent, "install", join(fixtures, "doubler"))).stdout).toBe(
      "Error: doubler needs the plugin counter. Install counter first\n",
    );
    expectSuccess(await plugin(agent, "install", join(fixtures, "counter")));
    expectSuccess(await plugin(agent, "install", join(fixtures, "doubler")));
    expect((await plugin(agent, "doubler", "double")).stdout).toBe("now 2\n");
    expect((await plugin(agent, "disable", "counter")).stdout).toBe(
      "Error: doubler needs counter. Disable or remove doubler first\n",
    );
    expectSuccess(await plugin(agent, "configure", "counter", "step=10"));
    await waitFor(async () => (await plugin(agent, "doubler", "double")).stdout === "now 22\n", {
      what: "both to run",
    });
    const logged = agent.log.length;
    expect(await agent.leave()).toBe(0);
    const stops = agent.log.slice(logged).match(/plugin\.\w+: stops/g);
    expect(stops).toEqual(["plugin.doubler: stops", "plugin.counter: stops"]);
  });

  test("serf plugin installs an npm package, and removes it with its last instance", async () => {
    const { agent, folder } = await startAgent(sandbox);
    const source = join(await sandbox.folder(), "package");
    await cp(join(fixtures, "counter"), source, { recursive: true });
    const manifest = { name: "serf-ts-plugin-counter", version: "1.2.3", type: "module", exports: "./index.mjs" };
    await writeFile(join(source, "package.json"), JSON.stringify(manifest));
    // As `npm pack` makes it.
    const tarball = `${source}.tgz`;
    execFileSync("tar", ["-czf", tarball, "-C", dirname(source), "package"]);
    expectSuccess(await plugin(agent, "install", tarball, "step=3"));
    expect((await plugin(agent, "counter", "add")).stdout).toContain('"count": 3');
    const installed = join(folder, "packages/node_modules/serf-ts-plugin-counter");
    expect(existsSync(installed)).toBe(true);
    expect(await pluginsOf(agent)).toMatchObject([{ instance: "counter", from: "serf-ts-plugin-counter" }]);
    expectSuccess(await plugin(agent, "remove", "counter"));
    expect(existsSync(installed)).toBe(false);
  });

  test("an agent rereads its plugin files on SIGHUP", async () => {
    const { agent, folder } = await startAgent(sandbox, { counter: { plugin: "counter" } });
    // The agent reads the files a moment after its start message.
    await waitFor(async () => (await pluginsOf(agent))[0]?.state === "running", { what: "the counter to run" });
    const write = (name: string, step: number) =>
      writeFile(join(folder, `${name}.json`), instanceFile({ plugin: "counter", options: { step } }));
    await write("other", 7);
    await write("counter", 0);
    agent.process.signal("SIGHUP");
    const reloaded = async () =>
      expect((await pluginsOf(agent)).map(({ instance, state, problem }) => [instance, state, problem])).toEqual([
        ["counter", "running", expect.stringContaining("step: must be an integer from 1 to 100, is 0")],
        ["other", "running", ""],
      ]);
    await waitFor(reloaded, { what: "the files to be followed", witnesses: [agent] });
    expect((await plugin(agent, "other", "add")).stdout).toContain('"count": 7');
  });

  test("serf plugin logs -follow streams a plugin's log until Ctrl-C", async () => {
    const { agent } = await sharedCounter(sandbox);
    const follower = sandbox.startCommand("ours", [
      "plugin",
      `-rpc-addr=${agent.rpcAddress}`,
      "logs",
      "counter",
      "-follow",
    ]);
    await waitFor(() => follower.stdout.includes("[INFO] begins at"), { what: "the lines so far" });
    follower.signal("SIGINT");
    expect(await follower.exited).toBe(0);
  });

  test.skipIf(requirePeer("serf") === undefined)(
    "serf plugin reports that a HashiCorp Serf agent has no plugins",
    async () => {
      const agent = await sandbox.startAgent({ kind: "debian", name: "a" });
      const { code, stdout } = await plugin(agent, "list");
      expect([code, stdout]).toEqual([1, "Error: This agent has no plugins, because it is not a serf-ts agent\n"]);
    },
  );
});

interface Instance {
  readonly plugin: string;
  readonly options?: object;
}

function instanceFile({ plugin, options = {} }: Instance): string {
  return JSON.stringify({ plugin, folder: join(fixtures, plugin), enabled: true, options });
}

/** Starts an agent with a directory for plugins, which has these instances already. */
async function startAgent(sandbox: Sandbox, instances: Readonly<Record<string, Instance>> = {}) {
  const folder = await sandbox.folder();
  for (const [name, instance] of Object.entries(instances))
    await writeFile(join(folder, `${name}.json`), instanceFile(instance));
  const agent = await sandbox.startAgent({ kind: "ours", name: "a", args: [`-plugin-dir=${folder}`] });
  return { agent, folder, place: agent.place };
}

let shared: Promise<{ readonly agent: Agent }> | undefined;

/** One agent with a counter, for the tests that change nothing. */
function sharedCounter(sandbox: Sandbox): Promise<{ readonly agent: Agent }> {
  shared ??= startAgent(sandbox, { counter: { plugin: "counter" } }).then(async ({ agent }) => {
    await waitFor(async () => (await pluginsOf(agent))[0]?.state === "running", { what: "it to run" });
    return { agent };
  });
  return shared;
}

function plugin(agent: Agent, ...words: string[]) {
  return askAgent(agent, "plugin", ...words);
}

/** The program that each instance of "misbehaves" has started. */
async function childrenOf(agent: Agent): Promise<ReadonlyMap<string, number>> {
  const children = (await pluginsOf(agent)).map(({ instance, status }) => [
    instance,
    /^child (\d+)$/.exec(status)?.[1],
  ]);
  return new Map(children.flatMap(([instance, pid]) => (pid === undefined ? [] : [[instance!, Number(pid)]])));
}

function expectSuccess({ code, stdout, stderr }: { code: number | string; stdout: string; stderr: string }): void {
  expect([code, `${stdout}${stderr}`]).toEqual([0, expect.anything()]);
}

function isAlive(pid: number): boolean {
  if (!existsSync(`/proc/${pid}/stat`)) return false;
  const state = readFileSync(`/proc/${pid}/stat`, "utf8");
  return state.slice(state.lastIndexOf(")") + 2)[0] !== "Z";
}
