/** Follows docs/guides/FIRST-SERVER.md and the pages after it as printed. Each test continues the one before. */

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { alertSteps, operationSteps, readSteps } from "../support/pages/production-guide.ts";
import { quote } from "../support/system/prompt.ts";
import { waitFor } from "../support/wait-for.ts";
import { firstAddress } from "./machines.ts";
import { readGuide, steps, stepsOf, useReader } from "./reader.ts";

const restrictSteps = readSteps(/^## Restrict the agent.*?(?=^## )/ms.exec(readGuide("OPERATION"))![0]);
const reader = useReader();
const {
  follow,
  followed,
  importPostgres,
  job,
  losingNoRequest,
  publishDatabase,
  query,
  receiveAlerts,
  run,
  site,
  sites,
  until,
} = reader;

const untilSite = () => until("computer", "curl -fsS -m 10 https://shop.example");
const untilBothServe = () => until("web-1", "[ $(serf services -available | grep -c ' up ') = 4 ]");
const untilSites = async () => [await untilSite(), await until("computer", "curl -fsS -m 10 https://blog.example")];
const countCommands = (some: typeof steps) =>
  some.flatMap(({ script }) =>
    script
      .replace(/<<'?END.*?^END|'\{.*?\}'/gms, "")
      .trim()
      .split(/(?<!\\)\n|&&|;/),
  ).length;
const certificateOf = (name: string) =>
  run(
    "computer",
    `openssl s_client -connect ${name}.example:443 </dev/null 2>/dev/null | openssl x509 -noout -serial -ext subjectAltName`,
  );

/** The third site is set up, renamed and removed with the commands for the blog. */
const forWiki = (script: string) => script.replaceAll("blog", "wiki");

/** The first block of code on another page that has these words. */
function blockOf(page: string, words: string): string {
  const blocks = [...readFileSync(`docs/${page}`, "utf8").matchAll(/^```\w+\n(.*?)^```/gms)];
  return blocks.find(([block]) => block.includes(words))![1]!;
}

async function renew(): Promise<void> {
  const before = await Promise.all(sites.map(certificateOf));
  await run("web-1", "systemctl is-active certbot.timer; certbot renew --force-renewal --no-random-sleep-on-renew");
  for (const [at, name] of sites.entries())
    await expect.poll(() => certificateOf(name), { timeout: 60_000 }).not.toBe(before[at]);
}

/** Resolves to the different pages that the sites have answered with during `work`, as "SITE: APPLICATION". */
async function pagesDuring(work: () => Promise<unknown>): Promise<string[]> {
  await run("computer", "touch asking");
  const ask = `curl -fs -m 2 https://$site.example | sed "s/ .*//; s/^/$site: /"`;
  const loops = `for site in shop blog; do while [ -e asking ]; do ${ask} & sleep 0.25; done & done; wait; sleep 2`;
  const answers = run("computer", loops);
  await work().finally(() => run("computer", "rm asking"));
  return [...new Set((await answers).split("\n"))].sort();
}

test("four commands lead to the site, and only SSH and HAProxy listen to the network", async () => {
  expect(countCommands(stepsOf(/^[12]/))).toBe(4);
  const openPorts = "ss -Hltun | awk '$5 !~ /^127/ { print $5 }' | sed 's/.*://' | sort -un | xargs";
  await follow(stepsOf(/^1/));
  expect(await run("web-1", `${openPorts}; systemctl is-active serf-ts || true`)).toBe("22\ninactive");
  const output = await follow(stepsOf(/^2/));
  expect(output).toContain("https://shop.example serves shop 1.0.");
  expect(output).not.toContain("secret");
  expect(await run("web-1", "serf info")).toContain("encrypted = true");
  await expect(run("web-1", "runuser -u nobody cat /etc/serf/serf.json")).rejects.toThrow("Permission denied");
  await follow(stepsOf(/^3/));
  expect(await site()).toBe("shop 1.0");
  expect(await run("computer", "curl -s -w %{redirect_url} shop.example/a")).toBe("https://shop.example/a");
  expect(await run("web-1", openPorts)).toBe("22 80 443");
  await run("web-1", "serf doctor");
  expect(await run("web-1", "docker inspect --format {{.HostConfig.LogConfig.Type}} $(docker ps -q)")).toBe("local");
});

test("a deploy and a broken version lose no request, and the job's key takes only a version", async () => {
  await losingNoRequest(async () => {
    expect(await job("1.1")).toContain("Checked https://shop.example/health: HTTP 200");
    await expect(job("broken")).rejects.toThrow("DATABASE_URL is not set");
  });
  await expect(job("serf members")).rejects.toThrow("can only deploy shop");
  expect(await site()).toBe("shop 1.1");
});

test("a repeat of the site's command does not bring its old version back", async () => {
  const repeat = stepsOf(/^2/)[0]!.script.trim();
  expect(await run("web-1", repeat)).toContain("serf deploy shop VERSION");
  await expect(run("web-1", repeat.replace("shop.example", "blog.example"))).rejects.toThrow("shop exists already");
  expect(await site()).toBe("shop 1.1");
});

test("the site returns after a reboot, and a renewal then works", async () => {
  await reader.machines.shutDown("web-1");
  await reader.machines.boot("web-1");
  await until("web-1", "serf wait -service shop");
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
    await run("web-1", "systemctl start serf; serf wait -service shop");
  });
});

test("the job still deploys after the server has got another host name", async () => {
  for (const [hostName, version] of [
    ["shop-1", "1.2"],
    ["web-1", "1.1"],
  ] as const) {
    await reader.machines.shutDown("web-1");
    await reader.machines.boot("web-1", { hostName });
    await until("web-1", "serf wait -service shop");
    expect(await job(version)).toContain(`1 ok: ${hostName}`);
  }
  await run("web-1", "serf doctor");
});

test("one command adds a second site with its own certificate, and both renew", async () => {
  const [[add], [www]] = [stepsOf(/^Add a second site/), stepsOf(/^Change the domains/)];
  const before = await certificateOf("shop");
  await losingNoRequest(() => follow([add!]));
  expect([await untilSites(), await certificateOf("shop")]).toEqual([["shop 1.1", "blog 1.0"], before]);
  expect(await certificateOf("blog")).toMatch(/\sDNS:blog.example$/);
  sites.push("blog");
  await losingNoRequest(async () => {
    await follow([www!]);
    await renew();
    await run("web-1", "serf deploy -force blog 1.0");
  });
  for (const scheme of ["http", "https"])
    expect(await run("computer", `curl -s -w %{redirect_url} ${scheme}://www.blog.example/a`)).toBe(
      "https://blog.example/a",
    );
  expect(await run("web-1", "serf doctor")).not.toContain("power cut");
});

test("in ten power cuts, a reboot and a crash of Docker, no site gets the other's page", async () => {
  const pages = await pagesDuring(async () => {
    for (let cut = 0; cut < 10; cut++) {
      await reader.machines.cutPower("web-1");
      await reader.machines.boot("web-1");
      await untilSites();
      // The next boot must find a file with this boot's ports.
      await until("web-1", "[ $(grep -c 'server web-1.*:20[01]' /etc/haproxy/serf/web.cfg) = 2 ]");
    }
    await reader.machines.shutDown("web-1");
    await reader.machines.boot("web-1");
    await untilSites();
    await run("web-1", "systemctl kill --kill-whom=main --signal=KILL docker");
    await until("web-1", "systemctl show -p NRestarts docker | grep -v =0; systemctl is-active docker");
    await untilSites();
  });
  expect(pages).toEqual(["blog: blog", "shop: shop"]);
});

test("a database comes without a lost request, and the migration gets its password", async () => {
  await until("web-1", "serf wait -service shop; serf wait -service blog");
  await importPostgres();
  await losingNoRequest(() => follow(stepsOf(/^# Add a database/)));
  expect(await run("web-1", "docker logs shop-migrate-1")).toMatch(
    /^migrating postgres:\/\/postgres:\w{32}@db\/postgres$/,
  );
  await query("create table orders as select 'a book' as item");
});

test("a third site gets a free range of ports, and an overlapping one is refused", async () => {
  // The site's folder is a link, as after an adoption.
  await run("web-1", "mkdir /opt/my-wiki; ln -s /opt/my-wiki /srv/wiki; chown serf: /opt/my-wiki");
  await follow(stepsOf(/^Add a second site/).slice(0, 1), forWiki);
  expect(await run("web-1", "cat /opt/my-wiki/compose.serf.yaml")).toContain(":20200-20299:");
  const overlap = "sed -i s/20200-20299/20100-20199/ /srv/wiki/compose.serf.yaml; serf deploy -force wiki 1.0";
  await expect(run("web-1", overlap)).rejects.toThrow(/wiki overlap with those of blog.* 20200-20299 /);
  await run("web-1", "cd /srv/wiki; docker compose up -d; serf plugin docker list");
  expect(await run("web-1", "serf doctor || true")).toMatch(/blog, wiki from overlapping ranges.*20200-20299/s);
  const repair = "sed -i s/20100-20199/20200-20299/ /srv/wiki/compose.serf.yaml; serf deploy -force wiki 1.0";
  expect(await run("web-1", `exec 2>&1; ${repair}; serf doctor`)).not.toMatch(/overlap/);
  sites.push("wiki");
});

test("the jobs of two sites deploy at the same time", async () => {
  const [allow, send] = stepsOf(/^3/).map(({ script }) => script.replace(" shop ", " wiki "));
  await expect(run("computer", allow!)).rejects.toThrow("has this key for another purpose");
  await run("computer", `ssh-keygen -q -t ed25519 -N '' -f ci-wiki; ${allow!.replace("ci.pub", "ci-wiki.pub")}`);
  await losingNoRequest(async () => {
    const outputs = await Promise.all([
      job("1.3"),
      run("computer", send!.replace(" ci ", " ci-wiki ").replace("1.0", "1.1")),
    ]);
    expect(outputs).toEqual(
      ["shop have version 1.3", "wiki have version 1.1"].map((words) => expect.stringContaining(words)),
    );
  });
});

test("a backup brings the sites, their certificates, the data and the job's key onto a bare server", async () => {
  await run("web-1", "echo a photo >/opt/my-wiki/upload");
  const wiki = async () => [
    await until("computer", "curl -fsS -m 10 https://wiki.example"),
    await run("web-1", "cat /opt/my-wiki/upload"),
  ];
  const look = async () => [await untilSites(), await wiki(), await Promise.all(sites.map(certificateOf))];
  const before = await look();
  const all = stepsOf(/^(Back up|Restore)$/);
  await follow(all.slice(0, 3));
  await reader.machines.replace("web-1");
  await follow(all.slice(3, 6));
  await importPostgres();
  await follow(all.slice(6));
  expect([await look(), await query("select item from orders")]).toEqual([before, "a book"]);
  await until("web-1", "serf doctor");
  await losingNoRequest(async () => {
    await renew();
    await job("1.2");
  });
});

test("a deploy works with hardened.conf", async () => {
  await follow(restrictSteps);
  expect(await run("web-1", "systemctl show -P ProtectSystem serf")).toBe("strict");
  await losingNoRequest(() => job("1.0"));
  expect(await site()).toBe("shop 1.0");
});

test("one command sets up alerts, which can be sent with hardened.conf", async () => {
  await receiveAlerts();
  await follow([alertSteps[0]!]);
  await until("web-1", "serf plugin webhook test");
  expect(await run("web-1", "cat /run/alert")).toContain("test from web-1");
});

test("a site gets another domain without an alert, and the others lose no request", async () => {
  const [, rename, giveUp] = stepsOf(/^Change the domains/);
  sites.pop();
  await losingNoRequest(async () => {
    await follow([rename!], forWiki);
    const redirect = await run("computer", "curl -s -w %{redirect_url} https://wiki.example/a");
    expect(redirect).toBe("https://news.example/a");
    await follow([giveUp!], forWiki);
  });
  expect(await run("computer", "curl -fsS https://news.example")).toBe("wiki 1.1");
  expect(await certificateOf("news")).toMatch(/\sDNS:news.example$/);
  expect(await run("web-1", "serf doctor; serf services -detailed wiki")).toContain("https://news.example/health");
  expect(await run("web-1", "cat /run/alert")).toContain("test from web-1");
});

test("a site comes back from its archive", async () => {
  await losingNoRequest(async () => {
    await follow(stepsOf(/^Save a site/), forWiki);
    await run("web-1", "serf site remove wiki; serf site import wiki.tgz");
  });
  expect([await run("computer", "curl -fsS https://news.example"), await run("web-1", "cat /srv/wiki/upload")]).toEqual(
    ["wiki 1.1", "a photo"],
  );
});

test("the doctor names a deleted certificate while HAProxy still serves", async () => {
  await run("web-1", "tar -cf certificates.tar /etc/letsencrypt; certbot delete -n --cert-name wiki");
  await expect(run("web-1", "serf doctor")).rejects.toThrow("/etc/letsencrypt/live/wiki/fullchain.pem");
  expect(await run("computer", "curl -fsS https://news.example")).toBe("wiki 1.1");
  await expect(run("web-1", "runuser -u serf cat /etc/letsencrypt/live/shop/privkey.pem")).rejects.toThrow("denied");
  await run("web-1", "tar -C / -xf certificates.tar; serf doctor");
});

test("a site is removed without an alert, and the others return from a reboot", async () => {
  await losingNoRequest(() => follow(stepsOf(/^Remove a site/), forWiki));
  // Nothing shows that an alert will not come, so wait for longer than the webhook does.
  expect(await run("web-1", "sleep 75; cat /run/alert")).toContain("test from web-1");
  const traces = "serf doctor; serf services; serf maint; docker ps --all; ls /srv; certbot certificates";
  expect(await run("web-1", `${traces}; cat .ssh/authorized_keys /etc/haproxy/serf/web.cfg`)).not.toContain("wiki");
  await reader.machines.shutDown("web-1");
  await reader.machines.boot("web-1");
  await receiveAlerts();
  expect(await untilSites()).toEqual(["shop 1.0", "blog 1.0"]);
  await until("web-1", "serf doctor");
});

test("an alert comes within two minutes if only the site's URL fails, and another when it works again", async () => {
  const untilAlert = (words: string) =>
    waitFor(() => run("web-1", `grep ${quote(words)} /run/alert`), {
      what: words,
      deadlineMs: 120_000,
      intervalMs: 1_000,
    });
  // Only the server itself gets a wrong address for the blog, so its check and its pool still work.
  await run(
    "web-1",
    "cp /etc/hosts hosts; sed 's/ blog.example//' hosts >/etc/hosts; echo 192.0.2.2 blog.example >>/etc/hosts",
  );
  expect(await untilAlert("blog is down")).toContain("https://blog.example/health");
  await run("web-1", "cat hosts >/etc/hosts");
  await untilAlert("blog is up again");
});

test("the only machine moves to its private address with its database, and as its own seed needs no -node", async () => {
  await losingNoRequest(async () => {
    await follow(stepsOf(/^Join the machine/).slice(0, 1));
    await run("web-1", "serf wait -joined -service shop; serf deploy shop 1.0");
  });
  expect(await run("web-1", "serf members; serf services")).not.toContain("127.0.0.1");
  expect(await query("select item from orders")).toBe("a book");
});

test("five lines add a second machine with its site, and the job deploys to both", async () => {
  const spread = stepsOf(/^Run a site on both/);
  expect(countCommands([...stepsOf(/^Join the machine/), ...spread])).toBe(5);
  await losingNoRequest(async () => {
    await publishDatabase();
    await follow([...stepsOf(/^Join the machine/).slice(1), ...stepsOf(/^With two machines/), ...spread]);
    await follow(spread, (script) => script.replace("export shop", "export blog"));
    expect(await job("1.1")).toContain("2 ok: web-1, web-2");
    await renew();
  });
  // answers.test.ts and month.ts follow the steps of these sections.
  expect(steps.filter((step) => !followed.has(step))).toEqual(stepsOf(/^(Application logs|Staging|Move a site)/));
  expect((await run("web-1", "serf services")).match(/ web-2 +10\.0\.0\.2:/g)).toHaveLength(2);
  await untilBothServe();
  const url = await run("web-2", "docker logs shop-migrate-1 | cut -d ' ' -f 2; ! docker ps --all | grep shop-db");
  const client = `docker exec shop-db-1 psql ${url} -tc 'select item from orders'`;
  expect([url, await run("web-1", client)]).toEqual([expect.stringContaining(`@${firstAddress}:5432/`), "a book"]);
});

test("a restart and a rollback on both machines lose no request", async () => {
  await losingNoRequest(async () => {
    await run("web-1", "serf deploy -node web-2 shop 1.2; serf deploy shop 1.2");
    expect(await run("web-1", "serf restart shop")).toContain("2 ok: web-1, web-2");
    expect(await run("web-1", "serf rollback shop")).toContain("web-1: 1.2 → 1.1\nweb-2: 1.2 → 1.1");
  });
});

test("the sites return from a reboot if the private address comes after Docker has started", async () => {
  for (const name of ["web-2", "web-1"]) {
    await reader.machines.shutDown(name);
    await reader.machines.boot(name, { isLate: true });
    await run(name, "systemctl is-active docker; sleep 5");
    await reader.machines.addPrivateAddress(name);
    await untilBothServe();
  }
  expect([await untilSites(), await query("select item from orders")]).toEqual([["shop 1.1", "blog 1.0"], "a book"]);
});

test("Daily operation's alerts, key change and upgrade work on these machines", async () => {
  const play = (name: string, script: string) =>
    run(name, script.replace("-members 3", "-members 2").replace("-service web", "-service shop"));
  const before = await run("web-2", "cat /etc/serf/serf.json");
  await losingNoRequest(async () => {
    for (const { machines: names, script } of operationSteps) {
      await play("web-1", script);
      if (script.includes("/dev/stdin new.key"))
        await run("web-2", `echo ${await run("web-1", "cat new.key")} >new.key`);
      if (names.length > 1) await play("web-2", script);
    }
  });
  const key = await run("web-1", "cat serf.key");
  expect(await run("web-2", "cat /etc/serf/serf.json")).toBe(before.replace(/(?<="encrypt_key": ")[^"]+/, key));
  expect((await run("web-2", "serf keys -list")).match(/\S+(?= +\[2\/2\])/g)).toEqual([key]);
  await until("web-1", "curl -sf 127.0.0.1:9090/api/v1/query?query=serf_service_available | grep blog");
});

test("with a second machine, a stopped agent's instances leave its pool", async () => {
  await run("web-1", "systemctl stop serf");
  const config = await run("web-1", "cat /etc/haproxy/serf/web.cfg; systemctl start serf");
  expect(new Set(config.match(/10\.0\.0\.\d(?=:\d{5})/g))).toEqual(new Set(["10.0.0.2"]));
  await untilBothServe();
});

test("a reboot of the second machine loses no request, and it catches up with the deploy that it has missed", async () => {
  await losingNoRequest(async () => {
    await reader.machines.shutDown("web-2");
    expect(await job("1.2")).toContain("Not reached, because they have left: web-2");
    await reader.machines.boot("web-2");
    await untilBothServe();
    const pages = "serf services -available shop | grep -oE '[0-9.]+:[0-9]{5}' | xargs curl -fsS";
    // While the old instance is behind, a remark of the command also has "shop 1.2".
    expect((await run("web-1", pages)).match(/^shop \d\.\d$/gm)).toEqual(["shop 1.2", "shop 1.2"]);
    // The new instance serves before its deploy has ended, and gets its version only then.
    await until("web-1", '[ "$(serf services -available shop | grep -c version=1.2)" = 2 ]');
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
  const halted = reader.machines.systems.get("web-2")!.halted();
  await losingNoRequest(async () => {
    const reboot = run(
      "web-1",
      `${blockOf("guides/RUN.md", "-wait-restart")} serf wait -timeout 0 -service shop -members 2`,
    );
    await Promise.race([reboot, halted]);
    await Promise.all([reboot, reader.machines.boot("web-2")]);
  });
});

test("a backup of both machines' sites is restored at another private address", async () => {
  const address = "10.0.0.77";
  const [dump, save, fetch, send, unpack, init, fill, deploy] = stepsOf(/^(Back up|Restore)$/);
  await follow([dump!, save!, fetch!]);
  await reader.machines.shutDown("web-2");
  await reader.machines.replace("web-1", address);
  await follow([send!, unpack!]);
  await importPostgres();
  await expect(follow([init!])).rejects.toThrow(new RegExp(`Nothing was changed.*serf init -bind=${address}`, "s"));
  await run("web-1", `serf init -bind ${address}; sed -i s/${firstAddress}/${address}/ /srv/shop/.env`);
  await follow([fill!, deploy!]);
  expect([await untilSites(), await query("select item from orders")]).toEqual([["shop 1.2", "blog 1.0"], "a book"]);
  await reader.machines.boot("web-2");
  await run("web-2", `serf init -retry-join ${address}`);
  await follow(stepsOf(/^Run a site on both/).slice(0, 1));
  await untilBothServe();
  expect(await job("1.3")).toContain("2 ok: web-1, web-2");
  expect(await run("web-2", "docker logs shop-migrate-1")).toContain(`@${address}:5432/`);
  await until("web-1", "serf doctor");
});

test("the pages of docker, nginx and haproxy work for the packaged user", async () => {
  const paste = (plugin: string, words: string) =>
    run("web-2", blockOf(`plugins/${plugin}.md`, words).replace('"service": "web"', '"service": "shop"'));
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
