/** `serf site add` and `serf site allow-ci`, on a fake server. */

import { generateKeyPairSync } from "node:crypto";
import { chmodSync, statSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { formatInvitation } from "../../../src/cli/setup/invite/invitation.ts";
import { unsignedCertificate } from "../../support/fakes/certificate.ts";
import { FakeServer, srvOfAgentUser } from "../../support/fakes/setup-server.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const shop = "web:8000/health shop.example registry.example:5000/shop:1.0";
const blog = "site-blog:3000/health blog.example ann/blog:2";
const newServer = async () => new FakeServer(await sandbox.folder());
const commandsOf = ({ calls }: FakeServer) => calls.map(({ command }) => command.join(" "));

async function serverWithShop(): Promise<FakeServer> {
  const server = await newServer();
  expect((await server.addSite(shop)).code).toBe(0);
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

describe.skipIf(process.platform === "win32")("serf site add", () => {
  test("the first site gets an agent on loopback, a login, a certificate, its files and a deploy", async () => {
    const server = await newServer();
    server.standardInput = "hunter2\n";
    server.write("/root/app.env", Buffer.from("\ufeffTOKEN=s3cret\r\nNAME=Zoë", "utf16le"));
    const { code, output } = await server.addSite(shop, { login: "ann", envPath: server.path("/root/app.env") });
    expect([code, output]).toEqual([0, expect.stringContaining("https://shop.example serves web 1.0.")]);
    expect(server.running).toMatchObject({ bind: "127.0.0.1", retryJoin: [], encryptKey: expect.stringMatching(/=$/) });
    expect(server.read(`${srvOfAgentUser}/web/.env`)).toBe(
      "TOKEN=s3cret\nNAME=Zoë\nSERF_HOST_ADDRESS=127.0.0.1\nVERSION=1.0\n",
    );
    expect(statSync(server.path(`${srvOfAgentUser}/web/.env`)).mode & 0o777).toBe(0o600);
    expect(parse(server.read(`${srvOfAgentUser}/web/compose.yaml`)).services.web).toMatchObject({
      image: "registry.example:5000/shop:$\u007bVERSION}",
      ports: ["$\u007bSERF_HOST_ADDRESS:?}:20000-20099:8000"],
      labels: { "serf.service": "web:8000/health", "serf.url": "https://shop.example/health" },
    });
    expect(server.calls).toContainEqual({
      command: ["docker", "login", "--username=ann", "--password-stdin", "registry.example:5000"],
      ...{ asAgentUser: true, input: "hunter2\n" },
    });
    expect([output, ...commandsOf(server)].join()).not.toMatch(/hunter2|s3cret/);
  });

  test("root itself writes no file below /srv or /var/lib/serf", async () => {
    const server = await serverWithShop();
    const ownedBySerf = Object.keys(server.listFiles()).filter((path) => /^\/(srv|var\/lib\/serf)\//.test(path));
    // The fake's deploy writes this file.
    expect(ownedBySerf).toEqual(["/var/lib/serf/instances"]);
    const tasks = server.calls.filter(({ command }) => command[1] === "site");
    expect(new Set(tasks.map(({ asAgentUser }) => asAgentUser))).toEqual(new Set([true]));
  });

  test("a further site gets its own certificate, pool and range of ports, and restarts nothing", async () => {
    const server = await serverWithShop();
    server.write(`${srvOfAgentUser}/stopped/compose.yaml`, 'ports: ["20100-20199:80"]');
    server.calls.length = 0;
    expect((await server.addSite(blog)).code).toBe(0);
    expect(server.containers.get("site-blog")).toMatchObject({ port: 20200, version: "2" });
    expect(server.pools?.["site-blog"]).toMatchObject({
      host: "blog.example",
      certificate: "/etc/letsencrypt/live/site-blog/fullchain.pem",
    });
    expect(commandsOf(server).filter((command) => /restart|tmpfiles/.test(command))).toEqual([]);
  });

  test("a further site takes neither the ports of a running container nor those of a stopped site", async () => {
    const server = await serverWithShop();
    const running = {
      Id: "1",
      Name: "/wiki",
      State: { Status: "running", ExitCode: 0 },
      Config: { Labels: { "serf.service": "wiki:80" } },
      HostConfig: { PortBindings: { "80/tcp": [{ HostPort: "20100-20199" }] } },
      NetworkSettings: {},
    };
    server.otherContainers = [running];
    server.write(`${srvOfAgentUser}/stopped/compose.yaml`, 'ports: ["20200-20299:80"]');
    expect((await server.addSite(blog)).code).toBe(0);
    expect(server.containers.get("site-blog")).toMatchObject({ port: 20300 });
  });

  test.each([
    ["first", shop, "web", newServer],
    ["further", blog, "site-blog", serverWithShop],
  ])("after a failure at any step, a repeat finishes a %s site with the same key", async (_, site, name, prepare) => {
    for (let index = 0; ; index++)
      for (const hasEffect of [false, true]) {
        const server = await prepare();
        server.calls.length = 0;
        server.standardInput = "password";
        server.failure = { index, hasEffect };
        const first = await server.addSite(site, { login: "ann" });
        if (server.calls.length <= index) return expect(commandsOf(server).at(-1)).toMatch(/^serf deploy/);
        expect(first).toEqual({
          code: 1,
          output: expect.stringMatching(/(Changed so far|Nothing was changed).*\n\w/s),
        });
        const config = server.listFiles()["/etc/serf/serf.json"];
        expect(await server.addSite(site, { login: "ann" })).toMatchObject({ code: 0 });
        expect([server.containers.has(name), name in server.pools!, server.listeningPorts]).toEqual([
          true,
          true,
          [80, 443],
        ]);
        if (config !== undefined) expect(server.read("/etc/serf/serf.json")).toBe(config);
        expect(Object.keys(server.listFiles()).filter((path) => path.endsWith(".old"))).toEqual([]);
      }
  });

  test("a repeat takes a corrected health check, and keeps the differing file and the operator's variables", async () => {
    const server = await newServer();
    expect((await server.addSite(shop.replace("/health", "/healthz"))).code).toBe(1);
    server.write(`${srvOfAgentUser}/web/.env`, "ADDED=1\n");
    expect(await server.addSite(shop)).toEqual({ code: 0, output: expect.stringContaining("web/compose.yaml.old") });
    expect(server.read(`${srvOfAgentUser}/web/compose.yaml.old`)).toContain("/healthz");
    expect(statSync(server.path(`${srvOfAgentUser}/web/compose.yaml.old`)).mode & 0o777).toBe(0o600);
    expect(server.read(`${srvOfAgentUser}/web/.env`)).toContain("ADDED=1\n");
    expect(commandsOf(server).filter((command) => command.startsWith("certbot"))).toHaveLength(1);
  });

  test.each([
    ["for another host", unsignedCertificate("other.example")],
    ["that has expired", unsignedCertificate("shop.example", 2021)],
  ])("a certificate %s is replaced", async (_, certificate) => {
    const server = await newServer();
    server.write("/etc/letsencrypt/live/web/fullchain.pem", certificate);
    await server.addSite(shop);
    expect(commandsOf(server)).toContainEqual(expect.stringMatching(/^certbot .* --domains=shop.example/));
  });

  test("the deploy is forced, because an interrupted deploy can finish while a repeat rewrites the files", async () => {
    expect(commandsOf(await serverWithShop()).at(-1)).toMatch(/^serf deploy .*-force/);
  });

  test("a repeat never brings an old version back, and succeeds only if the site answers at its host", async () => {
    const server = await serverWithShop();
    server.deploy("web", "1.2");
    expect(await server.addSite(shop)).toEqual({ code: 0, output: expect.stringContaining("serf deploy web VERSION") });
    await expectRefusal(
      server,
      () => server.addSite(shop.replace("shop.example", "blog.example")),
      "web exists already",
    );
    expect(server.containers.get("web")?.version).toBe("1.2");
    server.containers.clear();
    await expectRefusal(server, () => server.addSite(shop), "serf deploy -node .* web VERSION");
  });

  test.each([true, false])("a service of another machine is not deployed over (agent runs: %s)", async (isRunning) => {
    const server = await newServer();
    const key = Buffer.alloc(16).toString("base64");
    server.cluster = { key, seed: "10.7.0.9:7946", services: ["web"] };
    server.standardInput = formatInvitation({ key, seeds: ["10.7.0.9:7946"] });
    await server.init({ invite: "-" });
    if (!isRunning) server.running = undefined;
    expect(await server.addSite(shop)).toEqual({ code: 1, output: expect.stringContaining("web exists already") });
    expect([server.containers.size, server.pools]).toEqual([0, undefined]);
  });

  test("a deploy is no success while the URL fails", async () => {
    const server = await newServer();
    server.urlState = "fails";
    const { code, output } = await server.addSite(shop);
    expect([code, output]).toEqual([1, expect.stringContaining("https://shop.example/health does not answer")]);
  });

  test("an IPv6 address of the host, and a public address of the agent, cause warnings", async () => {
    const server = await newServer();
    server.hosts["shop.example"]!.push("2001:db8::8");
    await server.init({ bind: "203.0.113.8" });
    const { output } = await server.addSite(shop);
    expect(output).toMatch(/Warning: the sites' ports will be open at the public address.*Warning: .*AAAA record\.$/s);
  });

  test.each<[string, (server: FakeServer) => unknown, string?, object?]>([
    ["apt-get install --update haproxy certbot", (server) => server.programs.splice(2)],
    ["another program has port 443", (server) => server.listeningPorts.push(443)],
    ["has no IPv4 address", (server) => server.hosts["shop.example"]!.fill("2001:db8::8")],
    ["has VERSION", (server) => Object.assign(server, { standardInput: "export VERSION=1" }), shop, { envPath: "-" }],
    ["with -agree-tos", () => {}, shop, { agreeTos: false }],
    ["the password is empty", () => {}, shop, { login: "ann" }],
    ["root must not open", (server) => chmodSync(server.path("/srv"), 0o777)],
    ["give it the name web", () => {}, blog],
    ["must have the name web", (server) => server.init(), blog],
    ["without the pool acme", (server) => Object.assign(server, { pools: { own: {} } }).init()],
  ])("a refusal changes nothing: %s", async (words, prepare, site = shop, flags = {}) => {
    const server = await newServer();
    await prepare(server);
    await expectRefusal(server, () => server.addSite(site, flags), words);
  });

  test.each<[string, string, ((server: FakeServer) => unknown)?]>([
    ["shop.example belongs to the site web", blog.replace("blog.example", "shop.example")],
    ["a pool acme for another purpose", blog.replace("site-blog", "acme")],
    ["HAProxy does not run", blog, (server) => server.listeningPorts.splice(0)],
    ["does not belong to the user serf", blog, (server) => server.write("/srv/site-blog/run-as-root.sh", "")],
  ])("a further site is refused: %s", async (words, site, prepare) => {
    const server = await serverWithShop();
    prepare?.(server);
    await expectRefusal(server, () => server.addSite(site), words);
  });

  test("a wildcard certificate of another site does not claim the host", async () => {
    const server = await serverWithShop();
    server.hosts["a.blog.example"] = ["203.0.113.8"];
    server.write("/etc/letsencrypt/live/web/fullchain.pem", unsignedCertificate("*.blog.example"));
    expect((await server.addSite(blog.replace("blog.example", "a.blog.example"))).code).toBe(0);
  });

  test("after a failed deploy, the advice names the file whose variables a repeat uses", async () => {
    const server = await newServer();
    server.write("/root/app.env", "A=1");
    const broken = shop.replace("/health", "/healthz");
    expect((await server.addSite(broken)).output).toContain("a variable in /srv/web/.env.");
    expect((await server.addSite(broken, { envPath: server.path("/root/app.env") })).output).toContain(
      "in /root/app.env.",
    );
  });

  test("control characters in the agent's answers are escaped, and an address that is no address is refused", async () => {
    const server = await newServer();
    server.unitFlags = { nodeName: "web\u001b[2J" };
    const { output } = await server.init();
    expect([output.includes("\u001b"), output.includes("[2J")]).toEqual([false, true]);
    const connect = server.connect.bind(server);
    server.connect = async (access) => {
      const agent = await connect(access);
      const members = (await agent.members()).map((one) => ({ ...one, address: "10.7.0.4\nCOMPOSE_FILE=/x" }));
      return { ...agent, members: async () => members };
    };
    expect(await server.addSite(shop)).toEqual({
      code: 1,
      output: expect.stringContaining("not sent a valid address"),
    });
  });
});

describe.skipIf(process.platform === "win32")("serf site allow-ci", () => {
  const file = "/root/.ssh/authorized_keys";
  function newKey(): string {
    const raw = generateKeyPairSync("ed25519").publicKey.export({ type: "spki", format: "der" }).subarray(-32);
    return `ssh-ed25519 ${Buffer.concat([Buffer.from("\0\0\0\x0bssh-ed25519\0\0\0\x20"), raw]).toString("base64")}`;
  }
  const lineOf = (key: string, rest: string) => `restrict,command="/usr/share/serf-ts/deploy-from-ci ${rest}" ${key}`;

  test("it adds a restricted line without the key's comment, and keeps the other lines", async () => {
    const server = await serverWithShop();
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
    const server = await serverWithShop();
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
    const server = await serverWithShop();
    await server.addSite(blog);
    server.standardInput = newKey();
    await expectRefusal(server, () => server.allowCi("wiki", "-"), "no machine serves wiki");
    await server.allowCi("web", "-");
    await expectRefusal(server, () => server.allowCi("site-blog", "-"), "has this key for another purpose");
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
    const server = await serverWithShop();
    server.standardInput = text();
    await expectRefusal(server, () => server.allowCi("web", "-"), words);
  });
});
