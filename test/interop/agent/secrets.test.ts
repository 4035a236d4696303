/** What an agent was told in confidence, looked for in all that it says; and who may read what it writes. */

import { readdirSync, readFileSync, statSync } from "node:fs";
import { chmod, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { commandHere } from "../../support/agents/command-here.ts";
import { startCommand } from "../../support/agents/serf-command.ts";
import { loopback } from "../../support/network/loopback.ts";
import { useSandbox } from "../../support/sandbox.ts";
import type { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";

const key = "T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=";
const rpcAuth = "hush-rpc-auth";
const secrets = [key, "T9jncgl9mb", "hush-"];

const sandbox = useSandbox();
const started: RunningProcess[] = [];
afterAll(() => Promise.all(started.map((command) => command.kill())));

/** With a `umask`, for the files that it makes. */
async function startAgent(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
  umask = "022",
): Promise<RunningProcess> {
  const agent = startCommand("ours", ["agent", ...args], env, ["sh", "-c", `umask ${umask}; exec "$@"`, "sh"]);
  started.push(agent);
  await waitFor(() => agent.exit !== undefined || agent.output.includes("Log data will now stream in"), {
    what: "an agent to start",
    witnesses: [agent],
  });
  expect(agent.exit, agent.output).toBeUndefined();
  return agent;
}

function expectSilence(output: string): void {
  expect(output).not.toBe("");
  for (const secret of secrets) expect(output).not.toContain(secret);
}

describe.concurrent("secrets", () => {
  test.each(["flag, environment and file", "keyring"])(
    "no secret appears in an agent's log or in command output (key given by %s)",
    async (way) => {
      const byOption = way !== "keyring";
      const folder = await sandbox.folder();
      const keyring = join(folder, "keyring.json");
      await writeFile(keyring, JSON.stringify([key]), { mode: 0o600 });
      const config = join(folder, "agent.json");
      await writeFile(config, JSON.stringify({ rpc_auth: rpcAuth, ...(byOption && { encrypt_key: key }) }));
      const rpcAddress = `${loopback}:${await sandbox.port()}`;
      const agent = await startAgent(
        [
          `-config-file=${config}`,
          byOption ? `-encrypt=${key}` : `-keyring-file=${keyring}`,
          `-bind=${loopback}:${await sandbox.port()}`,
          `-rpc-addr=${rpcAddress}`,
          `-plugin-dir=${join(folder, "plugins")}`,
          "-log-level=trace",
        ],
        byOption ? { SERF_ENCRYPT_KEY: key } : {},
      );
      expect(agent.output).toContain("Encrypted: true");
      const command = (name: string, ...args: string[]) =>
        commandHere([name, `-rpc-addr=${rpcAddress}`, `-rpc-auth=${rpcAuth}`, ...args]);
      const urls = [
        { url: "http://127.0.0.1:9/hush-url", secret: "hush-signature", headers: { cookie: "hush-cookie" } },
      ];
      const asked = [
        ["event", "deploy", "v1"],
        ["info"],
        ["plugin", "install", "webhook", `urls=${JSON.stringify(urls)}`],
        ["plugin", "info", "webhook"],
        ["plugin", "info", "-format=json", "webhook"],
        ["plugin", "set", "webhook", 'urls=[{"url": "hush-wrong"}]'],
        ["plugin", "logs", "webhook"],
        ["plugin", "list"],
        ["info", "-format=json"],
        ["info", "-rpc-auth=hush-another"],
      ] as const;
      const outputs: string[] = [];
      for (const [name, ...rest] of byOption ? asked : asked.slice(0, 2)) {
        const { stdout, stderr } = await command(name, ...rest);
        outputs.push(stdout + stderr);
      }
      const monitor = startCommand("ours", [
        "monitor",
        `-rpc-addr=${rpcAddress}`,
        `-rpc-auth=${rpcAuth}`,
        "-log-level=trace",
      ]);
      started.push(monitor);
      await waitFor(() => monitor.stdout.includes("deploy"), {
        what: "the monitor to show the past",
        witnesses: [monitor],
      });
      agent.signal("SIGHUP");
      await waitFor(() => agent.output.includes("SIGHUP") || agent.output.includes("Reload"), { what: "a reload" });
      agent.signal("SIGINT");
      await agent.exited;
      for (const output of [...outputs, monitor.output, agent.output]) expectSilence(output);
      // They were there to be told.
      if (byOption) expect(outputs.slice(3, 5).join()).toMatch(/urls.*"urls"/s);
    },
  );
});

describe.concurrent("files of an agent", () => {
  test("only the owner can read an agent's files, except the snapshot, even with a umask of 000", async () => {
    const folder = await sandbox.folder();
    const at = (name: string) => join(folder, name);
    await writeFile(at("keyring.json"), JSON.stringify([key]), { mode: 0o600 });
    const address = `unix://${at("serf.sock")}`;
    await startAgent(
      [
        `-bind=${loopback}:${await sandbox.port()}`,
        `-rpc-addr=${address}`,
        `-keyring-file=${at("keyring.json")}`,
        `-tags-file=${at("tags.json")}`,
        `-snapshot=${at("snapshot")}`,
        `-plugin-dir=${at("plugins")}`,
      ],
      {},
      "000",
    );
    const commands = [
      ["tags", `-rpc-addr=${address}`, "-set", "role=web"],
      ["keys", `-rpc-addr=${address}`, "-install", "HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8="],
      ["plugin", `-rpc-addr=${address}`, "install", "webhook", "listen=0", "token=correct-horse-battery"],
    ];
    for (const args of commands) expect(await commandHere(args)).toMatchObject({ code: 0 });
    const modeOf = (name: string) => statSync(at(name)).mode & 0o777;
    await waitFor(() => modeOf("snapshot") > 0, { what: "a snapshot" });
    const names = ["keyring.json", "tags.json", "serf.sock", "plugins/webhook.json", "snapshot"];
    expect(names.map((name) => `${name} ${modeOf(name).toString(8)}`)).toEqual([
      ...["keyring.json 600", "tags.json 600", "serf.sock 600", "plugins/webhook.json 600"],
      "snapshot 644",
    ]);
  });

  test("in a folder that all users can enter, they find no key, secret or output of a run", async () => {
    const folder = await sandbox.folder();
    await chmod(folder, 0o755);
    const signals = await sandbox.folder();
    const rpcAddress = `${loopback}:${await sandbox.port()}`;
    const outlastsAgent = `touch ${signals}/started; until [ -e ${signals}/killed ]; do sleep 0.1; done; echo hush-late`;
    const agent = await startAgent(
      [
        `-bind=${loopback}:${await sandbox.port()}`,
        `-rpc-addr=${rpcAddress}`,
        `-data-dir=${folder}`,
        "-event-handler=run:quick=echo hush-output",
        `-event-handler=run:slow=${outlastsAgent}`,
      ],
      { SERF_ENCRYPT_KEY: key },
      "000",
    );
    const urls = [{ url: "http://127.0.0.1:9/hush-url", events: ["user"] }];
    for (const [name, ...rest] of [
      ["keys", "-install", "HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8="],
      ["plugin", "install", "webhook", `urls=${JSON.stringify(urls)}`],
      ["plugin", "install", "dashboard", `listen=${loopback}:${await sandbox.port()}`],
      ["event", "-coalesce=false", "deploy", "hush-payload"],
      ["register", "shop:8000"],
      ["run", "quick"],
    ])
      expect(await commandHere([name!, `-rpc-addr=${rpcAddress}`, ...rest])).toMatchObject({ code: 0 });
    sandbox.startCommand("ours", ["run", `-rpc-addr=${rpcAddress}`, "slow"]);
    await waitFor(() => readdirSync(signals).includes("started"), { what: "the slow run", witnesses: [agent] });
    process.kill(agent.pid, "SIGKILL");
    await writeFile(join(signals, "killed"), "");
    const listFiles = () =>
      readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) =>
        statSync(join(folder, name)).isFile(),
      );
    const isWritten = (text: string) => listFiles().some((name) => readFileSync(join(folder, name)).includes(text));
    await waitFor(() => [key, "hush-url", "hush-output", "hush-late"].every(isWritten), { what: "all files" });
    const shared = listFiles().filter((name) => (statSync(join(folder, name)).mode & 0o077) !== 0);
    expect(shared.sort()).toEqual(["paths", "rpc-address"]);
    for (const name of shared) expectSilence(readFileSync(join(folder, name), "utf8"));
  });
});
