/** Follows docs/guides/FIRST-SERVER.md as printed, and then its first month. Each test continues the one before. */

import { execSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { readSteps } from "../support/pages/production-guide.ts";
import { useSandbox } from "../support/sandbox.ts";
import { waitFor } from "../support/wait-for.ts";
import { Machines, quote } from "./machines.ts";

const steps = readSteps(readFileSync("docs/guides/FIRST-SERVER.md", "utf8"));
const stepsOf = (section: RegExp) => steps.filter((step) => section.test(step.section));
/** This command runs in the real clone. */
const build = "npm run package:deb";
/** Takes the place of the public server, on web-1. */
const ntfy = "http://127.0.0.1:8099";
const sandbox = useSandbox();
const followed = new Set<unknown>();
let machines: Machines;

const run = (name: string, script: string) => machines.run(name, script);
const until = (name: string, script: string) =>
  waitFor(() => run(name, script), { what: script, deadlineMs: 90_000, intervalMs: 1_000 });
const job = (version: string) => run("computer", stepsOf(/^4/).at(-1)!.script.replace("1.0", version));
const site = () => run("computer", "curl -fsS -m 10 https://shop.example");
const untilSite = () => until("computer", "curl -fsS -m 10 https://shop.example");
const untilBothServe = () => until("web-1", "[ $(serf services -available web | grep -c ' up ') = 2 ]");

async function follow(some: typeof steps): Promise<void> {
  const key = await run("computer", "cat ci.pub");
  const typePassword = (login: string) => `echo secret | script -qec ${quote(login)} /dev/null`;
  for (const step of some) {
    const script = step.script.replace(build, "").replace("CI_PUBLIC_KEY", key).replace("https://ntfy.sh", ntfy);
    await run(step.machines[0]!, script.replace(/.*docker login.*/, typePassword));
    followed.add(step);
  }
}

/** The first block of code on another page that has these words. */
function blockOf(page: string, words: string): string {
  const blocks = [...readFileSync(`docs/${page}`, "utf8").matchAll(/^```\w+\n(.*?)^```/gms)];
  return blocks.find(([block]) => block.includes(words))![1]!;
}

async function losingNoRequest(work: () => Promise<unknown>): Promise<void> {
  await run("computer", "touch asking");
  const request = "curl -fsS -m 20 https://shop.example/cgi-bin/slow";
  const answers = run("computer", `while [ -e asking ]; do ${request} & sleep 0.4; done; wait; ${request} || true`);
  await work().finally(() => run("computer", "rm asking"));
  expect((await answers).split("\n").filter((line) => !/^shop 1\.\d$/.test(line))).toEqual([]);
}

async function renew(): Promise<void> {
  const serial = "openssl s_client -connect shop.example:443 2>/dev/null | openssl x509 -noout -serial";
  const before = await run("computer", serial);
  await run("web-1", "systemctl is-active certbot.timer; certbot renew --force-renewal --no-random-sleep-on-renew");
  await until("computer", `${serial} | grep ^serial | grep -v ${before}`);
}

beforeAll(async () => {
  const output = execSync(`${build} -- --out ${await sandbox.folder()}`, { encoding: "utf8" });
  const file = output.trim().split("\n").at(-1)!;
  machines = await Machines.open(sandbox, file);
  await run("computer", `install -D /package.deb out/${basename(file)}; ssh-keygen -t ed25519 -N '' -f ci`);
});

test("twelve commands lead to the site, and only SSH and HAProxy listen to the network", async () => {
  const scripts = stepsOf(/^\d/).map(({ script }) => script.replace(/<<'?END.*?^END/gms, ""));
  expect(scripts.flatMap((script) => script.trim().split(/\n|&&|;|\|/))).toHaveLength(12);
  const openPorts = "ss -Hltun | awk '$5 !~ /^127/ { print $5 }' | sed 's/.*://' | sort -un | xargs";
  await follow(stepsOf(/^1/));
  expect(await run("web-1", openPorts)).toBe("22");
  expect(await run("web-1", "serf info")).toContain("encrypted = true");
  await expect(run("web-1", "runuser -u nobody cat /etc/serf/serf.json")).rejects.toThrow("Permission denied");
  await follow(stepsOf(/^[234]/));
  expect(await site()).toBe("shop 1.0");
  expect(await run("computer", "curl -s -w %{redirect_url} shop.example/a")).toBe("https://shop.example/a");
  expect(await run("web-1", openPorts)).toBe("22 80 443");
  await run("web-1", "serf doctor");
});

test("a deploy and a broken version lose no request, and the job's key takes only a version", async () => {
  await losingNoRequest(async () => {
    expect(await job("1.1")).toContain("Checked https://shop.example/health: HTTP 200");
    await expect(job("broken")).rejects.toThrow("DATABASE_URL is not set");
  });
  await expect(job("serf members")).rejects.toThrow("can only deploy web");
  expect(await site()).toBe("shop 1.1");
});

test("the site returns after a reboot, and a renewal then works", async () => {
  await machines.shutDown("web-1");
  await machines.boot("web-1");
  await until("web-1", "serf wait -service web");
  expect(await untilSite()).toBe("shop 1.1");
  await losingNoRequest(renew);
  await run("web-1", "certbot renew --dry-run --no-random-sleep-on-renew");
});

test("the site returns after a crash of Docker's daemon", async () => {
  await run("web-1", "systemctl kill --kill-whom=main --signal=KILL docker");
  await until("web-1", "systemctl show -p NRestarts docker | grep -v =0; systemctl is-active docker");
  expect(await untilSite()).toBe("shop 1.1");
});

test("the only machine keeps serving while its agent is stopped", async () => {
  await losingNoRequest(async () => {
    await run("web-1", "systemctl stop serf");
    await expect(job("1.2")).rejects.toThrow('Start it with "sudo systemctl start serf"');
    await run("web-1", "systemctl start serf; serf wait -service web");
  });
});

test("a further site gets its certificate as in SITES.md, and the error without it names the user's path", async () => {
  const [web] = JSON.parse(await run("web-1", "cat /var/lib/serf/plugins/haproxy.json")).options.pools;
  const acme = JSON.parse(blockOf("guides/SITES.md", '"acme"'));
  const blog = { ...JSON.parse(blockOf("guides/SITES.md", '"blog"')).at(-1), service: "web" };
  const apply = (...pools: unknown[]) =>
    run("web-1", `echo ${quote(JSON.stringify(pools))} >pools.json; ${blockOf("guides/SITES.md", "pools=")}`);
  await expect(apply(web, acme, blog)).rejects.toThrow(`'${blog.certificate}'`);
  await apply(web, acme);
  await run("web-1", "certbot certonly --standalone --http-01-port 8402 -d blog.example");
  await apply(web, acme, blog);
  expect(await run("computer", "curl -fsS https://blog.example")).toBe(await site());
});

test("a deploy works with hardened.conf", async () => {
  await follow(stepsOf(/^Restrict/));
  expect(await run("web-1", "systemctl show -P ProtectSystem serf")).toBe("strict");
  await losingNoRequest(() => job("1.0"));
  expect(await site()).toBe("shop 1.0");
});

test("one command sets up alerts, which can be sent with hardened.conf", async () => {
  const receiver = `require("http").createServer((request, response) =>
    request.pipe(fs.createWriteStream("/run/alert")).on("close", () => response.end())).listen(8099, "127.0.0.1")`;
  await run("web-1", `systemd-run node -e ${quote(receiver)}`);
  await follow(stepsOf(/^Be told/));
  await until("web-1", "serf plugin webhook test");
  expect(await run("web-1", "cat /run/alert")).toContain("test from web-1");
});

test("the only machine moves to its private address, and as its own seed needs no -node", async () => {
  await losingNoRequest(async () => {
    await follow(stepsOf(/^Add/).slice(0, 1));
    await run("web-1", "serf wait -joined -service web; serf deploy web 1.0");
  });
});

test("a second machine joins, and the job deploys to both", async () => {
  await losingNoRequest(async () => {
    await follow(stepsOf(/^Add/).slice(1));
    expect(await job("1.1")).toContain("2 of 2 machines have web 1.1");
    await renew();
  });
  expect(followed.size).toBe(steps.length);
});

test("with a second machine, a stopped agent's instances leave its pool", async () => {
  await run("web-1", "systemctl stop serf");
  const config = await run("web-1", "cat /etc/haproxy/serf/web.cfg; systemctl start serf");
  expect(new Set(config.match(/10\.0\.0\.\d(?=:\d{5})/g))).toEqual(new Set(["10.0.0.2"]));
  await untilBothServe();
});

test("a reboot of the second machine loses no request, and the job fails until it is back", async () => {
  await losingNoRequest(async () => {
    await machines.shutDown("web-2");
    await expect(job("1.2")).rejects.toThrow("Only 1 of 2 machines have web 1.2");
    await machines.boot("web-2");
    await untilBothServe();
    expect(await job("1.2")).toContain("2 of 2 machines have web 1.2");
  });
});

test("a rolling reboot waits for the machine's containers", async () => {
  await run(
    "web-2",
    `apt-get install -y sudo
    echo 'serf ALL=(root) NOPASSWD: /usr/bin/systemctl reboot' >/etc/sudoers.d/serf
    echo '{ "tags": { "role": "web" }, "event_handlers": ["run:reboot=sudo systemctl reboot"] }' >/etc/serf/reboot.json
    systemctl reload serf`,
  );
  await run("web-1", "serf wait -tag role=web");
  const halted = machines.systems.get("web-2")!.halted();
  await losingNoRequest(async () => {
    const reboot = run(
      "web-1",
      `${blockOf("guides/RUN.md", "-wait-restart")} serf wait -timeout 0 -service web -members 2`,
    );
    await Promise.race([reboot, halted]);
    await Promise.all([reboot, machines.boot("web-2")]);
  });
});

test("the pages of docker, nginx and haproxy work for the packaged user", async () => {
  const paste = (plugin: string, words: string) => run("web-2", blockOf(`plugins/${plugin}.md`, words));
  await run(
    "web-2",
    `serf plugin remove docker; rm /etc/systemd/system/serf-ts.service.d/docker.conf; systemctl daemon-reload
    docker tag registry.example/shop:1.2 shop:1.2`,
  );
  await paste("docker", "usermod");
  await paste("docker", "docker run");
  await run("web-2", "serf wait -service shop");
  for (const plugin of ["nginx", "haproxy"]) {
    await run("web-2", `apt-get install -y ${plugin}`);
    await paste(plugin, "serf plugin install");
    await until("computer", "curl -fsS web-2.example:8080 | grep shop");
    await run("web-2", `serf plugin remove ${plugin}`);
    await paste(plugin, "run=service");
    await paste(plugin, plugin === "nginx" ? "client_max_body_size" : "serf.hbs");
    await until("computer", "curl -fsS web-2.example | grep shop");
    await run("web-2", `serf plugin remove ${plugin}; systemctl stop ${plugin}`);
  }
});
