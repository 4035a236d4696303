/** `serf agent` as an operator meets it: banner, log, signals, reload, exit codes, and one line for each mistake. Where it can, beside Debian's. */

import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import type { Agent } from "../../support/agents/agent.ts";
import { askAgent, fastest } from "../../support/agents/ask-agent.ts";
import { isStandalone, type Kind, serfCommand, startCommand } from "../../support/agents/serf-command.ts";
import { loopback } from "../../support/network/loopback.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { type Sandbox, useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

/** Before a command: what it prints finds no room. */
const ontoFullDisk = ["sh", "-c", 'exec "$@" >/dev/full', "sh"];
const kinds: readonly Kind[] = requirePeer("serf") === undefined ? ["ours"] : ["ours", "debian"];

describe("a join to an RPC port", () => {
  const sandbox = useSandbox();

  test.each(kinds)("serf join and serf agent -join name the RPC port as a cause (%s)", async (kind) => {
    const [seed, agent] = await Promise.all([
      sandbox.startAgent({ kind, name: "seed" }),
      sandbox.startAgent({ kind: "ours", name: "web" }),
    ]);
    for (const words of [
      ["join", `-rpc-addr=${agent.rpcAddress}`],
      ["agent", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0", "-join"],
    ]) {
      expect(await serfCommand("ours", [...words, seed.rpcAddress])).toMatchObject({
        code: 1,
        stdout: expect.stringMatching(/Failed to join.*RPC port.*-bind/),
      });
    }
  });
});

describe("banner and log", () => {
  const sandbox = useSandbox();

  test.each(kinds)(
    "an agent prints its banner, and then the buffered log indented by four spaces (%s)",
    async (kind) => {
      const agent = await sandbox.startAgent({ kind, name: "web", profile: "lan", args: ["-tag=a=b"] });
      await logged(agent, "Received event: member-join");
      agent.process.signal("SIGTERM");
      expect(await agent.process.exited).toBe(1);
      expect(anonymous(agent)).toEqual([
        "==> Starting Serf agent...",
        "==> Starting Serf agent RPC...",
        "==> Serf agent running!",
        "                      Node name: 'web'",
        "                      Bind addr: 'BIND'",
        "                       RPC addr: 'RPC'",
        "                      Encrypted: false",
        "                       Snapshot: false",
        "                        Profile: lan",
        "    Message Compression Enabled: true",
        "",
        "==> Log data will now stream in as it occurs:",
        "",
        "    TIME [INFO] agent: Serf agent starting",
        "    TIME [INFO] serf: EventMemberJoin: web 127.0.0.1",
        "    TIME [INFO] agent: Received event: member-join",
        "==> Caught signal: terminated",
        "    TIME [INFO] agent: requesting serf shutdown",
        "    TIME [WARN] serf: Shutdown without a Leave",
        "    TIME [INFO] agent: shutdown complete",
        "",
      ]);
    },
  );

  test.each(kinds)("an agent reports a successful -join before it starts to stream its log (%s)", async (kind) => {
    const seed = await sandbox.startAgent({ kind: fastest, name: "seed" });
    const agent = await sandbox.startAgent({ kind, name: "web", join: [seed], args: ["-replay"] });
    // What was logged before is printed a moment after that is announced.
    await waitFor(() => agent.log.includes("agent: joining:"), {
      what: "the log from the beginning",
      witnesses: [agent],
    });
    const lines = anonymous(agent);
    const at = lines.indexOf("==> Joining cluster...(replay: true)");
    expect(lines.slice(at, at + 4)).toEqual([
      "==> Joining cluster...(replay: true)",
      "    Join completed. Synced with 1 initial agents",
      "",
      "==> Log data will now stream in as it occurs:",
    ]);
    expect(lines.slice(at).join("\n")).toContain(`TIME [INFO] agent: joining: [${seed.address}] replay: true\n`);
  });

  test.each(kinds)("an agent exits with code 1 if -join reaches no node (%s)", async (kind) => {
    const agent = await sandbox.launchAgent({ kind, name: "web", args: ["-join=127.0.0.1:1"] });
    expect(await agent.process.exited).toBe(1);
    // Debian 13 builds HashiCorp Serf with a later memberlist, which adds the port.
    const log = kind === "ours" ? agent.log : agent.log.replace("join 127.0.0.1:1:", "join 127.0.0.1:");
    expect(log).toMatch(
      /\n==> Joining cluster\.\.\.\(replay: false\)\n==> 1 error occurred:\n\t\* Failed to join 127\.0\.0\.1: .*\n\n\n$/,
    );
  });

  test.each(kinds)("an agent exits with code 1 when -retry-join has used up -retry-max (%s)", async (kind) => {
    const args = ["-retry-join=127.0.0.1:1", "-retry-max=1", "-retry-interval=10ms"];
    const agent = await sandbox.launchAgent({ kind, name: "web", args });
    expect(await agent.process.exited).toBe(1);
    expect(agent.log).toContain("==> Warning: 'RetryInterval' is too low. Setting to 1s\n");
    // HashiCorp Serf breaks this line.
    expect(agent.log).toMatch(/\[WARN\] agent: Join failed: 1 error occurred:\s+\* .*\s*, retrying in 1s\n/);
    expect(agent.log).toContain("[ERR] agent: maximum retry join attempts made, exiting\n");
  });
});

describe("signals", () => {
  const sandbox = useSandbox();

  test.each(kinds)("a second SIGINT makes an agent exit without waiting for its leave (%s)", async (kind) => {
    const agent = await sandbox.startAgent({ kind, name: "web" });
    agent.process.signal("SIGINT");
    await logged(agent, "==> Caught signal:");
    await logged(agent, "requesting graceful leave");
    agent.process.signal("SIGINT");
    expect(await agent.process.exited).toBe(1);
    expect(agent.log).toContain("==> Gracefully shutting down agent...");
    expect(agent.log).toMatch(/\[INFO\] agent: shutdown complete\n$/);
  });

  test.each(kinds)("SIGHUP makes an agent reload its tags and its signal settings (%s)", async (kind) => {
    const path = await configFile(sandbox, { log_level: "info", tags: { version: "1" } });
    const agent = await sandbox.startAgent({ kind, name: "web", args: [`-config-file=${path}`, "-log-level="] });
    const changed = {
      event_handlers: ["user=echo handled"],
      tags: { version: "2" },
      skip_leave_on_interrupt: true,
    };
    await writeFile(path, JSON.stringify(changed));
    agent.process.signal("SIGHUP");
    await logged(agent, "==> Caught signal:");
    await logged(agent, "==> Reloading configuration...");
    await waitFor(async () => (await agent.members())[0]?.tags["version"] === "2", { what: "the new tag" });
    agent.process.signal("SIGINT");
    expect(await agent.process.exited).toBe(1);
    expect(agent.log).toContain("==> Caught signal: hangup\n==> Reloading configuration...\n");
  });

  test("SIGHUP makes an agent join new retry_join addresses, and warn of changes that need a restart", async () => {
    const ended = join(await sandbox.folder(), "ended");
    const script = `sleep 60; touch ${ended}`;
    const seed = await sandbox.startAgent({ kind: fastest, name: "seed" });
    const path = await configFile(sandbox, { retry_join: ["127.0.0.1:1"], retry_interval: "1h" });
    const args = [`-config-file=${path}`, `-event-handler=user=${script}`];
    const agent = await sandbox.startAgent({ kind: "ours", name: "web", args });
    await agent.command(["tags", "-set=at=runtime"]);
    await logged(agent, "[WARN] agent: Join failed:");

    await writeFile(path, "{");
    agent.process.signal("SIGHUP");
    await logged(agent, "==> Failed to reload configs\n");
    expect(agent.log).toContain(`==> Error decoding '${path}': not JSON at line 1, column 2: unexpected end\n`);

    await writeFile(path, JSON.stringify({ retry_join: [seed.address], label: "blue", rpc_auth_timeout: "1s" }));
    agent.process.signal("SIGHUP");
    await logged(agent, "==> Warning: Restart the agent to apply changes of -label, rpc_auth_timeout\n");
    await waitFor(async () => (await agent.statusOf("seed")) === "alive", { what: "the seed to be joined" });
    expect((await agent.members()).find(({ name }) => name === "web")?.tags).toEqual({ at: "runtime" });

    // A script that still runs does not hold up the end.
    await agent.command(["event", "-coalesce=false", "go"]);
    await logged(agent, `[WARN] agent: Script '${script}' slow, execution exceeding 1s`);
    expect(await agent.leave()).toBe(0);
    expect(existsSync(ended)).toBe(false);
  });
});

describe("the log", () => {
  const sandbox = useSandbox();

  test("an agent exits with code 1 when the reader of its log closes the pipe", async () => {
    const agent = await sandbox.startAgent({ kind: "ours", name: "web" });
    agent.process.stopReading();
    // The agent finds out when it writes its next line.
    await agent.command(["event", "deploy"]);
    expect(await agent.process.exited).toBe(1);
  });

  test.skipIf(process.platform !== "linux")(
    "an agent keeps running when its log cannot be written to a full disk",
    async () => {
      const [port, rpcPort] = [await sandbox.port(), await sandbox.port()];
      const rpcAddress = `${loopback}:${rpcPort}`;
      const args = ["agent", "-node=full", `-bind=${loopback}:${port}`, `-rpc-addr=${rpcAddress}`];
      const agent = startCommand("ours", args, {}, ontoFullDisk);
      onTestFinished(() => agent.kill());
      await waitFor(async () => expect((await askAgent({ rpcAddress }, "members")).stdout).toContain("alive"), {
        what: "the agent to answer",
        witnesses: [agent],
      });
      await waitFor(() => agent.stderr !== "", { what: "the agent to complain", witnesses: [agent] });
      expect(agent.stderr).toMatch(/^Error writing to standard output: ENOSPC: .*\n$/);
    },
  );
});

describe("client commands", () => {
  const sandbox = useSandbox();

  // Bun, on which the executable runs, reads such files by default. Node does not.
  test.runIf(isStandalone)(
    "the standalone executable ignores .env and bunfig.toml in the working directory",
    async () => {
      const folder = await sandbox.folder();
      await writeFile(join(folder, ".env"), "SERF_RPC_ADDR=127.0.0.1:1\n");
      await writeFile(join(folder, "bunfig.toml"), "this is no TOML");
      const there = ["env", "-u", "SERF_RPC_ADDR", "-C", folder];
      const { stdout, stderr } = await serfCommand("ours", ["members"], {}, there);
      expect(stdout).not.toContain("127.0.0.1:1:");
      expect(stderr).toMatch(/^Is the agent running\?.*\n$/);
    },
  );

  test.skipIf(process.platform !== "linux")(
    "a command reports an error and exits with code 1 if its output cannot be written",
    async () => {
      const { code, stderr } = await serfCommand("ours", ["version"], {}, ontoFullDisk);
      expect(stderr).toMatch(/^Error writing to standard output: ENOSPC: .*\n$/);
      expect(code).toBe(1);
    },
  );
});

/** Other mistakes are in the tests of `src/agent` and in test/contracts/agent/agent.test.ts and agent-files.test.ts. */
describe("startup errors", () => {
  test.each<[args: string[], stdout: string, stderr: string]>([
    [
      ["-config-file=/nowhere.json"],
      "==> Error reading '/nowhere.json': open /nowhere.json: no such file or directory\n",
      "",
    ],
    [
      ["-event-handler=member-joined=x"],
      "==> Invalid event script: Event 'member-joined' invoking 'x'\n",
      'Unknown event "member-joined". Did you mean "member-join"?\n',
    ],
    [
      ["-bind=192.0.2.1:7946"],
      "==> Starting Serf agent...\n==> Failed to start the Serf agent: Cannot listen on 192.0.2.1:7946: this machine does not have that address\n",
      "Choose an address of this machine, or 0.0.0.0 for all of them.\n",
    ],
  ])("serf agent %j reports what is wrong and exits with code 1", async (args, stdout, stderr) => {
    expect(await serfCommand("ours", ["agent", ...args])).toEqual({ code: 1, stdout, stderr });
  });
});

async function configFile(sandbox: Sandbox, config: object): Promise<string> {
  const path = join(await sandbox.folder(), "agent.json");
  await writeFile(path, JSON.stringify(config));
  return path;
}

function logged(agent: Agent, text: string): Promise<unknown> {
  return waitFor(() => agent.log.includes(text), { what: `"${text}"`, witnesses: [agent], intervalMs: 10 });
}

/** Its output without what differs from run to run, and without what only one of the two kinds tells at DEBUG. */
function anonymous(agent: Agent): string[] {
  return agent.log
    .replaceAll(agent.address, "BIND")
    .replaceAll(agent.rpcAddress, "RPC")
    .replace(/\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d/g, "TIME")
    .split("\n")
    .filter((line) => !line.includes("[DEBUG]"));
}
