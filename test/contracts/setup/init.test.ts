/** `serf init` as root, on a fake server. */

import { chmodSync, lchownSync, renameSync, rmSync, statSync, symlinkSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { openSavedKeyring } from "../../../src/agent/data-dir/saved-keyring.ts";
import { formatInvitation } from "../../../src/cli/setup/invite/invitation.ts";
import { FakeServer, srvOfAgentUser } from "../../support/fakes/setup-server.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const key = Buffer.alloc(32, 7).toString("base64");
const otherKey = Buffer.alloc(32, 8).toString("base64");
const seed = "10.7.0.9:7946";
const socket = "unix:///var/lib/serf/rpc.sock";
const newServer = async () => new FakeServer(await sandbox.folder());

async function invitedServer(): Promise<FakeServer> {
  const server = await newServer();
  server.cluster = { key, seed };
  server.standardInput = formatInvitation({ key, seeds: [seed] });
  return server;
}

/** A first server as the guide of 1.0 left it, with the site `web` at this address. */
async function serverWithSite(bind: string, published: string): Promise<FakeServer> {
  const server = await newServer();
  server.write("/etc/serf/10-package.json", { data_dir: server.path("/var/lib/serf") });
  server.write("/etc/serf/serf.json", { bind, encrypt_key: key, rpc_addr: socket });
  writeSite(server, published);
  server.write(`${srvOfAgentUser}/web/.env`, `SERF_HOST_ADDRESS=${bind}\n`);
  server.startAgent();
  server.deploy("web", "1.2");
  return server;
}

const variable = "$\u007bSERF_HOST_ADDRESS:?}:";
function writeSite(server: FakeServer, published: string, more = ""): void {
  const labels = "serf.service: web:8000/health\nserf.url: https://shop.example/health";
  server.write(`${srvOfAgentUser}/web/compose.yaml`, `ports: ["${published}20000-20099:8000"]\n${labels}\n${more}`);
}

async function expectRefusal(server: FakeServer, flags: Parameters<FakeServer["init"]>[0], words: string | RegExp) {
  const before = [server.listFiles(), server.running, server.isEnabled];
  const { code, output } = await server.init(flags);
  expect(output).toMatch(words);
  expect([code, output]).toEqual([1, expect.stringContaining("Nothing was changed.")]);
  expect([server.listFiles(), server.running, server.isEnabled]).toEqual(before);
}

describe.skipIf(process.platform === "win32")("serf init", () => {
  test("a new machine gets a key, its private address, itself as seed, a socket and a place for its state", async () => {
    const server = await newServer();
    const { code, output } = await server.init({ tags: { role: "web" } });
    expect([code, output]).toEqual([0, expect.stringContaining("listens at 10.7.0.4, and encrypts")]);
    expect(server.readConfig()).toEqual({
      encrypt_key: expect.stringMatching(/^[\w+/]{43}=$/),
      ...{ bind: "10.7.0.4", retry_join: ["10.7.0.4"], rpc_addr: socket, tags: { role: "web" } },
      // An installation from npm has no 10-package.json.
      ...{ data_dir: server.path("/var/lib/serf"), snapshot_path: server.path("/var/lib/serf/snapshot") },
      rejoin_after_leave: true,
    });
    expect([statSync(server.path("/etc/serf/serf.json")).mode & 0o777, server.isEnabled]).toEqual([0o640, true]);
    expect(output).not.toContain(server.readConfig().encrypt_key);
  });

  test("each flag replaces its key in any letter case, and other keys stay, also in a file of UTF-16", async () => {
    const server = await newServer();
    const config = { Encrypt_Key: key, Tags: { old: "1" }, log_level: "warn" };
    server.write("/etc/serf/serf.json", Buffer.from(`\ufeff${JSON.stringify(config)}\r\n`, "utf16le"));
    server.write("/etc/serf/certbot.json", { tags: { certbot: "yes" } });
    expect((await server.init({ tags: { role: "lb" }, services: ["api:9000"] })).code).toBe(0);
    expect(server.readConfig()).toEqual({
      Encrypt_Key: key,
      log_level: "warn",
      tags: { role: "lb" },
      services: ["api:9000"],
    });
  });

  test("an invitation sets key, seeds, label and profile, and the address is the one that leads to a seed", async () => {
    const server = await invitedServer();
    server.addresses["eth2"] = ["192.168.4.4"];
    server.standardInput = formatInvitation({ key, seeds: [seed], label: "blue", profile: "wan" });
    const { code, output } = await server.init({ invite: "-" });
    expect([code, output]).toEqual([0, expect.stringMatching(/has joined lb-1.*serf doctor/)]);
    const fields = { encrypt_key: key, retry_join: [seed], label: "blue", profile: "wan", bind: "10.7.0.4" };
    expect(server.readConfig()).toMatchObject(fields);
    expect(JSON.stringify([output, server.calls.map(({ command }) => command)])).not.toContain(key);
  });

  test("the label and the profile stay if the invitation lacks them", async () => {
    const server = await invitedServer();
    server.write("/etc/serf/serf.json", { label: "blue", profile: "wan" });
    expect(await server.init({ invite: "-" })).toEqual({ code: 0, output: expect.stringContaining('keeps "blue"') });
    expect(server.readConfig()).toMatchObject({ label: "blue", profile: "wan" });
  });

  test("a success lists the changes without their values, and a repeat lists only the restart", async () => {
    const server = await newServer();
    server.write("/etc/serf/serf.json", { tags: { role: "lb" } });
    const { output } = await server.init({ tags: { role: "web" } });
    expect(output).toMatch(/Changed:\n.*serf\.json: added encrypt_key, .*retry_join; replaced tags\n.*restarted/);
    expect((await server.init({ tags: { role: "web" } })).output).toMatch(/Changed:\n.*restarted.*\nThe agent/);
  });

  test("an agent that still looks for its seeds is not presented as a first machine", async () => {
    const server = await newServer();
    server.joinStates = Array(9).fill("searching");
    const { output } = await server.init({ retryJoin: [seed] });
    expect(output).toMatch(/has not joined its cluster yet.*serf doctor$/);
  });

  test("it refuses while an agent runs that is not the unit's", async () => {
    const server = await newServer();
    server.startAgent();
    server.isStartedByHand = true;
    await expectRefusal(server, {}, /serf-ts is not active.*started an agent by hand/s);
  });

  test("it fails if the unit is not active after the restart, or would not start at boot", async () => {
    const [stopped, notEnabled] = [await newServer(), await newServer()];
    stopped.isStartedByHand = true;
    expect(await stopped.init()).toEqual({ code: 1, output: expect.stringContaining("serf-ts is not active") });
    notEnabled.unitFileState = "static";
    expect(await notEnabled.init()).toEqual({ code: 1, output: expect.stringContaining("serf-ts is not enabled") });
  });

  test("without a join, it runs the doctor and fails, and the corrected invitation then works", async () => {
    const server = await invitedServer();
    server.standardInput = formatInvitation({ key: otherKey, seeds: [seed] });
    const { code, output } = await server.init({ invite: "-" });
    expect([code, server.calls.at(-1)!.command]).toEqual([1, ["serf", "doctor"]]);
    expect(output).toMatch(/has not joined.*Changed so far:.*serf\.json.*restarted.*repeat the command/s);
    server.standardInput = formatInvitation({ key, seeds: [seed] });
    expect((await server.init({ invite: "-" })).code).toBe(0);
  });

  test.each([
    [{ encryptKey: "" }, "runs without an encryption key"],
    [{ bind: "203.0.113.8" }, "listens at 203.0.113.8:7946, not at 10.7.0.4:7946"],
  ])("it fails if the unit overrides the file with %o", async (flags, words) => {
    const server = await newServer();
    server.unitFlags = flags;
    expect(await server.init()).toEqual({ code: 1, output: expect.stringContaining(words) });
  });

  test("after a failure at any step, a repeat ends with an encrypted agent, and keeps a written key", async () => {
    const failed: string[] = [];
    for (let index = 0; ; index++)
      for (const hasEffect of [false, true]) {
        const server = await newServer();
        // The package has started an agent without a key.
        server.startAgent();
        server.failure = { index, hasEffect };
        const first = await server.init();
        if (server.calls.length <= index) return expect(failed).toContain("systemctl restart");
        failed.push(server.calls[index]!.command.slice(0, 2).join(" "));
        const written = server.listFiles()["/etc/serf/serf.json"];
        expect(first).toEqual({ code: 1, output: expect.stringContaining(written ? "wrote" : "Nothing was changed") });
        expect((await server.init()).code).toBe(0);
        expect(server.running).toMatchObject({ bind: "10.7.0.4", encryptKey: server.readConfig().encrypt_key });
        if (written) expect(server.read("/etc/serf/serf.json")).toBe(written);
      }
  });

  test("a repeat on a member waits until the agent is back in its cluster", async () => {
    const server = await invitedServer();
    await server.init({ invite: "-" });
    // The restarted agent finds no other machine.
    server.unitFlags = { encryptKey: otherKey };
    expect(await server.init()).toEqual({ code: 1, output: expect.stringContaining("has not joined") });
  });

  test("ends only after the agent's first attempt to join, so that the doctor can run next", async () => {
    const server = await invitedServer();
    Object.assign(server, { joinStates: ["joining", "joining", "joining", "first"], patienceMs: 5_000 });
    expect((await server.init()).code).toBe(0);
    expect(server.joinStates).toEqual([]);
  });

  test("a member leaves before it takes another name, but not for another tag", async () => {
    const server = await invitedServer();
    const hasLeft = () => server.calls.some(({ command }) => command[1] === "stop");
    await server.init({ invite: "-" });
    await server.init({ tags: { role: "web" } });
    expect(hasLeft()).toBe(false);
    await server.init({ nodeName: "web-9" });
    expect([hasLeft(), server.running?.nodeName]).toEqual([true, "web-9"]);
  });
});

describe.skipIf(process.platform === "win32")("the refusals of serf init", () => {
  test("with several or no private addresses, it prints a command for each address", async () => {
    const server = await newServer();
    server.addresses["wg0"] = ["100.64.0.3"];
    const commands = /serf init -tag='a=b c' -bind=10.7.0.4\n {2}serf init -tag='a=b c' -bind=100.64.0.3$/;
    await expectRefusal(server, { tags: { a: "b c" } }, commands);
    server.addresses = { eth0: ["203.0.113.8"], docker0: ["172.17.0.1"] };
    await expectRefusal(server, {}, /no private address.*\n {2}serf init -bind=203.0.113.8 +# public$/s);
  });

  test("an address that the machine lacks, or that the seeds cannot reach", async () => {
    const server = await invitedServer();
    await expectRefusal(server, { bind: "10.7.0.5" }, "lacks the address 10.7.0.5");
    await expectRefusal(server, { bind: "web-1.example" }, "needs one IP address");
    await expectRefusal(server, { bind: "127.0.0.1", invite: "-" }, "cannot reach an agent at 127.0.0.1");
    delete server.addresses["eth1"];
    await expectRefusal(server, { invite: "-" }, "private address 10.7.0.9 from its public address 203.0.113.8");
  });

  test.each([
    ["/etc/serf/seeds.json", '{ "retry_join": ["10.7.0.1"] }', {}, 'seeds.json sets "retry_join"'],
    ["/etc/serf/key.json", `{ "encrypt_key": "${otherKey}" }`, {}, 'key.json sets "encrypt_key"'],
    ["/etc/serf/a.json", '{ "keyring_file": "/keys" }', {}, 'a.json sets "keyring_file"'],
    ["/etc/serf/serf.json", '{ "interface": "eth0" }', { bind: "10.7.0.4" }, 'serf.json sets "interface"'],
    ["/etc/default/serf", '; note\r\nSERF_NODE_NAME = "a"\r\n', { nodeName: "b" }, "serf sets SERF_NODE_NAME"],
  ])("a conflict with %s: %s", async (path, content, flags, words) => {
    const server = await invitedServer();
    server.write(path, content);
    await expectRefusal(server, { invite: "-", ...flags }, words);
  });

  test("the same key in /etc/default/serf is no conflict, and stays there alone. The file is not run", async () => {
    const server = await invitedServer();
    server.write("/etc/default/serf", `SERF_ENCRYPT_KEY='${key}'\nSERF_LABEL=$(id)\n`);
    expect((await server.init({ invite: "-" })).code).toBe(0);
    expect([server.read("/etc/serf/serf.json").includes(key), server.running?.label]).toEqual([false, "$(id)"]);
  });

  test("another key for an agent that has been in a cluster, is in one, or has services", async () => {
    const member = await invitedServer();
    await member.init({ invite: "-" });
    member.running = undefined;
    member.standardInput = formatInvitation({ key: otherKey, seeds: [seed] });
    await expectRefusal(member, { invite: "-" }, /has been in a cluster.*ENCRYPTION\.md.*rm -f /s);

    const unencrypted = await newServer();
    unencrypted.cluster = { key: "", seed };
    unencrypted.write("/etc/serf/serf.json", { retry_join: [seed] });
    unencrypted.startAgent();
    await expectRefusal(unencrypted, {}, "would get an encryption key, but it has been in a cluster");

    const withSite = await serverWithSite("10.7.0.4", variable);
    withSite.standardInput = member.standardInput;
    await expectRefusal(withSite, { invite: "-" }, "but it has services");
  });

  test("the advice to start afresh works, and keeps the plugins", async () => {
    const server = await serverWithSite("10.7.0.4", variable);
    for (const name of ["joined", "plugins/docker.json"]) server.write(`/var/lib/serf/${name}`, "");
    server.cluster = { key: otherKey, seed };
    server.standardInput = formatInvitation({ key: otherKey, seeds: [seed] });
    const [, , ...paths] = (await server.init({ invite: "-" })).output.split("\n").at(-1)!.trim().split(" ");
    for (const path of paths) rmSync(server.path(path), { force: true });
    expect((await server.init({ invite: "-" })).code).toBe(0);
    expect(Object.keys(server.listFiles())).toContain("/var/lib/serf/plugins/docker.json");
  });

  test("the key that serf keys has made the primary one is no other key", async () => {
    const server = await invitedServer();
    await server.init({ invite: "-" });
    server.rotatedKey = otherKey;
    server.cluster = { key: otherKey, seed };
    server.standardInput = formatInvitation({ key: otherKey, seeds: [seed] });
    expect([(await server.init({ invite: "-" })).code, server.readConfig().encrypt_key]).toEqual([0, otherKey]);
  });

  test("an agent that has only a saved keyring gets no new key", async () => {
    const server = await newServer();
    server.write("/etc/serf/serf.json", { data_dir: server.path("/var/lib/serf") });
    server.write("/var/lib/serf/keyring", "");
    await server.init();
    expect(Object.keys(server.readConfig())).toEqual(["data_dir"]);
  });

  test("a file that serf validate refuses, which runs as the user serf", async () => {
    const server = await newServer();
    await expectRefusal(server, { services: ["api"] }, 'Invalid service "api"');
    expect(server.calls.at(-1)).toMatchObject({ command: ["serf", "validate", expect.anything()], asAgentUser: true });
  });

  test("an invitation that is cut, too long, or given as an argument", async () => {
    const server = await invitedServer();
    const line = String(server.standardInput);
    await expectRefusal(server, { invite: line }, /^(?!.*serf1\.).*takes a file/s);
    server.standardInput = line.slice(0, -9);
    await expectRefusal(server, { invite: "-" }, "cut off");
    server.standardInput = line + " ".repeat(4_096);
    await expectRefusal(server, { invite: "-" }, "more than 4096 bytes");
  });

  test("a file in a folder that the user serf can write, also behind a link", async () => {
    const server = await invitedServer();
    server.write("/var/lib/serf/invitation", server.standardInput);
    chmodSync(server.path("/var/lib/serf"), 0o775);
    await expectRefusal(server, { invite: server.path("/var/lib/serf/invitation") }, "root must not open");
    server.write("/var/lib/serf/config", "{}");
    symlinkSync("../../var/lib/serf/config", server.path("/etc/serf/serf.json"));
    await expectRefusal(server, {}, "the user serf can write /var/lib/serf");
    renameSync(server.path("/etc/serf/serf.json"), server.path("/etc/serf/other.json"));
    await expectRefusal(server, {}, "the user serf can write /var/lib/serf");
  });

  test.runIf(process.geteuid?.() === 0)("a file of serf in a sticky folder, and a link of any other user", async () => {
    const server = await invitedServer();
    const [file, link] = [server.path("/tmp/invitation"), server.path("/tmp/link")];
    server.write("/tmp/invitation", server.standardInput);
    chmodSync(server.path("/tmp"), 0o1777);
    symlinkSync(file, link);
    lchownSync(link, 4343, 4343);
    await expectRefusal(server, { invite: link }, "another user controls /tmp/link");
    lchownSync(file, 4242, 4242);
    await expectRefusal(server, { invite: file }, "the user serf can write /tmp/invitation");
    lchownSync(file, 4343, 4343);
    expect((await server.init({ invite: file })).code).toBe(0);
  });

  test("without root or systemd, it names -config-dir", async () => {
    const server = await newServer();
    server.programs = [];
    await expectRefusal(server, {}, /unit serf-ts is missing.*-config-dir/s);
    server.isRoot = false;
    await expectRefusal(server, {}, /needs root.*-config-dir/s);
  });
});

describe.skipIf(process.platform === "win32")("serf init on a member", () => {
  async function member(): Promise<FakeServer> {
    const server = await invitedServer();
    expect((await server.init({ invite: "-" })).code).toBe(0);
    return server;
  }

  test.each([
    ["alive: web-1 10.7.0.4:7946\nalive: lb-1 10.7.0.9:7946\n", 1],
    ["alive: web-1 10.7.0.4:7946\nalive: lb-1 10.7.0.9:7946\nleave\n", 1],
    ["alive: web-1 10.7.0.4:7946\n# failed: lb-1 10.7.0.9:7946\n", 1],
    ["alive: previous-name 10.7.0.4:7946\nalive: web-1 10.7.0.4:7946\n", 0],
  ])("a stopped agent without a key gets one only if its snapshot has no other machine: %j", async (text, code) => {
    const server = await newServer();
    server.write("/etc/serf/serf.json", { node_name: "web-1", snapshot_path: server.path("/var/lib/serf/snapshot") });
    server.write("/var/lib/serf/snapshot", text);
    const words = code === 0 ? "added encrypt_key" : "has been in a cluster";
    expect(await server.init()).toEqual({ code, output: expect.stringContaining(words) });
    expect(server.calls.find(({ input }) => input?.includes("readAgent"))).toMatchObject({ asAgentUser: true });
  });

  test("a stopped agent takes an invitation with the key that serf keys has saved", async () => {
    const server = await member();
    const [first, second] = [key, otherKey].map((one) => Buffer.from(one, "base64"));
    openSavedKeyring(server.path("/var/lib/serf"), first, () => undefined).saveKeys!([second!]);
    Object.assign(server, { running: undefined, cluster: { key: otherKey, seed } });
    server.standardInput = formatInvitation({ key: otherKey, seeds: [seed] });
    expect([(await server.init({ invite: "-" })).code, server.readConfig().encrypt_key]).toEqual([0, otherKey]);
  });

  test("an invitation with a key of the keyring file leaves that file in use", async () => {
    const server = await member();
    const config = { ...server.readConfig(), encrypt_key: undefined, keyring_file: server.path("/keys") };
    server.write("/etc/serf/serf.json", config);
    server.write("/keys", [key, otherKey]);
    // The fake agent reads no keyring file.
    Object.assign(server, { running: undefined, unitFlags: { encryptKey: key } });
    expect([(await server.init({ invite: "-" })).code, server.readConfig()]).toEqual([0, config]);
  });

  test("a keyring file of an earlier start is not replaced by a new key", async () => {
    const server = await newServer();
    server.write("/etc/serf/serf.json", { data_dir: server.path("/var/lib/serf") });
    server.write("/var/lib/serf/keyring.json", [key]);
    await server.init();
    expect(Object.keys(server.readConfig())).toEqual(["data_dir"]);
  });

  test("no restart undoes a change of the key that the agent could not save", async () => {
    const server = await member();
    server.rotatedKey = otherKey;
    await expectRefusal(server, {}, /other members lack.*serf invite \| serf init -invite -/s);
  });

  test("no restart gives a key of the files to a member that runs without encryption", async () => {
    const server = await newServer();
    server.cluster = { key: "", seed };
    server.write("/etc/serf/serf.json", { retry_join: [seed] });
    server.startAgent();
    server.write("/etc/serf/key.json", { encrypt_key: key });
    await expectRefusal(server, {}, /other members lack.*ENCRYPTION\.md/s);
  });

  test("it refuses another label, and a loopback address", async () => {
    const server = await member();
    await expectRefusal(server, { bind: "127.0.0.1" }, "would get a loopback address");
    server.standardInput = formatInvitation({ key, seeds: [seed], label: "blue" });
    await expectRefusal(server, { invite: "-" }, "would get another label");
  });

  test("an invitation adds to the seeds, also in a repeat", async () => {
    const server = await member();
    await server.init({ retryJoin: [seed, "10.7.0.2", "seeds.example"] });
    server.standardInput = formatInvitation({ key, seeds: ["10.7.0.2:7946", "10.7.0.3:7946"] });
    for (const _ of ["first", "repeat"]) {
      expect((await server.init({ invite: "-" })).code).toBe(0);
      expect(server.readConfig().retry_join).toEqual([seed, "10.7.0.2", "seeds.example", "10.7.0.3:7946"]);
    }
  });

  test("a member without seeds or a snapshot gets seeds before it leaves for another name", async () => {
    const server = await invitedServer();
    server.write("/etc/serf/serf.json", { encrypt_key: key });
    // The operator has run "serf join".
    server.unitFlags = { retryJoin: [seed] };
    server.startAgent();
    server.unitFlags = {};
    expect([(await server.init({ nodeName: "web-9" })).code, server.readConfig().retry_join]).toEqual([0, [seed]]);
  });
});

describe.skipIf(process.platform === "win32")("serf init and the sites", () => {
  test("on loopback, it names the command that moves the agent", async () => {
    const server = await serverWithSite("127.0.0.1", "127.0.0.1:");
    expect(await server.init()).toEqual({
      code: 0,
      output: expect.stringContaining("serf init -bind PRIVATE_ADDRESS"),
    });
  });

  test("after a failure at any step of the move from loopback, the agent never has left its sites", async () => {
    for (let index = 0; ; index++)
      for (const hasEffect of [false, true]) {
        const server = await serverWithSite("127.0.0.1", variable);
        server.failure = { index, hasEffect };
        const { code } = await server.init({ bind: "10.7.0.4" });
        if (server.readConfig().bind !== "127.0.0.1") expect(server.containers.get("web")?.address).toBe("10.7.0.4");
        if (code === 0) return expect(server.calls.map(({ command }) => command[1])).toContain("restart");
        expect((await server.init({ bind: "10.7.0.4" })).code).toBe(0);
        expect(server.running).toMatchObject({ bind: "10.7.0.4", encryptKey: key, retryJoin: ["10.7.0.4"] });
        expect(server.containers.get("web")).toMatchObject({ address: "10.7.0.4", version: "1.2" });
        expect(server.read("/etc/sysctl.d/serf.conf")).toBe("net.ipv4.ip_nonlocal_bind=1\n");
      }
  });

  test("a site with 127.0.0.1 in its file stops the move, but one on all addresses does not", async () => {
    const edit = /In the ports of \/srv\/web\/compose.yaml, replace 127.0.0.1 by \$\{SERF_HOST_ADDRESS:\?\}/;
    await expectRefusal(await serverWithSite("127.0.0.1", "127.0.0.1:"), { bind: "10.7.0.4" }, edit);
    expect((await (await serverWithSite("127.0.0.1", "")).init({ bind: "10.7.0.4" })).code).toBe(0);
  });

  test("if only the database has the variable, the site does not count as moved", async () => {
    const server = await serverWithSite("127.0.0.1", "127.0.0.1:");
    writeSite(server, "127.0.0.1:", `db: ["${variable}5432:5432"]`);
    expect(await server.init({ bind: "10.7.0.4" })).toEqual({
      code: 1,
      output: expect.stringContaining("web still listens"),
    });
    expect([server.readConfig().bind, server.running?.bind]).toEqual(["127.0.0.1", "127.0.0.1"]);
  });

  test.each([
    ["docker-compose.yml", ""],
    ["compose.prod.yaml", "COMPOSE_FILE=compose.yaml:compose.prod.yaml\n"],
  ])("an adopted site moves too, if its ports are in %s", async (name, variables) => {
    const server = await serverWithSite("127.0.0.1", variable);
    const folder = `${srvOfAgentUser}/adopted`;
    if (variables !== "") server.write(`${folder}/compose.yaml`, "services: {}");
    server.write(`${folder}/${name}`, `ports: ["${variable}20100-20199:80"]`);
    server.write(`${folder}/.env`, `${variables}SERF_HOST_ADDRESS=127.0.0.1\n`);
    expect((await server.init({ bind: "10.7.0.4" })).code).toBe(0);
    expect(server.read(`${folder}/.env`)).toBe(`${variables}SERF_HOST_ADDRESS=10.7.0.4\n`);
  });

  test("a stopped agent is not moved from loopback, because its sites could not follow", async () => {
    const server = await serverWithSite("127.0.0.1", variable);
    server.running = undefined;
    await expectRefusal(server, { bind: "10.7.0.4" }, 'Start it with "serf init"');
  });

  test("a move from another address than loopback names the restart that moves each site", async () => {
    const server = await serverWithSite("203.0.113.8", variable);
    expect((await server.init({ bind: "10.7.0.4" })).output).toContain(
      'web keeps its old address until "serf restart web"',
    );
  });

  test("after a restore at another address, the agent, its own seed and the sites get that address", async () => {
    const server = await serverWithSite("10.7.0.200", variable);
    server.write("/etc/serf/serf.json", { ...server.readConfig(), retry_join: ["10.7.0.200:7946", "10.7.0.2"] });
    server.write(`${srvOfAgentUser}/old/compose.yaml`, 'ports: ["10.7.0.200:20100-20199:80"]');
    server.running = undefined;
    await expectRefusal(server, {}, "serf init -bind=10.7.0.4");
    expect(await server.init({ bind: "10.7.0.4" })).toEqual({
      code: 0,
      output: expect.stringContaining("in /srv/old/compose.yaml, replace 10.7.0.200"),
    });
    expect(server.readConfig()).toMatchObject({ bind: "10.7.0.4", retry_join: ["10.7.0.4", "10.7.0.2"] });
    expect(server.read(`${srvOfAgentUser}/web/.env`)).toBe("SERF_HOST_ADDRESS=10.7.0.4\nVERSION=1.2\n");
    expect(server.read(`${srvOfAgentUser}/old/.env`)).toBe("SERF_HOST_ADDRESS=10.7.0.4\n");
    expect(server.calls.filter(({ command }) => command.join(" ").startsWith("serf restart"))).toEqual([]);
  });
});
