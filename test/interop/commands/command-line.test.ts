/** What passes between a shell and a cluster: bytes, filters, the process's name, signals, and what a terminal shows. */

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { beforeAll, expect, test } from "vitest";
import type { Agent } from "../../support/agents/agent.ts";
import { askAgent } from "../../support/agents/ask-agent.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { serfCommand } from "../../support/agents/serf-command.ts";
import { loopback } from "../../support/network/loopback.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();
const access = { SERF_RPC_AUTH: "key" };
let agent: Agent;

beforeAll(async () => {
  agent = await sandbox.startAgent({
    kind: "ours",
    name: "a",
    args: ["-tag=host=web", "-event-handler=user=od -An -tx1 >&2", `-event-handler=query=printf 'Gr\\374n'`],
    env: access,
  });
});

/** Runs a line of the shell in which `"$@"` is the command, and returns its output. */
async function shell(line: string, ...words: readonly string[]): Promise<string> {
  const [name = "", ...rest] = words;
  const args = [name, `-rpc-addr=${agent.rpcAddress}`, ...rest];
  return (await serfCommand("ours", args, { NO_COLOR: "", ...access }, ["sh", "-c", line, "sh"])).stdout;
}

test("the command line preserves non-UTF-8 bytes in payloads, query responses and tags", async () => {
  const asBytes = "| od -An -tx1";
  await shell(`"$@" "$(printf 'Gr\\374n')"`, "event", "colour");
  await waitFor(() => agent.log.includes("47 72 fc 6e 0a"), { what: "the payload", witnesses: [agent] });
  expect(await shell(`"$@" | grep -a Response.from ${asBytes}`, "query", "colour")).toContain("47 72 fc 6e 0a");
  await shell(`"$@" -set "x=$(printf 'Gr\\374n')"`, "tags");
  expect(await shell(`"$@" ${asBytes}`, "members")).toMatch(/78 3d\s+47\s+72\s+fc\s+6e\s+0a/);
});

test("serf members applies both of two -tag filters for the same tag", async () => {
  const ask = (...tags: string[]) =>
    commandHere(["members", `-rpc-addr=${agent.rpcAddress}`, ...tags.map((tag) => `-tag=host=${tag}`)], access);
  expect(await ask("web", "batch")).toEqual({ code: 0, stdout: "\n", stderr: "No members match.\n" });
  expect((await ask("web", "w.*", ".*b")).stdout).toMatch(/^a /);
});

test("the agent's process is named serf, and ps shows its arguments", () => {
  const pid = String(agent.process.pid);
  const foundBy = (program: string, ...args: string[]) =>
    execFileSync(program, args, { encoding: "utf8" }).split(/\s+/);
  expect(foundBy("pidof", "serf")).toContain(pid);
  expect(foundBy("pgrep", "-x", "serf")).toContain(pid);
  expect(execFileSync("ps", ["-o", "args=", "-p", pid], { encoding: "utf8" })).toMatch(/serf agent .*-tag=host=web/);
});

test("on a terminal, serf members prints a table and escapes control characters in tags", async () => {
  const tags = ["tags", `-rpc-addr=${agent.rpcAddress}`, "-set=x=\x1b[2J"];
  expect(await commandHere(tags, access)).toMatchObject({ code: 0 });
  const onTerminal = 'script -qec "$*" /dev/null';
  expect(await shell(onTerminal, "members")).toMatch(
    /^NAME +ADDRESS +STATUS +TAGS\r\na +\S+ +alive +host=web,x=\\x1b\[2J\r\n$/,
  );
  expect(await shell('"$@"', "members")).toContain("x=\x1b[2J\n");
});

test("a command prints HashiCorp Serf's error message on stdout, and advice on stderr", async () => {
  expect(await askAgent(agent, "members")).toEqual({
    code: 1,
    stdout: "Error retrieving members: Authentication required\n",
    stderr: "Set the key with -rpc-auth or SERF_RPC_AUTH.\n",
  });
  const address = `${loopback}:${await sandbox.port()}`;
  const start = existsSync("/usr/lib/systemd/system/serf-ts.service") ? "sudo systemctl start serf" : "serf agent";
  expect(await serfCommand("ours", ["members", `-rpc-addr=${address}`])).toEqual({
    code: 1,
    stdout: `Error connecting to Serf agent: dial tcp ${address}: connect: connection refused\n`,
    stderr: `Is the agent running? Start it with "${start}", or set its address with -rpc-addr.\n`,
  });
});

test("a command with a wrong value or name prints advice on how to correct it", async () => {
  const closed = `127.0.0.1:${await sandbox.port()}`;
  const ask = ([name = "", ...rest]: string[]) => commandHere([name, `-rpc-addr=${agent.rpcAddress}`, ...rest], access);
  const stderrOf = async (...words: string[]) => (await ask(words)).stderr;
  expect(await stderrOf("tags", "-set=role")).toBe("Use key=value.\n");
  expect(await stderrOf("info", "-format=xml")).toBe("Use text or json.\n");
  expect(await stderrOf("monitor", "-log-level=loud")).toBe("Use trace, debug, info, warn or err.\n");
  expect(await stderrOf("rtt", "nosuch")).toBe('"serf members" lists the names of all members.\n');
  expect(await stderrOf("force-leave", "nosuch")).toBe('No member named "nosuch".\n');
  expect(await stderrOf("join", closed)).toBe("Start an agent there first, or add its port to the address.\n");
  const misspelled = await ask(["plugin", "instal", "hosts"]);
  expect(misspelled.stdout).toBe('Error: Unknown subcommand "instal". Did you mean "install"?\n');
});

/** SIGUSR1 opens Node's inspector to the machine unless somebody listens for it. The command always does. */
test("SIGUSR1 neither opens the Node.js inspector nor ends a client command", async () => {
  const silent = createServer().listen(0, loopback);
  await once(silent, "listening");
  const { port } = silent.address() as { port: number };
  const command = sandbox.startCommand("ours", ["members", `-rpc-addr=${loopback}:${port}`]);
  const [client] = (await once(silent, "connection")) as [Socket];
  command.signal("SIGUSR1");
  // The signal needs no time to be delivered, but the inspector would need some to open.
  await sleep(300);
  client.destroy();
  expect(await command.exited).toBe(1);
  silent.close();
  expect([command.stdout, command.stderr]).toEqual(["Error connecting to Serf agent: client closed\n", ""]);
});
