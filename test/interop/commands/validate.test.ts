/** `serf validate`, beside the agent that it predicts. */

import { chownSync, existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { serfCommand } from "../../support/agents/serf-command.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const key = "AAAAAAAAAAAAAAAAAAAAAA==";
const onLoopback = { bind: "127.0.0.1:0", rpc_addr: "127.0.0.1:0" };

/** Returns a configuration directory. "@" in a file stands for its path. */
async function write(config: object, files: Readonly<Record<string, object | string>> = {}): Promise<string> {
  const folder = await sandbox.folder();
  for (const [name, content] of Object.entries({ "serf.json": { ...onLoopback, ...config }, ...files })) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    const text = typeof content === "string" ? content : JSON.stringify(content);
    writeFileSync(join(folder, name), text.replaceAll("@", folder));
  }
  return folder;
}

const validate = (folder: string, ...flags: string[]) =>
  serfCommand("ours", ["validate", `-config-dir=${folder}`, ...flags]);

test.each<[object, Record<string, string>?]>([
  [{ node_nmae: "a" }],
  [{ encrypt_key: "c2hvcnQ=" }],
  [{ keyring_file: "@/missing" }],
  [{ keyring_file: "@/keys", encrypt_key: key }, { keys: `["${key}"]` }],
  [{ tags_file: "@/tags" }, { tags: "[1]" }],
  [{ tags: { a: "x".repeat(480) }, services: ["web:80/health"] }],
  [{ data_dir: "@/state" }, { "state/maintenance": "{" }],
  [{ bind: "127.0.0.1:70000" }],
  [{ bind: "192.0.2.1" }],
  [{ interface: "nothing0" }],
  [{ rpc_addr: "nowhere" }],
  [{ statsd_addr: "nowhere" }],
  [{ node_name: "a b", validate_node_names: true }],
  [{ snapshot_path: "@/missing/snapshot" }],
  [{ snapshot_path: "@" }],
  [{ rpc_addr: "unix://@/missing/rpc.sock" }],
  [{ rpc_addr: "unix://@/serf.json" }],
  [{ discover: "x", mdns: { interface: "nothing0" } }],
  [{ start_join: ["127.0.0.1:99999"] }],
  [{ start_join: ["exec=true"] }],
])("serf validate refuses %j for the reason that the agent gives", async (config, files) => {
  const folder = await write(config, files);
  const [checked, started] = [await validate(folder), await serfCommand("ours", ["agent", `-config-dir=${folder}`])];
  const [reason = "", verdict] = checked.stdout.trim().split("\n").slice(-2);
  expect([checked.code, started.code, verdict]).toEqual([1, 1, "==> The configuration is not valid"]);
  expect(started.stdout).toContain(reason.replace(/^==> (Cannot .*: )?/, ""));
});

test("serf validate refuses an RPC address of another machine, and the port of -bind", async () => {
  const folder = await write({});
  expect((await validate(folder, "-rpc-addr=192.0.2.1:7373")).stdout).toContain("does not have that address");
  expect((await validate(folder, "-bind=0.0.0.0:7000", "-rpc-addr=127.0.0.1:7000")).stdout).toContain("for both");
});

test("serf validate accepts the configuration of a running agent, and starts and writes nothing", async () => {
  const { address, rpcAddress } = await sandbox.startAgent({ kind: "ours", name: "a" });
  const config = { bind: address, rpc_addr: rpcAddress, data_dir: "@/state", snapshot_path: "@/state/snapshot" };
  const plugin = { plugin: "process", options: { programs: [{ name: "p", command: ["touch", "@/ran"] }] } };
  const folder = await write({ ...config, retry_join: ["exec=touch @/ran"] }, { "plugins/p.json": plugin });
  expect(await validate(folder)).toEqual({ code: 0, stdout: "==> The configuration is valid\n", stderr: "" });
  expect(readdirSync(folder).sort()).toEqual(["plugins", "serf.json"]);
});

test("serf validate names each broken plugin file, and leaves out the options of a disabled one", async () => {
  const folder = await write(
    {},
    {
      "plugins/a.json": "{",
      "plugins/b.json": { plugin: "dns", options: { lisen: "127.0.0.1:53" } },
      "plugins/c.json": { plugin: "haproxi" },
      "plugins/d.json": { plugin: "mine", folder: "@/missing" },
      "plugins/e.json": { plugin: "dns", enabled: false, options: { lisen: 1 } },
    },
  );
  const { code, stdout } = await validate(folder);
  expect([code, stdout.match(/(?<=plugins\/)\w(?=\.json)/g)]).toEqual([1, ["a", "b", "c", "d"]]);
});

test("serf validate only warns of what does not stop an agent", async () => {
  const config = {
    bind: "0.0.0.0",
    event_handlers: [{ events: "run:a", script: "@/missing.sh", signers: "@/nobody" }],
    retry_join: ["provider=aws"],
  };
  const { code, stdout } = await validate(await write(config), "-log-format=json");
  const lines = stdout.trim().split("\n");
  const said = [/exec=COMMAND/, /no key/, /missing.sh does not exist/, /signers/, /is valid/];
  expect([code, lines.map((line) => JSON.stringify(JSON.parse(line)))]).toEqual([
    0,
    said.map((one) => expect.stringMatching(one)),
  ]);
});

test.skipIf(process.geteuid?.() !== 0)("root loads no plugin that another user can change", async () => {
  const module = 'import fs from "node:fs"; fs.writeFileSync("@/ran", ""); export const plugin = 1;';
  const folder = await write({}, { "plugins/a.json": { plugin: "a", folder: "@/a" }, "a/index.mjs": module });
  for (const path of ["plugins", "plugins/a.json", "a", "a/index.mjs"]) {
    chownSync(join(folder, path), 65_534, 65_534);
    expect((await validate(folder)).stdout).toMatch(/is not checked.*\n==> The checked part/);
    chownSync(join(folder, path), 0, 0);
  }
  expect(existsSync(join(folder, "ran"))).toBe(false);
  expect([(await validate(folder)).code, existsSync(join(folder, "ran"))]).toEqual([1, true]);
});
