/** The plugin nginx with a real nginx, on a bench. */

import { spawn, spawnSync } from "node:child_process";
import { chmod, mkdir, readFile, stat, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { dirname, join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { afterEach, describe, expect, test } from "vitest";
import { plugin as nginx } from "../../../src/plugins/built-in/nginx/index.ts";
import { plugin as template } from "../../../src/plugins/built-in/template/index.ts";
import { type BenchMember, createPluginBench, type Plugin, type PluginBench } from "../../../src/plugins/index.ts";
import type { StartCause } from "../../../src/plugins/plugin.ts";
import { ask, askHeld, Load, WebServer } from "../../support/network/web.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const program = requirePeer("nginx");

describe.skipIf(program === undefined)("the nginx plugin", () => {
  const sandbox = useSandbox();
  const cleanups: (() => Promise<unknown>)[] = [];

  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });

  async function startBench(
    fileOptions: Readonly<Record<string, unknown>>,
    members: readonly BenchMember[] = [],
    start: Plugin["start"] = (nginx as Plugin).start,
  ): Promise<{ readonly bench: PluginBench; readonly port: number }> {
    const templates = await createPluginBench(template, { members, time: "real" }).start();
    cleanups.push(() => templates.stop());
    const port = await sandbox.port();
    const api = (method: string) => (given: unknown) => templates.call(method, given);
    const bench = createPluginBench(
      { ...(nginx as Plugin), start },
      {
        fileOptions: { bind: [`127.0.0.1:${port}`], tag: "role=web", quiet: "20ms", ...fileOptions },
        instance: "web",
        time: "real",
        members,
        uses: { template: { render: api("render"), write: api("write") } },
      },
    );
    cleanups.push(() => bench.stop());
    await bench.start();
    return { bench, port };
  }

  async function startWeb(name: string): Promise<[WebServer, BenchMember]> {
    const web = await WebServer.start(name);
    cleanups.push(() => web.close());
    return [web, { name, address: "127.0.0.1", tags: { role: "web", port: String(web.port) } }];
  }

  const folderOf = ({ commands }: PluginBench): string => {
    const started = commands.find(([, flag]) => flag === "-p") ?? [];
    return started[2]!;
  };

  test("nginx passes an HTTP/1.0 request without a Host header to a server of the service", async () => {
    const [web, member] = await startWeb("web1");
    const { port } = await startBench({ tag: "", service: "api" }, [
      { ...member, tags: { "svc.api": `${web.port}:up` } },
    ]);
    const socket = connect(port, "127.0.0.1");
    socket.write("GET / HTTP/1.0\r\n\r\n");
    expect(await readText(socket)).toMatch(/^HTTP\/1.1 200 .*web1/s);
  });

  test("the nginx plugin tracks members under load without a failed request, and drains one that leaves", async () => {
    const [[web1, one], [web2, two]] = [await startWeb("web1"), await startWeb("web2")];
    const { bench, port } = await startBench({}, [one]);
    expect(bench.status).toBe("1 server in 1 pool");
    const load = new Load(port, 2);
    bench.setMember(two);
    await waitFor(() => web2.requests > 20, { what: "requests at web2" });
    const slow = askHeld(port);
    await waitFor(() => web1.heldCount + web2.heldCount === 1, { what: "the slow request to arrive" });
    const [name, held, member] = web1.heldCount === 1 ? ["web1", web1, one] : ["web2", web2, two];
    bench.setMember({ ...member, status: "leaving" });
    bench.setMember({ ...member, status: "left" });
    await waitFor(
      async () => {
        const before = held.requests;
        for (let count = 0; count < 20; count++) await ask(port);
        return held.requests === before;
      },
      { what: "no more requests at the one that leaves" },
    );
    held.release();
    expect(await slow).toBe(name);
    bench.setMember({ ...member, status: "alive" });
    const before = held.requests;
    await waitFor(() => held.requests > before + 20, { what: "requests at the one that is back" });
    await waitFor(() => load.count > 300, { what: "300 requests" });
    await load.stop();
    expect(load.failures).toEqual([]);
    expect(bench.problem).toBeUndefined();
  });

  test("the nginx plugin reports nginx's error, keeps the working file, and lets no tag inject configuration", async () => {
    const [, one] = await startWeb("web1");
    await expect(startBench({ server_options: "wait=3" }, [one])).rejects.toThrow(/invalid parameter "wait=3"/);

    const path = join(await sandbox.folder(), "own.hbs");
    const { bench: first } = await startBench({}, [one]);
    const builtIn = String(await first.action("template"));
    await writeFile(path, builtIn);
    const { bench, port } = await startBench({ template: path }, [one]);
    const file = join(folderOf(bench), "nginx.conf");
    const before = await readFile(file, "utf8");
    await writeFile(path, builtIn.replace("access_log off", "acces_log off"));
    bench.setMember({ name: "x; } server { listen 1;", tags: { role: "web", port: "1; }" } });
    await waitFor(() => bench.problem?.includes('unknown directive "acces_log"') === true, { what: "the problem" });
    expect(await readFile(file, "utf8")).toBe(before);
    expect(await ask(port)).toBe("web1");
    await writeFile(path, builtIn);
    await waitFor(() => bench.problem?.includes("is left out: its tag port is no port") === true, { what: "mending" });
    bench.setMember({ name: "web 2", tags: { role: "web" } });
    await waitFor(async () => /# web_2-[0-9a-f]{12}$/m.test(await readFile(file, "utf8")), { what: "web 2" });
  });

  test("the nginx plugin restarts a killed nginx, and does not rewrite an unchanged file", async () => {
    const [, one] = await startWeb("web1");
    const { bench, port } = await startBench({}, [one]);
    const file = join(folderOf(bench), "nginx.conf");
    const before = await stat(file);
    const pid = await readFile(join(folderOf(bench), "nginx.pid"), "utf8");
    process.kill(Number(pid), "SIGKILL");
    await waitFor(() => bench.problem?.startsWith("nginx has ended: ") === true, { what: "the problem" });
    await waitFor(async () => (await readFile(join(folderOf(bench), "nginx.pid"), "utf8")) !== pid, { what: "nginx" });
    await waitFor(async () => (await ask(port)) === "web1", { what: "an answer" });
    bench.setMember({ name: "db1" });
    await waitFor(() => bench.problem === undefined, { what: "no problem" });
    const after = await stat(file);
    expect([after.mtimeMs, after.ino]).toEqual([before.mtimeMs, before.ino]);
  });

  async function startService() {
    const folder = await sandbox.folder();
    await chmod(folder, 0o755);
    await mkdir(join(folder, "conf.d"));
    const main = join(folder, "nginx.conf");
    const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
      (name) => `${name}_temp_path ${folder}/${name};`,
    );
    await writeFile(
      main,
      `pid ${folder}/pid;\nerror_log stderr;\nevents {}\nhttp {\naccess_log off;\n${paths.join("\n")}\ninclude ${folder}/conf.d/*.conf;\n}\n`,
    );
    const service = spawn(program!, ["-c", main, "-g", "daemon off;"]);
    cleanups.push(async () => {
      const exit = new Promise((resolve) => service.once("exit", resolve));
      service.kill("SIGTERM");
      await exit;
    });
    await waitFor(async () => (await readFile(join(folder, "pid"), "utf8")) !== "", { what: "nginx" });
    return { main, config: join(folder, "conf.d", "serf.conf") };
  }

  test("the nginx plugin does not mistake the reload of another nginx for that of its own", async () => {
    const [own, other] = [await startService(), await startService()];
    const { bench } = await startBench({
      run: "service",
      config: own.config,
      reload: `nginx -c ${other.main} -s reload`,
    });
    expect(bench.problem).toContain("goes on with its old configuration");
  });

  test("the nginx plugin keeps the file of an already running nginx service up to date", async () => {
    const [[, one], [, two]] = [await startWeb("web1"), await startWeb("web2")];
    const { main, config } = await startService();
    const { bench, port } = await startBench({ run: "service", config, reload: `nginx -c ${main} -s reload` }, [one]);
    await waitFor(async () => (await ask(port)) === "web1", { what: "an answer of web1" });
    bench.setMember(two);
    await waitFor(async () => (await ask(port)) === "web2", { what: "an answer of web2" });
    bench.setMember({ ...one, status: "failed" });
    bench.setMember({ ...two, status: "failed" });
    await waitFor(async () => (await ask(port).catch(String)).includes("status 502"), { what: "nobody" });
    await bench.stop();
    expect(await readFile(config, "utf8")).toContain("nobody");
  });

  /** A service with a site that the plugin does not write. Like systemctl, its reload command prints no reason. */
  async function startSharedService() {
    const { main, config } = await startService();
    const [data, port] = [await sandbox.folder(), await sandbox.port()];
    const site = join(dirname(config), "site.conf");
    const reload = `nginx -c ${main} -s reload 2>/dev/null`;
    const options = { run: "service", config, reload, bind: [`127.0.0.1:${port}`] };
    let last: PluginBench | undefined;
    return {
      site,
      couldStart: () => spawnSync(program!, ["-t", "-c", main]).status === 0,
      async start(cause: StartCause, further: object, member: BenchMember) {
        await last?.stop();
        const { bench } = await startBench({ ...options, ...further }, [member], (context) =>
          (nginx as Plugin).start({ ...context, pools: { ...context.pools, cause }, dataDirectory: async () => data }),
        );
        last = bench;
        return bench;
      },
    };
  }

  test("the nginx plugin finds a clash through nested and relative includes, and names the real files", async () => {
    const { main, config } = await startService();
    await mkdir(join(dirname(main), "deep"));
    await writeFile(config, "include deep/*;\nupstream web { server 127.0.0.1:1; }\n");
    const options = { run: "service", config: join(dirname(main), "deep/own"), reload: `nginx -c ${main} -s reload` };
    await expect(startBench(options)).rejects.toThrow(`duplicate upstream "web" in ${config}:2`);
    expect((await startBench({ ...options, name: "shop" })).bench.problem).toBeUndefined();
  });

  test("the nginx plugin reports a default server in another file that takes the requests of its pool", async () => {
    const [[, one], service, port] = [await startWeb("web1"), await startSharedService(), await sandbox.port()];
    await writeFile(service.site, `server { listen 127.0.0.1:${port} default_server; }`);
    const bind = [`127.0.0.1:${port}`];
    expect((await service.start("addition", { bind }, one)).problem).toContain("site.conf also claims all requests");
    expect((await service.start("change", { bind, host: "shop.example" }, one)).problem).toBeUndefined();
  });

  test.each(["addition", "change", "restart"] as const)(
    "a file that clashes with a handwritten upstream is refused, and accepted once that is removed (%s)",
    async (cause) => {
      const [, one] = await startWeb("web1");
      const service = await startSharedService();
      if (cause !== "addition") await service.start("addition", {}, one);
      const site = `server { listen 127.0.0.1:${await sandbox.port()}; location / { proxy_pass http://shop; } }`;
      await writeFile(service.site, `upstream shop { server 127.0.0.1:1; } ${site}`);
      const problem = await service.start(cause, { name: "shop" }, one).then(({ problem }) => problem, String);
      expect([service.couldStart(), problem]).toEqual([true, expect.stringContaining('duplicate upstream "shop"')]);
      await writeFile(service.site, site);
      expect((await service.start(cause, { name: "shop" }, one)).problem).toBeUndefined();
      expect(service.couldStart()).toBe(true);
    },
  );
});
