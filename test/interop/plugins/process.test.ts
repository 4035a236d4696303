/** The process plugin beside real agents: what the rest of the cluster sees of the programs. */

import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, readlinkSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProcess } from "../../../src/host/processes/processes.ts";
import type { Agent } from "../../support/agents/agent.ts";
import { askAgent, fastest } from "../../support/agents/ask-agent.ts";
import { loopback } from "../../support/network/loopback.ts";
import { type Sandbox, useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();
/** Another host, as far as a cluster on this machine can tell. */
const otherAddress = "127.0.0.2";

/** The configuration directory of a container: the agent leaves on SIGTERM, and is there for these programs. */
async function imageOf(sandbox: Sandbox, ...programs: readonly object[]): Promise<string> {
  const folder = await sandbox.folder();
  await mkdir(join(folder, "plugins"));
  await writeFile(join(folder, "agent.json"), JSON.stringify({ leave_on_terminate: true }));
  const plugin = { plugin: "process", enabled: true, options: { programs } };
  await writeFile(join(folder, "plugins/process.json"), JSON.stringify(plugin));
  return folder;
}

const web = { name: "web", command: ["sh", "-c", "echo pid $$; exec sleep 1000"], check: "true" };

async function sees(watcher: Agent, name: string, wanted: object): Promise<void> {
  await waitFor(
    async () => expect((await watcher.members()).find((member) => member.name === name)).toMatchObject(wanted),
    { what: `${name} to be ${JSON.stringify(wanted)}`, witnesses: [watcher] },
  );
}

test("an agent with the process plugin leaves on SIGTERM, and rejoins at a new address under its name", async () => {
  const watcher = await sandbox.startAgent({ kind: "ours", name: "watcher" });
  const image = await imageOf(sandbox, web);
  const port = await sandbox.port();
  const start = async (address: string): Promise<Agent> =>
    sandbox.startAgent({
      kind: "ours",
      name: "web1",
      join: [watcher],
      listen: [`-bind=${address}:${port}`],
      args: [`-config-dir=${image}`],
    });
  const first = await start(loopback);
  await sees(watcher, "web1", { status: "alive", addr: `${loopback}:${port}`, tags: { ready: "true" } });
  const [, pid] = /web: pid (\d+)/.exec(first.log) ?? [];
  expect(readFileSync(`/proc/${pid}/cmdline`, "utf8")).toBe("sleep\x001000\0");
  first.process.signal("SIGTERM");
  expect(await first.process.exited).toBe(0);
  expect(() => readFileSync(`/proc/${pid}/cmdline`)).toThrow("ENOENT");
  await sees(watcher, "web1", { status: "left" });

  await start(otherAddress);
  await sees(watcher, "web1", { status: "alive", addr: `${otherAddress}:${port}`, tags: { ready: "true" } });
  const events = watcher.log.split("\n").flatMap((line) => /EventMember\w+: web1 [\d.]+/.exec(line) ?? []);
  expect(events.filter((event) => !event.includes("Update"))).toEqual([
    `EventMemberJoin: web1 ${loopback}`,
    `EventMemberLeave: web1 ${loopback}`,
    `EventMemberJoin: web1 ${otherAddress}`,
  ]);
});

test("the process plugin sets ready=false on a failed check, forwards output, and obeys on_exit=leave", async () => {
  const watcher = await sandbox.startAgent({ kind: fastest, name: "watcher" });
  const folder = await sandbox.folder();
  const [well, done] = [join(folder, "well"), join(folder, "done")];
  await writeFile(well, "");
  execFileSync("mkfifo", [done]);
  const job = `echo 'GET / 200'; echo late >&2; read -r _ <${done}; exit 7`;
  const image = await imageOf(
    sandbox,
    { ...web, check: `test -e ${well}`, check_every: "500ms", check_failures: 1 },
    { name: "job", command: ["sh", "-c", job], on_exit: "leave", output: "stdout" },
  );
  const agent = await sandbox.startAgent({
    kind: "ours",
    name: "web1",
    join: [watcher],
    args: [`-config-dir=${image}`],
  });
  await sees(watcher, "web1", { tags: { ready: "true" } });
  // Node connects the processes that it starts by sockets, as systemd does.
  expect(readlinkSync(`/proc/${agent.process.pid}/fd/1`)).toMatch(/^socket:/);
  expect(agent.log.split("\n")).toEqual(expect.arrayContaining(["GET / 200", "late"]));
  await rm(well);
  await sees(watcher, "web1", { tags: { ready: "false" } });
  const { stdout } = await askAgent(agent, "plugin", "process", "status");
  expect(JSON.parse(stdout)).toMatchObject([
    { name: "web", state: "unwell", starts: 1, problem: "the check failed: exit code 1" },
    { name: "job", state: "ready", starts: 1 },
  ]);
  const [, pid] = /web: pid (\d+)/.exec(agent.log) ?? [];
  await writeFile(done, "\n");
  expect(await agent.process.exited).toBe(7);
  expect(agent.log).toContain("job ended with 7: this node leaves the cluster");
  expect(() => readFileSync(`/proc/${pid}/cmdline`)).toThrow("ENOENT");
  await sees(watcher, "web1", { status: "left" });
});

test.each([
  [["sh", "-c", "exit 0"], 0],
  [["sh", "-c", "kill -KILL $$"], 137],
  [["/no/such/program"], 127],
])("after the end of %j with on_exit=leave, the agent exits with %d", async (command, code) => {
  const go = join(await sandbox.folder(), "go");
  const first = { name: "first", command: ["sleep", "1000"], check: `test -e ${go}`, check_every: "100ms" };
  const image = await imageOf(sandbox, first, { name: "job", command, on_exit: "leave" });
  const agent = await sandbox.startAgent({ kind: "ours", name: "web1", args: [`-config-dir=${image}`] });
  await writeFile(go, "");
  expect(await agent.process.exited).toBe(code);
});

test("a program with on_exit=leave that fails during `serf leave` does not change the agent's exit code", async () => {
  const watcher = await sandbox.startAgent({ kind: fastest, name: "watcher" });
  const image = await imageOf(sandbox, { name: "job", command: ["sleep", "1000"], on_exit: "leave" });
  const args = [`-config-dir=${image}`];
  const agent = await sandbox.startAgent({ kind: "ours", name: "web1", join: [watcher], args });
  await sees(watcher, "web1", { tags: { ready: "true" } });
  const left = askAgent(agent, "leave");
  await waitFor(() => agent.log.includes("requesting graceful leave"), { what: "the leave to begin", intervalMs: 1 });
  process.kill(Number(/job: runs as process (\d+)/.exec(agent.log)![1]), "SIGKILL");
  await left;
  expect(await agent.process.exited).toBe(0);
});

test("the process plugin stops its programs only after another member has seen the node leave", async () => {
  const ended = join(await sandbox.folder(), "ended");
  const watcher = await sandbox.startAgent({ kind: fastest, name: "watcher" });
  const script = `trap 'touch ${ended}; exit 0' TERM; sleep 1000 & wait`;
  const agent = await sandbox.startAgent({
    kind: "ours",
    name: "web1",
    join: [watcher],
    args: [`-config-dir=${await imageOf(sandbox, { name: "web", command: ["sh", "-c", script] })}`],
  });
  await sees(watcher, "web1", { tags: { ready: "true" } });
  agent.process.signal("SIGTERM");
  await waitFor(() => existsSync(ended), { what: "the program to be ended", intervalMs: 10, witnesses: [agent] });
  expect(watcher.log).toContain("EventMemberLeave: web1");
  expect(await agent.process.exited).toBe(0);
});

test("the process plugin ends the processes of a killed agent before it starts its own, but not those of a running agent", async () => {
  const log = join(await sandbox.folder(), "log");
  const script = `exec >>${log} 2>/dev/null; trap 'sleep 0.3; echo end; exit' USR2; echo start; sleep 100 & wait`;
  const image = await imageOf(sandbox, { name: "web", command: ["sh", "-c", script], stop_signal: "SIGUSR2" });
  const start = async (name: string) => {
    const agent = await sandbox.startAgent({ kind: "ours", name, args: [`-config-dir=${image}`] });
    await sees(agent, name, { tags: { ready: "true" } });
    return agent;
  };
  const killed = await start("web1");
  process.kill(killed.process.pid, "SIGKILL");
  await killed.process.exited;
  await start("web1");
  expect(readFileSync(log, "utf8")).toBe("start\nend\nstart\n");
  await start("web2");
  expect(readFileSync(log, "utf8")).toBe("start\nend\nstart\nstart\n");
});

test("the process plugin ends a killed agent's worker whose master has died", async () => {
  // The master dies when it prints to the killed agent.
  const script = "sleep 100 & echo pids $$ $!; while sleep 0.2; do echo alive; done";
  const image = await imageOf(sandbox, { name: "web", command: ["sh", "-c", script] });
  const start = async () => {
    const agent = await sandbox.startAgent({ kind: "ours", name: "web1", args: [`-config-dir=${image}`] });
    await waitFor(() => /web: is ready.*web: alive.*web: alive/s.test(agent.log), { what: "the program to work" });
    return agent;
  };
  const killed = await start();
  const [, master, worker] = /web: pids (\d+) (\d+)/.exec(killed.log)!;
  process.kill(killed.process.pid, "SIGKILL");
  await waitFor(() => findProcess(master!) === undefined, { what: "the master to die" });
  expect(findProcess(worker!)).toBeDefined();
  await start();
  expect(findProcess(worker!)).toBeUndefined();
});
