/** `serf init -config-dir` and `serf invite` as real processes. They need neither root nor systemd. */

import {
  chownSync,
  existsSync,
  lchownSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { formatInvitation } from "../../../src/cli/setup/invite/invitation.ts";
import { serfCommand } from "../../support/agents/serf-command.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const serf = (...words: string[]) => serfCommand("ours", words);
const readConfig = (folder: string) => JSON.parse(readFileSync(join(folder, "serf.json"), "utf8"));

/** Runs `serf init`, and starts the agent by the command that it prints. */
async function startMachine(name: string, ...flags: string[]) {
  const folder = join(await sandbox.folder(), name);
  const [bind, rpc] = [`127.0.0.1:${await sandbox.port()}`, `-rpc-addr=127.0.0.1:${await sandbox.port()}`];
  const { code, stdout, stderr } = await serf("init", "-config-dir", folder, "-node", name, "-bind", bind, ...flags);
  expect([code, stderr]).toEqual([0, ""]);
  sandbox.startCommand("ours", [...stdout.trim().split(/\s+/).slice(-2), rpc]);
  expect((await serf("wait", "-joined", rpc)).code).toBe(0);
  return { folder, bind, rpc };
}

test("two agents of -config-dir form an encrypted cluster, and keep its key", async () => {
  const first = await startMachine("first");
  const config = readConfig(first.folder);
  expect(config).toMatchObject({ data_dir: join(first.folder, "data"), rejoin_after_leave: true });
  expect(Object.keys(config).filter((key) => /rpc|retry/.test(key))).toEqual([]);
  expect(statSync(join(first.folder, "serf.json")).mode & 0o777).toBe(0o600);
  expect(await serf("invite", first.rpc)).toMatchObject({
    code: 1,
    stdout: "",
    stderr: expect.stringContaining("serf init -bind"),
  });

  const file = join(await sandbox.folder(), "invitation");
  writeFileSync(file, formatInvitation({ key: config.encrypt_key, seeds: [first.bind] }));
  const second = await startMachine("second", "-invite", file);
  expect((await serf("keys", "-list", second.rpc)).stdout).toContain(`${config.encrypt_key}  [2/2]`);

  expect(await serf("init", "-config-dir", first.folder)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("no setting has changed"),
  });
  writeFileSync(file, formatInvitation({ key: Buffer.alloc(16).toString("base64"), seeds: [second.bind] }));
  await expect.poll(() => existsSync(join(first.folder, "data/joined"))).toBe(true);
  expect((await serf("init", "-config-dir", first.folder, "-invite", file)).stderr).toContain("has been in a cluster");
  expect(readConfig(first.folder)).toEqual(config);
});

test("the agent reports its label and profile, which an invitation needs", async () => {
  const agent = await sandbox.startAgent({ kind: "ours", name: "blue", args: ["-label=blue", "-profile=wan"] });
  expect(JSON.parse((await agent.command(["info", "-format=json"])).stdout).join).toMatchObject({
    cluster_label: "blue",
    cluster_profile: "wan",
  });
});

test("an invalid flag writes no file", async () => {
  const folder = join(await sandbox.folder(), "new");
  const { code, stderr } = await serf("init", "-config-dir", folder, "-service", "api");
  expect([code, stderr]).toEqual([1, expect.stringMatching(/Invalid service "api".*Nothing was changed/s)]);
  expect(existsSync(join(folder, "serf.json"))).toBe(false);
});

test.skipIf(process.platform === "win32")("the folder of another user is refused", async () => {
  let folder = "/usr";
  if (process.geteuid?.() === 0) {
    folder = join(await sandbox.folder(), "other");
    mkdirSync(folder);
    chownSync(folder, 4242, 4242);
  }
  expect((await serf("init", "-config-dir", folder)).stderr).toContain(`${folder} belongs to another user`);
});

test("a stopped member of an unencrypted cluster gets no key, but an agent that was always alone does", async () => {
  const start = async (name: string) => {
    const folder = await sandbox.folder();
    writeFileSync(
      join(folder, "serf.json"),
      JSON.stringify({ node_name: name, snapshot_path: join(folder, "snapshot") }),
    );
    return { folder, agent: await sandbox.startAgent({ kind: "ours", name, args: [`-config-dir=${folder}`] }) };
  };
  const [one, two, lone] = [await start("one"), await start("two"), await start("lone")];
  await one.agent.command(["join", two.agent.address]);
  await expect.poll(() => readFileSync(join(one.folder, "snapshot"), "utf8")).toContain("alive: two");
  for (const { agent } of [one, lone]) await agent.command(["leave"]);
  expect((await serf("init", "-config-dir", one.folder)).stderr).toContain("has been in a cluster");
  expect((await serf("init", "-config-dir", lone.folder)).stdout).toContain("added encrypt_key");
});

test.runIf(process.geteuid?.() === 0)("root follows no link of another user, and enters no folder of one", async () => {
  const base = await sandbox.folder();
  const [target, other, own] = [join(base, "target"), join(base, "other"), join(base, "own")];
  for (const folder of [target, other, own]) mkdirSync(folder);
  chownSync(other, 4242, 4242);
  for (const [link, to] of [
    [join(base, "link"), target],
    [join(own, "serf.json"), join(target, "file")],
  ] as const) {
    symlinkSync(to, link);
    lchownSync(link, 4242, 4242);
  }
  const withInvitation = [join(base, "new"), "-invite", join(own, "serf.json")];
  for (const words of [[join(base, "link")], [join(other, "new")], [own], withInvitation])
    expect((await serf("init", "-config-dir", ...words)).stderr).toContain("because another user controls");
  expect([readdirSync(target), readdirSync(other)]).toEqual([[], []]);
});
