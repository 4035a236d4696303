/** Files that an agent starts from: as Windows writes them, and with mistakes, whose errors show no secret. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { loadConfig } from "../../../src/agent/config/config.ts";
import { type AgentOptions, createAgent } from "../../../src/agent/index.ts";
import { agentOptions } from "../../../src/agent/options/agent-options.ts";
import { SerfError } from "../../../src/base/errors.ts";
import { parseFlags } from "../../../src/cli/flags.ts";
import { leaseQuietAddress } from "../../support/network/quiet-address.ts";

const onLoopback = { bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", profile: "local" } as const;

function fileWith(name: string, content: string | Uint8Array): string {
  const folder = mkdtempSync(join(tmpdir(), "serf-ts-files-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, name);
  writeFileSync(path, content);
  return path;
}

test("an agent reads a configuration directory with Windows encodings, empty values and its own state files", async () => {
  const folder = mkdtempSync(join(tmpdir(), "serf-ts-windows-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [keyring, tags] = [join(folder, "keyring.json"), join(folder, "tags.json")];
  const config = { keyring_file: keyring, tags_file: tags, start_join: [""], retry_join: [" "] };
  writeFileSync(join(folder, "agent.json"), Buffer.from(`\ufeff${JSON.stringify(config)}`, "utf16le"));
  writeFileSync(keyring, '\ufeff["T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s="]\r\n');
  writeFileSync(tags, '\ufeff{"city": "München"}\r\n');
  const bind = await leaseQuietAddress();
  const agent = await createAgent({ ...onLoopback, bind, configPaths: [folder], startJoin: [""] });
  onTestFinished(() => agent.shutdown());
  expect(agent.serf.localMember.tags).toEqual({ city: "München" });
  expect(agent.serf.encrypted).toBe(true);
  expect(agent.logs.lines().join("\n")).not.toMatch(/joining|WARN|ERR/);
});

test.each<[options: Partial<AgentOptions>, message: string, hint: string]>([
  [
    { keyringFile: "/nowhere/keys.json" },
    "Failed to setup the Serf agent: stat /nowhere/keys.json: no such file or directory",
    'Create the keyring file first: a JSON list with a key from "serf keygen".',
  ],
  [
    { tagsFile: "/nowhere/tags.json", tags: { a: "b" } },
    "Failed to setup the Serf agent: Tags config not allowed while using tag files",
    "Use either -tag or -tags-file.",
  ],
  [
    { snapshotPath: "/nowhere/a/snap" },
    "Failed to setup snapshot: failed to open snapshot: open /nowhere/a/snap: no such file or directory",
    "Create the directory /nowhere/a first.",
  ],
])(
  "an agent with the options %j fails with HashiCorp Serf's error message and a hint",
  async (options, message, hint) => {
    const start = createAgent({ ...onLoopback, ...options });
    await expect(start).rejects.toMatchObject({ message: expect.stringContaining(message), hint });
  },
);

describe("secrets in error messages", () => {
  /** Returns all that an operator would read. */
  async function problemOf(start: () => unknown): Promise<string> {
    const outcome = await Promise.resolve()
      .then(start)
      .catch((error: unknown) => error);
    if (!(outcome instanceof SerfError)) throw new Error(`no SerfError: ${outcome}`);
    return `${outcome.message} ${outcome.hint}`;
  }

  test("the error for an invalid -encrypt flag does not reveal the key", () => {
    const parsed = parseFlags(agentOptions, ["-encrypt=hush-no-key"]);
    expect(parsed).toHaveProperty("problem");
    expect(JSON.stringify(parsed)).not.toContain("hush");
  });

  test("the error for an invalid SERF_ENCRYPT_KEY does not reveal the key", async () => {
    const environment = { SERF_ENCRYPT_KEY: "hush-no-key" };
    expect(await problemOf(() => loadConfig({}, "web", environment))).not.toContain("hush");
  });

  test.each([
    ["a key that is none", '{"encrypt_key": "hush-no-key"}'],
    ["a key of the wrong length", '{"encrypt_key": "aHVzaC1ub25l"}'],
    ["RPC's key of another type", '{"rpc_auth": {"hush-a": "hush-b"}}'],
    ["RPC's key in a list", '{"rpc_auth": ["hush-a"]}'],
    ["a comma that is missing after a key", '{"encrypt_key": "hush-no-key" "rpc_auth": "hush-rpc"}'],
    ["a quote that is missing around a key", '{"encrypt_key": hush-no-key}'],
    ["a key with a line feed in it", '{"encrypt_key": "hush-\nno-key"}'],
  ])("the error for a configuration file reveals no secret (%s)", async (_, text) => {
    const configPaths = [fileWith("agent.json", text)];
    expect(await problemOf(() => loadConfig({ configPaths }, "web"))).not.toMatch(/hush|aHVzaC/);
  });

  test.each(['["hush-no-key"]', '["hush-a" "hush-b"]', '{"hush-a": "hush-b"}', '["aHVzaC1ub25l"]'])(
    "the error for the invalid keyring file %s reveals no key",
    async (text) => {
      const keyringFile = fileWith("keyring.json", text);
      expect(await problemOf(() => createAgent({ ...onLoopback, keyringFile }))).not.toMatch(/hush|aHVzaC/);
    },
  );
});
