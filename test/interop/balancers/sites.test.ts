/** Several sites at one address of a real HAProxy or nginx. The tests of a group continue each other. */

import { once } from "node:events";
import { copyFileSync, mkdirSync, readFileSync, renameSync, rmdirSync } from "node:fs";
import { get as getPlain } from "node:http";
import { get } from "node:https";
import { text } from "node:stream/consumers";
import { beforeAll, describe, expect, test } from "vitest";
import { ask } from "../../support/network/web.ts";
import { describeBalancer } from "../../support/peers/newest-balancers.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { sleep } from "../../support/wait-for.ts";
import { startMachine } from "./balancer-machine.ts";

type Machine = Awaited<ReturnType<typeof startMachine>>;

function send(port: number, url: string, headers = {}, by = get) {
  const [, host = "", path] = /^([^/]*)(.*)/.exec(url)!;
  const tls = { servername: host.replace(/\.?(:\d+)?$/, ""), rejectUnauthorized: false };
  return by({ host: "127.0.0.1", port, path, headers: { host, ...headers }, agent: false, ...tls });
}

async function visit(...request: Parameters<typeof send>) {
  const [response] = await once(send(...request), "response");
  const subject = response.socket.getPeerCertificate?.().subject;
  const body = await text(response);
  return { answer: response.statusCode === 200 ? body : response.statusCode, headers: response.headers, subject };
}

/** Returns the different answers to requests during `work`. */
async function answersDuring(request: () => Promise<unknown>, work: () => Promise<unknown>) {
  const answers = new Set();
  let isDone = false;
  const client = async () => {
    while (!isDone) answers.add(await request().catch(String));
  };
  await Promise.all([client(), client(), work().finally(() => (isDone = true))]);
  return [...answers];
}

function describeSites(plugin: string, program: string, run: "child" | "service") {
  const sandbox = useSandbox();
  let machine: Machine;
  let [http, https] = [0, 0];
  let example: object[] = [];
  const pool = (name: string, more: object) => ({ name, service: name, bind: [`127.0.0.1:${https}`], ...more });
  const answerAt = async (url: string) => (await visit(https, url)).answer;
  const shop = () => answerAt("shop.example/");
  const setPools = async (...pools: object[]) => expect(await machine.setPools(pools)).toMatch(/^0 .* is running/);
  const expectRoutes = (routes: Record<string, unknown>) =>
    // An old worker of nginx accepts connections for a moment after the reload.
    machine.until("the routes", async () => {
      const found = await Promise.all(Object.keys(routes).map(async (url) => [url, await answerAt(url)]));
      expect(Object.fromEntries(found)).toEqual(routes);
    });

  beforeAll(async () => {
    machine = await startMachine(sandbox, plugin, program, run);
    [http, https] = [await sandbox.port(), await sandbox.port()];
    const blog = machine.certify("blog");
    example = [
      pool("shop", {
        host: "shop.example",
        certificate: `${machine.certify("shop")}.pem`,
        redirect_from: `127.0.0.1:${http}`,
      }),
      pool("api", { host: "shop.example", path: "/api" }),
      pool("blog", {
        host: ["Blog.Example", "*.blog.example"],
        certificate: `${blog}.crt`,
        certificate_key: `${blog}.key`,
      }),
    ];
  });

  test("a pool without the options of sites replaces the client's address, and keeps a proxy's scheme and host", async () => {
    expect(await machine.install("service=shop", `bind=127.0.0.1:${http}`)).toMatch(/^0 .* is running/);
    const names = ["X-Forwarded-For", "X_Forwarded_For", "X-Real-IP", "Forwarded", "Client-IP", "True-Client-IP"];
    const forged = Object.fromEntries(names.map((name) => [name, ["forged", "forged"]]));
    const ofProxy = { "x-forwarded-proto": "https", "x-forwarded-host": "shop.example", "x-forwarded-ssl": "on" };
    const { seen } = (await visit(http, "any/", { ...forged, ...ofProxy }, getPlain)).headers;
    expect(seen).not.toContain("forged");
    expect(JSON.parse(seen)).toMatchObject({
      ...ofProxy,
      ...(plugin === "nginx" && { "x-forwarded-proto": "http" }),
      "x-forwarded-for": "127.0.0.1",
      "x-real-ip": "127.0.0.1",
    });
  });

  test("a pool with forwarded=false passes on the address that a client claims", async () => {
    expect(await machine.command("plugin", "configure", plugin, "forwarded=false")).toMatch(/^0 /);
    const { headers } = await visit(http, "any/", { "x-forwarded-for": "192.0.2.66" }, getPlain);
    const appended = plugin === "nginx" ? ", 127.0.0.1" : "";
    expect(JSON.parse(headers.seen)["x-forwarded-for"]).toBe(`192.0.2.66${appended}`);
  });

  test("one command turns that pool into sites, which get their requests by host and path", async () => {
    await setPools(...example);
    await expectRoutes({
      "shop.example/": "shop",
      "SHOP.example.:443/apix": "shop",
      "shop.example/api": "api",
      "shop.example/api?x": "api",
      "shop.example/api/x": "api",
      "blog.example/api": "blog",
      "a.b.blog.example/": "blog",
      "myblog.example/": 404,
      "www.shop.example/": 404,
    });
  });

  test("each site has its own certificate, from one file or from two", async () => {
    const nameAt = async (url: string) => (await visit(https, url)).subject.CN;
    expect([await nameAt("shop.example/api"), await nameAt("www.blog.example/")]).toEqual([
      "shop.example",
      "blog.example",
    ]);
  });

  test("HTTP requests are redirected to the same URL with HTTPS, and only for the pool's hosts", async () => {
    await machine.until("the new workers", async () => {
      const { answer, headers } = await visit(http, `shop.example:${http}/api/a%20b?c=d`, {}, getPlain);
      expect([answer, headers.location]).toEqual([308, `https://shop.example:${https}/api/a%20b?c=d`]);
      expect((await visit(http, "other.example/", {}, getPlain)).answer).toBe(404);
    });
  });

  test("a service gets the client's address and scheme, whatever the client claims", async () => {
    const names = [
      "X-Forwarded-For",
      "X_Forwarded_For",
      "X-Forwarded-Proto",
      "X-Forwarded-Ssl",
      "X-Real-IP",
      "Forwarded",
    ];
    const claims = Object.fromEntries(names.map((name) => [name, ["forged", "forged"]]));
    const { seen } = (await visit(https, "shop.example/api", claims)).headers;
    expect(seen).not.toContain("forged");
    expect(JSON.parse(seen)).toMatchObject({
      host: "shop.example",
      "x-forwarded-for": "127.0.0.1",
      "x-forwarded-proto": "https",
    });
  });

  const hasBaseConfig = plugin === "haproxy" && run === "service";

  test.skipIf(hasBaseConfig)("a WebSocket outlasts the time limit for answers", async () => {
    expect(await machine.command("plugin", "configure", plugin, "timeout_server=1s")).toMatch(/^0 /);
    const headers = { connection: "Upgrade", upgrade: "websocket", "sec-websocket-key": "AAAAAAAAAAAAAAAAAAAAAA==" };
    const [, socket] = await once(send(https, "shop.example/api/live", headers), "upgrade");
    await sleep(1_500);
    socket.write("ping");
    expect(String(await once(socket, "data"))).toBe("ping");
    socket.destroy();
    expect(await machine.command("plugin", "configure", plugin, "timeout_server=")).toMatch(/^0 /);
  });

  test("a renewed certificate is used without a failed request", async () => {
    const answers = await answersDuring(shop, async () => {
      machine.certify("blog", "renewed");
      // This is certbot's hook. The plugin watches the files that it can see.
      machine.service?.reload();
      await machine.until("the renewal", async () => (await visit(https, "blog.example/")).subject.OU === "renewed");
    });
    expect(answers).toEqual(["shop"]);
  });

  if (run === "service")
    test("sites come, go and are refused without a failed request of another", async () => {
      const answers = await answersDuring(shop, async () => {
        await setPools(example[0]!);
        await expectRoutes({ "blog.example/": 404 });
        await setPools(...example);
        const before = machine.file();
        const withNews = (more: object) =>
          machine.setPools([...example, pool("news", { host: "news", service: "blog", ...more })]);
        expect(await withNews({ server_options: "chek" })).toMatch(/^1 .*refuses the new configuration.*chek/);
        expect(await withNews({ certificate: `${machine.folder}/private/missing.pem` })).toMatch(/^1 .*former options/);
        expect([machine.file(), await machine.stateOf()]).toEqual([before, "running: "]);
      });
      expect(answers).toEqual(["shop"]);
    });

  test("sites follow maintenance, and the status names the empty ones", async () => {
    await machine.command("maint", "-enable");
    await expectRoutes({ "shop.example/": plugin === "nginx" ? 502 : 503 });
    await machine.until("the status", async () =>
      expect(await machine.command("plugin", "list")).toContain("none in shop, api, blog"),
    );
    await machine.command("maint", "-disable");
    await expectRoutes({ "shop.example/": "shop" });
  });

  test("the narrowest host wins before the longest path, and other paths go to wider hosts", async () => {
    await setPools(
      pool("shop", { certificate: `${machine.folder}/private/shop.pem` }),
      pool("blog", { host: "*.example", path: "/a/b" }),
      pool("api", { host: ["x.example", "*.deep.example"], path: "/a" }),
      pool("other", { service: "api", host: "y.example", path: "/c" }),
    );
    await expectRoutes({
      "x.example/a/b": "api",
      "z.deep.example/a/b": "api",
      "y.example/a/b": "blog",
      "y.example/a": "shop",
      "example/a/b": "shop",
    });
  });

  test("www is redirected, and one pool without a host gets the challenges of all sites", async () => {
    const challenge = "/.well-known/acme-challenge";
    await setPools(...example, pool("acme", { service: "api", bind: [`127.0.0.1:${http}`], path: challenge }));
    const changed = await machine.configure('pools.shop={ "redirect_host": "WWW.shop.example" }');
    expect(changed).toMatch(/^0 .* is running/);
    await machine.until("the new workers", async () => {
      for (const { answer, headers } of [
        await visit(https, "www.shop.example/a?b"),
        await visit(http, "www.shop.example/a?b", {}, getPlain),
      ])
        expect([answer, headers.location]).toEqual([308, `https://shop.example:${https}/a?b`]);
      for (const host of ["shop.example", "www.shop.example", "new.example"])
        expect((await visit(http, `${host}${challenge}/token`, {}, getPlain)).answer).toBe("api");
      expect([await shop(), (await visit(http, "shop.example/", {}, getPlain)).answer]).toEqual(["shop", 308]);
    });
  });

  test("64 sites with a certificate each share an address", async () => {
    const pools = Array.from({ length: 63 }, (_, index) => {
      const certificate = `${machine.folder}/private/${index}.pem`;
      copyFileSync(`${machine.folder}/private/shop.pem`, certificate);
      return pool(`site${index}`, { service: "api", host: `${index}.shop.example`, certificate });
    });
    await setPools(...pools, example[2]!);
    await expectRoutes({ "62.shop.example/": "api", "blog.example/": "blog" });
  });
}

for (const plugin of ["haproxy", "nginx"] as const) {
  describeBalancer(plugin, ({ version, program }) => {
    const run = version === "installed" ? "service" : "child";
    describe(`sites with run=${run}`, () => describeSites(plugin, program, run));
  });

  describe.skipIf(requirePeer(plugin) === undefined)(`a second site that ${plugin} would not serve`, () => {
    const sandbox = useSandbox();
    let machine: Machine;
    let [port, bind] = [0, ""];
    const second = (...words: string[]) => machine.install("-as", "blog", "service=blog", ...words);
    const shows = (pattern: RegExp, name?: string) =>
      machine.until(String(pattern), async () => expect(await machine.stateOf(name)).toMatch(pattern));
    const expectFollowing = async () => {
      await machine.command("maint", "-enable");
      await machine.until("an empty pool", () => expect(ask(port)).rejects.toThrow("status 50"));
      await machine.command("maint", "-disable");
      await machine.until("the shop", async () => (await ask(port)) === "shop");
    };

    beforeAll(async () => {
      machine = await startMachine(sandbox, plugin, requirePeer(plugin)!, "service");
      port = await sandbox.port();
      bind = `127.0.0.1:${port}`;
      expect(await machine.install("service=shop", `bind=${bind}`)).toMatch(/^0 /);
    });

    test("a pool or an instance that takes the first site's address or file is refused", async () => {
      const before = machine.file();
      expect(await machine.setPools(["shop", "blog"].map((name) => ({ name, bind: [bind] })))).toMatch(
        /^1 .*both claim all requests/,
      );
      expect(await second("bind=127.0.0.1:1")).toMatch(/^1 .*already writes/);
      expect(await second(`bind=${bind}`, `config=${machine.folder}/own/b`)).toMatch(/^1 .*already serves/);
      expect([machine.file(), await machine.stateOf()]).toEqual([before, "running: "]);
    });

    if (plugin === "haproxy")
      test("an instance whose file the program does not read is not running", async () => {
        expect(await second("bind=127.0.0.1:1", `config=${machine.folder}/own/b`)).toMatch(/is waiting.*has not read/);
        await machine.command("plugin", "remove", "blog");
      });

    test("an agent that starts with two instances for one file reports the new one, and serves the first", async () => {
      await machine.restartWith((saved) => saved.replace('"shop"', '"blog"'), "blog");
      await shows(/^waiting: .*already writes/, "blog");
      await shows(/^running: $/);
      await expectFollowing();
      await machine.command("plugin", "remove", "blog");
    });

    test.each([
      ["an unknown option", (saved: string) => saved.replace('"bind"', '"bnid"')],
      ["broken JSON", () => "{"],
    ])("the pool follows the members if the agent starts with %s in the plugin's file", async (_, edit) => {
      await machine.restartWith(edit);
      await shows(/^running: the changed file is not applied/);
      await expectFollowing();
    });

    test("configure corrects a wrong value that the plugin's file had at the start", async () => {
      const saved = readFileSync(`${machine.folder}/own/p/data/${plugin}/served.json`, "utf8");
      await machine.restartWith(() => saved.replace('"shop"', '"no name"'));
      await shows(/^running: the changed file is not applied/);
      expect(await machine.command("plugin", "configure", plugin, "service=shop")).toMatch(/^0 /);
      await shows(/^running: $/);
    });

    if (plugin === "haproxy")
      test("the pool follows the members if the agent starts and can neither read nor write the file", async () => {
        const file = `${machine.folder}/own/sites.cfg`;
        await machine.restartWith((saved) => {
          renameSync(file, `${file}.old`);
          mkdirSync(file);
          return saved;
        });
        await expectFollowing();
        rmdirSync(file);
        renameSync(`${file}.old`, file);
      });

    test("the instance is not running while the program is stopped", async () => {
      machine.service!.process.signal("SIGTERM");
      await shows(/^waiting/);
    });

    test("a stopped program gets a corrected file, even if the agent cannot check its keys", async () => {
      await machine.command("plugin", "remove", plugin);
      // nginx is known to be stopped only if the reload command is a local one.
      const reload = plugin === "nginx" ? [`reload=nginx -p ${machine.folder} -c nginx.conf -s reload`] : [];
      await machine.install("service=shop", `bind=${bind}`, ...reload);
      const certificate = `${machine.certify("new")}.pem`;
      expect(await machine.command("plugin", "configure", plugin, `certificate=${certificate}`)).toMatch(
        /^0 .*waiting/,
      );
      await machine.restartWith(String);
      await shows(/^waiting: ./);
      await machine.command("maint", "-enable");
      await machine.until("the empty pool", () => !/server lb |# lb/.test(machine.file()));
      await machine.restartWith(String);
      await shows(/^waiting: ./);
      expect(machine.file()).toContain(certificate);
    });
  });
}
