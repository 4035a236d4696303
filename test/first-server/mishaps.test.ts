/** Mistakes and interruptions on the way to a first site. Each test continues the one before. */

import { expect, test } from "vitest";
import { quote } from "../support/system/prompt.ts";
import { stepsOf, useReader } from "./reader.ts";

const { follow, run, site, losingNoRequest } = useReader();
const command = stepsOf(/^2/)[0]!.script.trim();
const add = (edited = command, password = "secret") => run("web-1", `echo ${password} | ${edited}`);
const fingerprint = "find /etc /srv /var/lib/serf -type f -exec cksum {} + | sort | cksum";

/** Presses Ctrl-C a moment after the command has announced a step. Resolves to the command's output. */
function interruptAt(step: string, edited = command): Promise<string> {
  const typist = `until grep -qs "not shown" typescript; do sleep 0.1; done; printf 'secret\\r'
    timeout 120 sh -c 'until grep -q "==> ${step}" typescript; do sleep 0.02; done'; printf '\\003'; sleep 2`;
  return run("web-1", `rm -f typescript; { ${typist}; } | script -qfec ${quote(edited)} typescript || true`);
}

test("after the installation, neither an upgrade nor a hint starts an agent without a key", async () => {
  await follow(stepsOf(/^1/));
  const state = "systemctl is-enabled serf-ts || true; systemctl is-active serf-ts || true";
  expect(await run("web-1", `dpkg -i serf-ts_*.deb >/dev/null 2>&1; ${state}`)).toBe("disabled\ninactive");
  await expect(run("web-1", "serf members")).rejects.toThrow('Start it with "sudo serf init"');
});

test("a refusal changes no file", async () => {
  await run("web-1", "echo 2001:db8::1 only6.example >>/etc/hosts; echo 'KEY=k7$Zq9' >bad.env");
  const before = await run("web-1", fingerprint);
  for (const [edited, problem] of [
    [command.replace("shop.example", "only6.example"), "has no IPv4 address"],
    [command.replace("-agree-tos", ""), "repeat the command with -agree-tos"],
    [`${command} -env bad.env`, "line 1 has a . that names no earlier variable"],
  ])
    await expect(add(edited)).rejects.toThrow(
      new RegExp(`Nothing was changed.*${problem}|${problem}.*Nothing was`, "s"),
    );
  await run("web-1", `systemd-run --unit=other node -e 'require("http").createServer().listen(443)'; sleep 1`);
  await expect(add()).rejects.toThrow("another program has port 443");
  expect(await run("web-1", `systemctl stop other; ${fingerprint}`)).toBe(before);
});

test("a wrong password and a wrong domain fail with what was changed", async () => {
  await expect(add(command, "wrong")).rejects.toThrow(/Changed so far:.*serf\.json.*Check the user, the password/s);
  await expect(add(command.replace("shop.example", "web-2.example"))).rejects.toThrow("port 80 is open");
});

test("Ctrl-C at each step before the deploy keeps the key, and says how to go on", async () => {
  const key = await run("web-1", "grep encrypt_key /etc/serf/serf.json");
  for (const step of ["Logging in", "Getting a certificate"])
    expect(await interruptAt(step)).toMatch(/Interrupted\..*Repeat the command to finish/s);
  expect(await run("web-1", "grep encrypt_key /etc/serf/serf.json")).toBe(key);
});

test("after a deploy with a wrong health check, the corrected command finishes, and warns of an IPv6 address", async () => {
  await expect(add(command.replace("/health", "/healthz"))).rejects.toThrow("the deploy has failed");
  await expect(add(command.replace(":1.0", ":9"))).rejects.toThrow("the deploy has failed");
  await run(
    "web-1",
    String.raw`echo 2001:db8::1 shop.example >>/etc/hosts; printf '\xef\xbb\xbfGREETING=h\xc3\xa9\r\n' >app.env`,
  );
  expect(await add(`${command} -env app.env`)).toMatch(/Warning: shop.example also has the IPv6.*serves shop 1\.0/s);
  expect(await site()).toBe("shop 1.0");
  expect(await run("web-1", "docker inspect --format {{.Config.Env}} $(docker ps -q)")).toMatch(/[ []GREETING=hé[ \]]/);
  expect(await run("web-1", "find /srv/shop /var/lib/serf ! -user serf; stat -c %a /srv/shop/.env")).toBe("600");
});

test("a further site cannot take the first site's host, or the pool of certbot", async () => {
  const site = (name: string, host: string) =>
    `serf site add -login ann ${name}:8000/health ${host} registry.example/blog:1.0`;
  await expect(add(site("blog", "shop.example"))).rejects.toThrow("belongs to the site shop");
  await expect(add(site("acme", "blog.example"))).rejects.toThrow("pool acme for another purpose");
});

test("a site without start-first deploys also takes a corrected health check", async () => {
  const wiki = "serf site add -stop-first -login ann wiki:8000/health wiki.example registry.example/wiki:1.0";
  await losingNoRequest(async () => {
    await expect(add(wiki.replace("/health", "/healthz"))).rejects.toThrow("the deploy has failed");
    expect(await add(wiki)).toContain("https://wiki.example serves wiki 1.0");
  });
});

test("after Ctrl-C in the deploy, a repeat leads to the site", async () => {
  const blog = "serf site add -login ann blog:8000/health blog.example registry.example/blog:1.0";
  expect(await interruptAt("Deploying", blog)).toContain("Interrupted.");
  expect(await add(blog)).toMatch(/serves https:\/\/blog.example already|blog.example serves/);
  expect(await run("computer", "curl -fsS https://blog.example")).toBe("blog 1.0");
});

test("links of the user serf in a site's folder reach no file of root", async () => {
  await run(
    "web-1",
    `echo root-only | install -m 0600 /dev/stdin /etc/guarded
    install -d -o serf -g serf /srv/news
    for name in .env compose.yaml; do runuser -u serf -- ln -s /etc/guarded /srv/news/$name; done`,
  );
  const news = "serf site add news:8000/health news.example registry.example/wiki:1.0";
  await expect(add(news)).rejects.toThrow(/permission denied/i);
  await expect(add(`${news} -env /srv/news/.env`)).rejects.toThrow("root must not open");
  expect(await run("web-1", "cat /etc/guarded; ! grep -rs root-only /srv")).toBe("root-only");
});
