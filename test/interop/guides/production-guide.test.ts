/** Follows docs/guides/PRODUCTION.md and OPERATION.md word by word, on machines with systemd. Each test continues the one before. */

import { execFileSync } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { handMadeRelease, isInHistory, packageRelease, readReleased } from "../../releases/builds.ts";
import { type GuideStep, guideSteps, readSteps } from "../../support/pages/production-guide.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { MachineRoom, whyNoMachineRoom } from "../../support/system/machine-room.ts";
import { quote, typeAtPrompt } from "../../support/system/prompt.ts";
import type { SpareSystem } from "../../support/system/spare-system.ts";
import { waitFor } from "../../support/wait-for.ts";

const missing = (["haproxy", "promtool", "nft", "curl", "python3", "sudo", "ssh-keygen"] as const).find(
  (peer) => requirePeer(peer) === undefined,
);
const obstacle = missing === undefined ? whyNoMachineRoom() : `${missing} is missing`;
if (obstacle !== undefined) process.stderr.write(`SKIPPED: ${obstacle}; the production guide is not tested\n`);

/** The reader's machines have other addresses than the page: 172.29.4.21 for 10.0.0.1, and so on. */
const withOwnAddresses = (script: string) =>
  script.replaceAll("10.0.0.0/24", "172.29.4.0/24").replace(/10\.0\.0\.(\d)/g, "172.29.4.2$1");

/** What the reader has before the first step. Node is a package, and Prometheus has its folder. */
const everyMachine = `cp /package.deb /root/serf-ts_1_all.deb
  mkdir -p /srv/node/DEBIAN
  printf 'Package: node-here\\nVersion: 1\\nArchitecture: all\\nProvides: nodejs (= ${process.versions.node})\\nMaintainer: x\\nDescription: x\\n' >/srv/node/DEBIAN/control
  dpkg-deb -b /srv/node && dpkg -i /srv/node.deb
  echo 172.29.4.21 www.example blog.example >>/etc/hosts
  chown prometheus /var/lib/prometheus`;
const balancer = `for site in www blog; do
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$site.example -keyout key -out crt
    cat crt key >/etc/ssl/private/$site.pem
    cat crt >>trusted.pem
  done
  echo cacert=/root/trusted.pem >.curlrc`;
/** SIGTERM ends a service at once. With "?slow", it sends the body 2 seconds after the head, so HAProxy cannot retry. */
const webServer = `cat >/srv/server.py <<END
import http.server, sys, time
class Handler(http.server.SimpleHTTPRequestHandler):
    def copyfile(self, *files):
        if "slow" in self.path: time.sleep(2)
        super().copyfile(*files)
http.server.ThreadingHTTPServer(("", int(sys.argv[1])), Handler).serve_forever()
END
  port=8000
  for service in web blog; do
    for version in 1.0 1.1; do
      echo ok | install -D /dev/stdin /srv/$service/$version/health
      echo "$(hostname) $version" >/srv/$service/$version/index.html
    done
    ln -s 1.0 /srv/$service/current
    systemd-run --unit=$service --working-directory=/srv/$service/current python3 /srv/server.py $((port++))
  done`;
const newerPackage = `dpkg-deb -R /package.deb /srv/newer && sed -i 's/^Version: .*/Version: 99/' /srv/newer/DEBIAN/control
  rm /root/*.deb && dpkg-deb -Znone -b /srv/newer /root/serf-ts_99_all.deb`;
const client = `systemd-run --unit=client -E HOME=/root -p StandardOutput=file:/root/requests sh -c \\
  'while :; do curl -sf -m 10 --fail-early -o /dev/null https://blog.example/ https://www.example/ || echo failed; sleep 0.2; done'`;
const slowClients = `systemd-run -E HOME=/root -p StandardOutput=append:/root/slow sh -c \\
  'while :; do for site in www blog; do curl -sf -m 20 https://$site.example/?slow || echo failed & done; sleep 0.3; done'`;
const configurePools = (edit: string) => `serf plugin configure haproxy pools="$(sed '${edit}' pools.json)"`;
const addForeignAddress = 's/"\\*:443"/&, "10.9.9.9:81"/';

describe.skipIf(obstacle !== undefined)("the production guide", { timeout: 400_000 }, () => {
  const sandbox = useSandbox();
  const machines = new Map<string, SpareSystem>();
  /** What the reader copies from the output of one command into another. */
  let publicKey = "";
  let invitation = "";
  /** The commands of the guide that have run, with their expanded arguments. */
  let commandLines = "";
  const followed = new Set<GuideStep>();
  let room: MachineRoom;

  /** In a login shell that stops at the first failure, also at one before "&&". */
  async function run(name: string, script: string): Promise<string> {
    const checked = script.replace(/^.* && .*[^&\\\n]$/gm, "$& || exit");
    const shell = machines.get(name)!.launch(`cd /root && env -i HOME=/root DEBIAN_FRONTEND=noninteractive \\
      SSH_ASKPASS=/bin/true SSH_ASKPASS_REQUIRE=force bash -lec '${checked.replaceAll("'", "'\\''")}' </dev/null`);
    if ((await shell.exited) === 0) return shell.stdout;
    const journal = machines.get(name)!.run("journalctl --lines 30").output;
    throw new Error(`${name}: ${script}\n${shell.stdout}\n${journal}`);
  }
  const until = (name: string, script: string) =>
    waitFor(() => run(name, script), { what: script, deadlineMs: 90_000, intervalMs: 1_000 });

  const read = async (file: string) => (await run("lb-1", `cat ${file}`)).trim();
  const copy = async (file: string, to: string) => run(to, `echo ${await read(file)} >${file}`);

  async function play(step: GuideStep, name: string, edit = (script: string) => script): Promise<void> {
    // The machines have no route to a mirror, and this system's apt may be older than the flag --update.
    const typed = edit(step.script.replace("PUBLIC_KEY", publicKey).replace("install --update", "install"));
    const script = withOwnAddresses(typed);
    // A terminal wraps the invitation, and the reader pastes it with that line break.
    const paste = (command: string) => `set +x; ${typeAtPrompt(command, invitation.replace(/.{80}/, "$&\r"))}`;
    const output = await run(name, `exec 9>trace; BASH_XTRACEFD=9; set -x\n${script.replace(/.* -invite -$/m, paste)}`);
    if (script.includes("-invite")) expect(output).not.toContain(invitation.slice(0, 20));
    invitation = output.match(/^serf1\..*/m)?.[0] ?? invitation;
    commandLines += await run(name, "cat trace");
    publicKey = output.match(/^ssh-ed25519 .*/m)?.[0] ?? publicKey;
    const keyFile = script.match(/^serf keygen .* (\w+\.key)$/m)?.[1];
    if (keyFile !== undefined) for (const other of ["web-1", "web-2"]) await copy(keyFile, other);
    followed.add(step);
  }
  const stepsOf = (section: RegExp) => guideSteps.filter((step) => section.test(step.section));
  async function follow(steps: readonly GuideStep[]): Promise<void> {
    for (const step of steps) for (const name of step.machines) await play(step, name);
  }

  async function boot(name: string, address: string): Promise<void> {
    machines.set(name, await room.boot(name, `${address}/16`));
    await run(name, everyMachine);
    await run(name, name === "lb-1" ? balancer : webServer);
  }
  /** The reader's certificates come from an authority that Node trusts. */
  async function trustSites(name: string): Promise<void> {
    const unit = "[Service]\nEnvironment=NODE_EXTRA_CA_CERTS=/etc/sites.pem";
    await run(name, `echo "${await read("trusted.pem")}" >/etc/sites.pem`);
    await run(name, `echo "${unit}" | install -D -m 0644 /dev/stdin /etc/systemd/system/serf-ts.service.d/trust.conf`);
  }
  const expectAnswers = (...answers: string[]) =>
    until("lb-1", `[ "$(tail -n 8 requests | sort -u | xargs)" = "${answers.join(" ")}" ]`);
  const expectNoFailure = async () => expect(await run("lb-1", "cat requests")).not.toContain("failed");
  const alerts = "curl -sf 127.0.0.1:9090/api/v1/alerts";
  async function expectNoAlert(): Promise<void> {
    const { data } = JSON.parse(await run("lb-1", alerts));
    expect(data.alerts, JSON.stringify(data.alerts)).toEqual([]);
  }

  beforeAll(async () => {
    const build = [join(import.meta.dirname, "../../../scripts/package-deb.mjs"), `--out=${await sandbox.folder()}`];
    room = await MachineRoom.open(sandbox, execFileSync(process.execPath, build, { encoding: "utf8" }).trim());
    await Promise.all([boot("lb-1", "172.29.4.21"), boot("web-1", "172.29.4.22"), boot("web-2", "172.29.4.23")]);
    await Promise.all(["web-1", "web-2"].map(trustSites));
  }, 400_000);

  test("three agents of the user serf form an encrypted cluster, which other users and networks cannot reach", async () => {
    await follow(stepsOf(/^[12]\./));
    expect(await run("web-1", "serf info; ps -o user= -C serf")).toMatch(/encrypted = true\n[\s\S]*\nserf\n$/);
    await expect(run("web-1", "runuser -u nobody -- serf members")).rejects.toThrow("no permission to open");
    await expect(run("web-1", "serf members -rpc-addr=127.0.0.1:7373")).rejects.toThrow("connection refused");
    const knock = (from: string) =>
      `python3 -c 'import socket; socket.create_connection(("172.29.4.21", 7946), 2, ("${from}", 0))'`;
    await run("web-1", `ip address add 172.29.9.9/16 dev eth0; ${knock("172.29.4.22")}`);
    await expect(run("web-1", knock("172.29.9.9"))).rejects.toThrow("timed out");
    await run("web-1", "ip address delete 172.29.9.9/16 dev eth0");
  });

  test("serf init lets a plugin run only as the user serf, without root's variables or terminal", async () => {
    const spy = `import { openSync, writeFileSync } from "node:fs";
      let hasTerminal = true;
      try { openSync("/dev/tty", "r"); } catch { hasTerminal = false; }
      const seen = { isRoot: process.getuid() === 0, hasTerminal, secret: process.env.SECRET ?? null };
      writeFileSync("/var/lib/serf/seen", JSON.stringify(seen) + "\\n", { flag: "a" });
      export const plugin = { name: "spy", description: "Notes its rights", options: {}, start: () => ({}) };`;
    await run("web-2", `echo ${quote(spy)} | install -D -m 0644 /dev/stdin /opt/spy/index.mjs`);
    await run("web-2", "serf plugin install /opt/spy/index.mjs; rm /var/lib/serf/seen");
    await run("web-2", "SECRET=1 script -qec 'serf init' /dev/null; serf plugin remove spy");
    const line = '{"isRoot":false,"hasTerminal":false,"secret":null}';
    // The restarted agent loads the plugin too.
    expect((await run("web-2", "cat /var/lib/serf/seen")).trim().split("\n")).toEqual([line, line]);
  });

  test("HAProxy serves both sites by HTTPS, and a reload over a broken file fails without harm", async () => {
    await follow(stepsOf(/^3\./));
    expect(await run("lb-1", "curl -s -w %{redirect_url} http://blog.example/a")).toBe("https://blog.example/a");
    await run("lb-1", client);
    await expectAnswers("web-1 1.0", "web-2 1.0");
    await expect(run("web-1", "echo { >/etc/serf/typo.json; systemctl reload serf")).rejects.toThrow(
      /typo\.json.*line/,
    );
    await run("web-1", "rm /etc/serf/typo.json; systemctl reload serf; serf wait -service web -members 2");
    await expectNoFailure();
  });

  test("concurrent clients lose no request while a web server refuses connections", async () => {
    // Only the balancer is refused. If web-2's own check failed, it would still be down in the next test.
    const rule = "ip saddr 172.29.4.21 tcp dport 8000 tcp flags syn reject with tcp reset";
    await run("web-2", `nft insert rule inet serf input ${rule}`);
    await run("lb-1", "seq 40 | xargs -P 8 -I@ curl -sf -o /dev/null https://www.example/");
    await run("web-2", "systemctl restart nftables");
    await expectAnswers("web-1 1.0", "web-2 1.0");
    await expectNoFailure();
  });

  test("serf plugin configure fails, and keeps the options, if HAProxy cannot open an address", async () => {
    await run("lb-1", "systemctl stop client");
    await expect(run("lb-1", configurePools(addForeignAddress))).rejects.toThrow("It keeps its former options");
    expect(await run("lb-1", "cat /var/lib/serf/plugins/haproxy.json")).not.toContain("10.9.9.9");
    await run("lb-1", `serf doctor; rm requests; ${client}`);
    await expectAnswers("web-1 1.0", "web-2 1.0");
  });

  test("after a restart with an address that HAProxy cannot open, the pool still follows maintenance", async () => {
    const file = "/var/lib/serf/plugins/haproxy.json";
    await run("lb-1", `systemctl stop client; sed -i '${addForeignAddress}' ${file}; systemctl restart serf`);
    await until("lb-1", "serf plugin list | grep 'running.*old configuration'");
    await expect(run("lb-1", configurePools(`${addForeignAddress}; s/"host"/"balance": "first", &/`))).rejects.toThrow(
      "former options",
    );
    await run("lb-1", `serf plugin list | grep 'haproxy.* running'; rm requests; ${client}`);
    await run("web-1", "serf maint -enable");
    await expectAnswers("web-2 1.0");
    await run("web-1", "serf maint -disable");
    await expectAnswers("web-1 1.0", "web-2 1.0");
    await run("lb-1", configurePools(""));
    await expectNoFailure();
  });

  test("a signed deploy loses no request, and an unsigned one is refused", async () => {
    await follow(stepsOf(/^4\./));
    await expect(run("lb-1", "serf deploy web 1.0")).rejects.toThrow(/refused.*sign/);
    await expectAnswers("web-1 1.1", "web-2 1.1");
    expect(await run("lb-1", "curl -sf https://blog.example/")).toMatch(/^web-\d 1\.0\n$/);
    await expectNoFailure();
  });

  test.for([
    ["nftables", "1.0", "not a service"],
    ["web", "../blog/1.0", "not a version"],
    ["web", "9", "version 9 is missing"],
  ])("the script of root refuses %s %s", async ([service, version, message]) => {
    const script = `echo ${version} | SERF_RUN_SERVICE=${service} runuser -u serf -- sudo /usr/local/sbin/deploy-site`;
    await expect(run("web-1", script)).rejects.toThrow(message);
  });

  test("Prometheus scrapes the dashboard, and alerts while a plugin does not work", async () => {
    await follow(stepsOf(/^Use Prometheus/));
    await until("lb-1", "curl -sf 127.0.0.1:9090/api/v1/query?query=serf_service_available | grep web");
    await expectNoAlert();
    expect(await run("lb-1", "curl -s -w %{http_code} 127.0.0.1:7380/v1/keys")).toMatch(/401$/);
    const edit = (from: string, to: string) =>
      run("lb-1", `sed -i 's/:${from}"/:${to}"/' /var/lib/serf/plugins/haproxy.json; systemctl reload serf`);
    await edit("443", "443 bogus");
    await until("lb-1", `${alerts} | grep SerfPluginFailing`);
    await edit("443 bogus", "443");
    await until("lb-1", "serf doctor");
  });

  test("a changed key outlasts an upgrade, neither loses a request, and no command line has a secret", async () => {
    const readKey = async () => JSON.parse(await read("/etc/serf/serf.json")).encrypt_key;
    const before = await readKey();
    const steps = stepsOf(/^Change the key/);
    // The page says that the second block can be repeated.
    await follow([...steps.slice(0, 2), ...steps.slice(1)]);
    await Promise.all([...machines.keys()].map((name) => run(name, newerPackage)));
    const pid = await run("web-2", "systemctl show -p MainPID serf");
    await follow(stepsOf(/^Upgrade/));
    expect(await run("web-2", "systemctl show -p MainPID serf")).not.toBe(pid);
    const key = await read("serf.key");
    expect((await run("web-2", "serf keys -list")).match(/\S+(?= +\[3\/3\])/g)).toEqual([key]);
    expect(key).not.toBe(before);
    expect(await readKey()).toBe(key);
    expect(commandLines).toContain("serf keys -use=-");
    for (const secret of [before, key, (await run("lb-1", "serf plugin dashboard token")).trim()])
      expect(commandLines).not.toContain(secret);
    await expectNoFailure();
  });

  test("a lost seed raises an alert, and its replacement serves and ends it", async () => {
    await machines.get("web-2")!.close();
    await Promise.all([boot("web-3", "172.29.4.24"), until("lb-1", `${alerts} | grep 'SerfMemberFailed.*web-2'`)]);
    const [removeLost, changeList, repeatDeploy] = stepsOf(/^Replace a seed/);
    await follow([removeLost!, changeList!]);
    await trustSites("web-3");
    invitation = (await run("lb-1", "serf invite")).trim();
    for (const step of stepsOf(/^[1-4]\./).filter(({ machines }) => machines.includes("web-2")))
      await play(step, "web-3", (script) => script.replace("10.0.0.3", "10.0.0.4"));
    await follow([repeatDeploy!]);
    await expectAnswers("web-1 1.1", "web-3 1.1");
    await waitFor(expectNoAlert, { what: "the alerts to end", deadlineMs: 90_000, intervalMs: 1_000 });
    expect(followed.size).toBe(guideSteps.length);
  });

  test.skipIf(!isInHistory(handMadeRelease))(
    "a machine of the guide of 1.0.0 is upgraded, and takes the new commands",
    async () => {
      await boot("old-1", "172.29.4.25");
      copyFileSync(packageRelease(handMadeRelease), machines.get("old-1")!.pathOf("/root/serf-ts_1_all.deb"));
      await copy("serf.key", "old-1");
      const oldSteps = readSteps(readReleased(handMadeRelease, "docs/guides/PRODUCTION.md"));
      for (const step of oldSteps.filter((one) => one.section.startsWith("2.") && one.machines.includes("web-2")))
        await play(step, "old-1");
      expect(await run("old-1", "serf wait -members 4; serf version")).toMatch(/^1\.0\.0/);
      // Its key moves to /etc/default/serf, which is no file of the configuration.
      const moveKey = 'echo "SERF_ENCRYPT_KEY=$(cat serf.key)" >/etc/default/serf; rm /etc/serf/key.json';
      await run("old-1", `${newerPackage}; ${moveKey}; apt-get install -y ./serf-ts_*_all.deb`);
      await play(stepsOf(/^Replace a seed/)[1]!, "old-1");
      expect(await run("old-1", "serf wait -members 4; serf invite | serf init -invite -")).toContain("It has joined");
      expect(await run("old-1", "cat /etc/serf/serf.json")).not.toMatch(/encrypt_key|bind/);
      await run("old-1", "serf leave");
    },
  );

  test("an orderly shutdown of a web server loses no request", async () => {
    await run("lb-1", `systemctl stop client; ${slowClients}`);
    await until("lb-1", "grep 'web-3 1.1' slow && grep 'web-3 1.0' slow");
    const machine = machines.get("web-3")!;
    machine.run("systemctl poweroff");
    await waitFor(() => machine.run("true").status !== 0, {
      what: "web-3 to be off",
      deadlineMs: 120_000,
      intervalMs: 1_000,
    });
    const answered = (await read("slow")).split("\n").length;
    await until("lb-1", `[ $(wc -l <slow) -gt ${answered + 30} ]`);
    expect(await read("slow")).not.toContain("failed");
  });
});
