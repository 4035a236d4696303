/** Where options come from and where an agent listens, seen from outside. Where it can, beside Debian's. */

import { existsSync, statSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { commandHere } from "../../support/agents/command-here.ts";
import { Handler } from "../../support/agents/handler.ts";
import { type Kind, serfCommand } from "../../support/agents/serf-command.ts";
import { loopback } from "../../support/network/loopback.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import type { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";

async function running(agent: RunningProcess): Promise<RunningProcess> {
  await waitFor(() => agent.exit !== undefined || agent.output.includes("Log data will now stream in"), {
    what: "an agent to start",
    witnesses: [agent],
  });
  expect(agent.exit, agent.output).toBeUndefined();
  return agent;
}

describe("environment variables", () => {
  const sandbox = useSandbox();
  let agent: RunningProcess;
  let handler: Handler;
  let access: Readonly<Record<string, string>>;

  beforeAll(async () => {
    const folder = await sandbox.folder();
    await writeFile(join(folder, "agent.json"), JSON.stringify({ node_name: "of-the-file", tags: { from: "file" } }));
    handler = await Handler.create(await sandbox.folder());
    access = { SERF_RPC_ADDR: `${loopback}:${await sandbox.port()}`, SERF_RPC_AUTH: "needed" };
    const environment = {
      ...access,
      SERF_CONFIG_FILE: folder,
      SERF_BIND: `${loopback}:${await sandbox.port()}`,
      SERF_NODE_NAME: "of-the-environment",
      SERF_PROFILE: "wan",
      SERF_TAGS: "role=web,dc=eu",
      SERF_ENCRYPT_KEY: "T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=",
      SERF_JOIN: "127.0.0.1",
    };
    const args = ["agent", "-profile=local", `-event-handler=${handler.script}`];
    agent = await running(sandbox.startCommand("ours", args, environment));
  });

  test("environment variables configure an agent, and the commands that connect to it", async () => {
    expect(agent.output).toContain(
      "==> Using SERF_NODE_NAME, SERF_TAGS, SERF_BIND, SERF_ENCRYPT_KEY, SERF_PROFILE, SERF_CONFIG_FILE, SERF_RPC_ADDR, SERF_RPC_AUTH from the environment\n",
    );
    expect(agent.output).toContain(
      "==> Warning: Unknown environment variable SERF_JOIN. Did you mean SERF_START_JOIN?\n",
    );
    expect(agent.output).not.toContain("needed");
    expect(agent.output).toContain("Profile: local\n");
    const { stdout } = await serfCommand("ours", ["members"], access);
    expect(stdout).toMatch(/^of-the-environment .* dc=eu,from=file,role=web\n$/);
  });

  test("handlers inherit SERF_RPC_AUTH from the agent, but not SERF_ENCRYPT_KEY", async () => {
    expect(agent.output).toContain("Encrypted: true\n");
    const [call] = await waitFor(async () => (await handler.calls()).length > 0 && handler.calls(), { what: "a call" });
    expect(call?.environment).toMatchObject({ SERF_EVENT: "member-join", SERF_RPC_AUTH: "needed" });
    expect(call?.environment).not.toHaveProperty("SERF_ENCRYPT_KEY");
  });
});

describe("RPC over a Unix socket", () => {
  const sandbox = useSandbox();

  test("the RPC socket has mode 0600, works by flag or environment variable, and is removed at exit", async () => {
    const path = join(await sandbox.folder(), "serf.sock");
    const address = `unix://${path}`;
    const flags = ["agent", "-node=web", `-bind=${loopback}:0`, `-rpc-addr=${address}`];
    const agent = await running(sandbox.startCommand("ours", flags));
    expect(agent.output).toContain(`RPC addr: '${address}'\n`);
    expect(statSync(path).mode & 0o777).toBe(0o600);
    expect((await commandHere(["info", `-rpc-addr=${address}`])).stdout).toContain("name = web");
    expect((await commandHere(["leave"], { SERF_RPC_ADDR: address })).code).toBe(0);
    expect(await agent.exited).toBe(0);
    expect(existsSync(path)).toBe(false);
    expect(await commandHere(["members"], { SERF_RPC_ADDR: address })).toMatchObject({
      code: 1,
      stdout: `Error connecting to Serf agent: dial unix ${path}: connect: no such file or directory\n`,
    });
  });
});

const hasIpv6 = Object.values(networkInterfaces()).some((entries) => entries?.some(({ address }) => address === "::1"));

describe.skipIf(!hasIpv6)("IPv6", () => {
  const sandbox = useSandbox();
  const start = async (kind: Kind, name: string, host: string, args: readonly string[] = []) => {
    const [bind, rpc] = [`${host}:${await sandbox.port()}`, `[::1]:${await sandbox.port()}`];
    const flags = ["agent", `-node=${name}`, `-bind=${bind}`, `-rpc-addr=${rpc}`, "-profile=local", ...args];
    return { bind, rpc, process: await running(sandbox.startCommand(kind, flags)) };
  };
  const members = async (rpc: string) => {
    const { stdout } = await commandHere(["members", `-rpc-addr=${rpc}`, "-status=alive"]);
    return stdout
      .split("\n")
      .filter((line) => line !== "")
      .map((line) => line.split(/ +/).slice(0, 2));
  };

  test("joins, RPC and events work over IPv6, also with HashiCorp Serf", async () => {
    const kind = requirePeer("serf") === undefined ? "ours" : "debian";
    const seed = await start(kind, "seed", "[::1]");
    const other = await start("ours", "other", "[::1]", [`-join=${seed.bind}`]);
    const view = [
      ["other", other.bind],
      ["seed", seed.bind],
    ];
    await waitFor(async () => expect((await members(seed.rpc)).sort()).toEqual(view), {
      what: "both to see each other",
    });
    expect((await members(other.rpc)).sort()).toEqual(view);
    expect((await serfCommand(kind, ["event", "-coalesce=false", `-rpc-addr=${seed.rpc}`, "deploy"])).code).toBe(0);
    await waitFor(() => other.process.output.includes("Received event: user-event: deploy"), { what: "the event" });
  });

  test("a dual-stack agent accepts joins over both IPv4 and IPv6", async () => {
    const both = await start("ours", "both", "[::]", [`-advertise=${loopback}:0`]);
    const port = both.bind.split(":").at(-1);
    const four = await start("ours", "four", loopback, [`-join=${loopback}:${port}`]);
    const six = await start("ours", "six", loopback, [`-join=[::1]:${port}`]);
    for (const { rpc } of [both, four, six])
      await waitFor(async () => expect(await members(rpc)).toHaveLength(3), { what: "all three to see each other" });
  });
});

describe.skipIf(requirePeer("serf") === undefined)("the agent flags of HashiCorp Serf", () => {
  test("serf-ts has every agent flag that HashiCorp Serf has", async () => {
    const flagsOf = async (kind: Kind) => {
      const { stdout, stderr } = await serfCommand(kind, ["agent", "-h"]);
      return [...`${stdout}${stderr}`.matchAll(/^ {2}-([\w-]+)/gm)].map(([, flag]) => flag);
    };
    const theirs = await flagsOf("debian");
    expect(theirs.length).toBeGreaterThan(25);
    expect(await flagsOf("ours")).toEqual(expect.arrayContaining(theirs));
  });
});

interface Line {
  readonly time: string;
  readonly level: string;
  readonly message: string;
}

describe("the JSON log format", () => {
  const sandbox = useSandbox();

  test("with -log-format=json, every log line is a JSON object, while serf monitor still shows text", async () => {
    const agent = await sandbox.startAgent({ kind: "ours", name: "web", args: ["-log-format=json"] });
    const monitor = sandbox.startCommand("ours", ["monitor", `-rpc-addr=${agent.rpcAddress}`]);
    await waitFor(() => /^\d{4}\/\d\d\/\d\d .* \[INFO\] agent: Serf agent starting$/m.test(monitor.stdout), {
      what: "the monitor to show text",
      witnesses: [monitor],
    });
    await agent.leave();
    const lines = agent.process.stdout
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line) as Line);
    for (const line of lines) {
      expect(Object.keys(line)).toEqual(["time", "level", "message"]);
      expect(line.time).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/);
    }
    const messages = lines.map(({ level, message }) => `${level} ${message}`);
    expect(messages[0]).toBe("INFO Starting Serf agent...");
    expect(messages).toContain("INFO Node name: 'web'");
    expect(messages).toContain("INFO serf: EventMemberJoin: web 127.0.0.1");
    expect(messages).toContain("INFO Gracefully shutting down agent...");
    expect(agent.process.stderr).toBe("");
  });

  test("with -log-format=json, a startup error is logged as JSON too", async () => {
    const { code, stdout } = await serfCommand("ours", ["agent", "-log-format=json", "-bind=nowhere.invalid"]);
    expect(code).toBe(1);
    const { level, message } = JSON.parse(stdout.trimEnd().split("\n").at(-1) ?? "") as Line;
    expect([level, message]).toEqual(["ERR", expect.stringContaining("nowhere.invalid")]);
  });
});
