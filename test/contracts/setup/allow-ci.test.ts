/** `serf site allow-ci`, on a fake server. */

import { generateKeyPairSync } from "node:crypto";
import { chmodSync, readFileSync, statSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { beginAsRoot } from "../../../src/cli/setup/setup.ts";
import { removeCiKeys } from "../../../src/cli/setup/site/allow-ci.ts";
import { FakeServer } from "../../support/fakes/setup-server.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const file = "/root/.ssh/authorized_keys";
function newKey(): string {
  const raw = generateKeyPairSync("ed25519").publicKey.export({ type: "spki", format: "der" }).subarray(-32);
  return `ssh-ed25519 ${Buffer.concat([Buffer.from("\0\0\0\x0bssh-ed25519\0\0\0\x20"), raw]).toString("base64")}`;
}
const lineOf = (key: string, rest: string) => `restrict,command="/usr/share/serf-ts/deploy-from-ci ${rest}" ${key}`;

async function serverWithSites(): Promise<FakeServer> {
  const server = new FakeServer(await sandbox.folder());
  for (const name of ["web", "blog"])
    server.containers.set(name, { address: "127.0.0.1", port: 20_000, version: "1.0", url: `https://${name}.example` });
  server.startAgent();
  server.standardInput = newKey();
  return server;
}

async function expectRefusal(server: FakeServer, perform: () => Promise<object>, words: string) {
  const before = [server.listFiles(), server.running, [...server.containers]];
  expect(await perform()).toEqual({
    code: 1,
    output: expect.stringMatching(
      `${words}.*Nothing was changed|Nothing was changed.*${words}`.replaceAll(".*", "[^]*"),
    ),
  });
  expect([server.listFiles(), server.running, [...server.containers]]).toEqual(before);
}

describe.skipIf(process.platform === "win32")("serf site allow-ci", () => {
  test("it adds a restricted line without the key's comment, and keeps the other lines", async () => {
    const server = await serverWithSites();
    const [own, key] = [`${newKey()} ann`, newKey()];
    server.write(file, `# ${key}\n${own}`);
    server.standardInput = `\ufeff${key} ci" ,command="sh\r\n`;
    expect(await server.allowCi("Web", "-")).toEqual({
      code: 0,
      output: expect.stringContaining("can deploy web."),
    });
    expect(server.read(file)).toBe(`# ${key}\n${own}\n${lineOf(key, "web")}\n`);
    expect(statSync(server.path(file)).mode & 0o777).toBe(0o600);
  });

  test("a repeat changes only the number of machines", async () => {
    const server = await serverWithSites();
    server.standardInput = newKey();
    const edited = (count: number) => `from="10.*",${lineOf(`${server.standardInput} ci`, `web ${count} -sign key`)}\n`;
    server.write(file, edited(12));
    await server.allowCi("web", "-");
    expect(server.read(file)).toBe(edited(1));
    server.write(file, lineOf(server.standardInput, "web 2"));
    await server.allowCi("web", "-");
    expect(server.read(file)).toBe(lineOf(server.standardInput, "web"));
    server.write(file, lineOf(server.standardInput, "web-shop"));
    await expectRefusal(server, () => server.allowCi("web", "-"), "has this key for another purpose");
  });

  test("it refuses the key of another site or of a login, and a site that no machine serves", async () => {
    const server = await serverWithSites();
    server.standardInput = newKey();
    await expectRefusal(server, () => server.allowCi("wiki", "-"), "no machine serves wiki");
    await server.allowCi("web", "-");
    await expectRefusal(server, () => server.allowCi("blog", "-"), "has this key for another purpose");
    server.write(file, `${server.standardInput} ann\n`);
    await expectRefusal(server, () => server.allowCi("web", "-"), "line 1 of");
  });

  test.each([
    ["it is a private key", () => "-----BEGIN OPENSSH PRIVATE KEY-----\nAAAA"],
    ["more than one line", () => `${newKey()}\n${newKey()}`],
    ["not a whole public key", () => newKey().slice(0, -8)],
    ["not a whole public key", () => `command="sh" ${newKey()}`],
    ["not a whole public key", () => newKey().replace("ssh-ed25519", "ssh-rsa")],
  ])("it refuses a key: %s", async (words, text) => {
    const server = await serverWithSites();
    server.standardInput = text();
    await expectRefusal(server, () => server.allowCi("web", "-"), words);
  });
});

describe.skipIf(process.platform === "win32")("serf site allow-ci and sshd", () => {
  test.each([
    ["permitrootlogin no", "PermitRootLogin forced-commands-only"],
    ["pubkeyauthentication no", "PubkeyAuthentication yes"],
    ["authenticationmethods publickey,password", "AuthenticationMethods"],
    ["pubkeyacceptedalgorithms ssh-ed25519-cert-v01@openssh.com,rsa-sha2-512", "add ssh-ed25519"],
    ["authorizedkeysfile /etc/ssh/keys/%u", "AuthorizedKeysFile /etc/ssh/keys/%u"],
    ["allowusers ann\nallowusers r.ot", "AllowUsers ann r.ot"],
    ["denyusers ann\ndenyusers r??t@*", "DenyUsers"],
    ["allowgroups ssh-users", "AllowGroups"],
    ["denygroups ad*", "DenyGroups"],
    ["forcecommand /usr/bin/log-session -q", "replaces the key's command"],
    ["chrootdirectory /jail", "ChrootDirectory"],
  ])("it refuses if sshd has %j", async (settings, words) => {
    const server = await serverWithSites();
    server.sshdSettings = `port 22\n${settings}\n`;
    await expectRefusal(server, () => server.allowCi("web", "-"), words);
  });

  test.each([
    ["permitrootlogin forced-commands-only\nauthenticationmethods password publickey", false],
    ["authorizedkeysfile /etc/ssh/keys/%u %h/.ssh/authorized_keys\nchrootdirectory none", false],
    ["allowusers ann\nallowusers ro*\ndenyusers rooted\nallowgroups adm\ndenygroups guests", false],
    ["allowusers root@10.0.0.0/8", true],
    ["denyusers *@10.0.0.7", true],
  ])("it accepts %j, and warns if the job's address matters", async (settings, warns) => {
    const server = await serverWithSites();
    server.sshdSettings = settings;
    const { code, output } = await server.allowCi("web", "-");
    expect([code, output.includes("only from some addresses")]).toEqual([0, warns]);
    const query = ["sshd", "-T", "-C", expect.stringMatching(/^user=root,.*lport=/)];
    expect(server.calls.map(({ command }) => command)).toContainEqual(query);
  });

  test("it refuses if others can write root's home, or if there is no sshd", async () => {
    const server = await serverWithSites();
    chmodSync(server.path("/root"), 0o1777);
    await expectRefusal(server, () => server.allowCi("web", "-"), "chmod go-w /root");
    server.programs = [];
    await expectRefusal(server, () => server.allowCi("web", "-"), "apt install openssh-server");
  });
});

test.skipIf(process.platform === "win32")(
  "removeCiKeys removes one site's lines, and keeps every other byte",
  async () => {
    const server = await serverWithSites();
    const remove = async () =>
      (await server.perform(async (setup) => removeCiKeys(await beginAsRoot(setup), "web"))).code;
    expect([await remove(), server.listFiles()]).toEqual([0, {}]);

    const key = newKey();
    const others = [
      `${key} Zo\xeb\r\n\n`,
      `# ${lineOf(key, "web")}\n`,
      `${lineOf(key, "web-shop")}\n`,
      `${key} was ${lineOf("", "web")}\n`,
    ];
    const own = [
      `${lineOf(key, "web")}\r\n`,
      `from="10.*,!10.0.0.7",${lineOf(key, "web 2 -sign key")}\n`,
      `command="/usr/local/bin/deploy-from-ci web 1",restrict ${key}\n`,
      lineOf(key, "web"),
    ];
    server.write(file, Buffer.from(others.map((line, index) => line + own[index]).join(""), "latin1"));
    expect([await remove(), readFileSync(server.path(file), "latin1")]).toEqual([4, others.join("")]);
    const { ino } = statSync(server.path(file));
    expect([await remove(), statSync(server.path(file)).ino]).toEqual([0, ino]);
  },
);
