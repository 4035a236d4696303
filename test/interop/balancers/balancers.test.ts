/** The plugins haproxy and nginx with real programs, the installed ones and the newest of Debian: quoting, rights, and reloads that fail. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { chmod, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { get } from "node:http";
import { type AddressInfo, createServer, type Server } from "node:net";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { quoteForHaproxy, quoteForNginx } from "../../../src/plugins/balancer/quote.ts";
import { defaultTemplate } from "../../../src/plugins/built-in/haproxy/default-template.ts";
import { plugin as haproxy } from "../../../src/plugins/built-in/haproxy/index.ts";
import { askSocket, readProcesses } from "../../../src/plugins/built-in/haproxy/runtime-socket.ts";
import { plugin as nginx } from "../../../src/plugins/built-in/nginx/index.ts";
import { plugin as template } from "../../../src/plugins/built-in/template/index.ts";
import { type BenchMember, createPluginBench, type PluginBench } from "../../../src/plugins/index.ts";
import { SeededRandom } from "../../../src/simulator/seeded-random.ts";
import { ask, askHeld, WebServer } from "../../support/network/web.ts";
import { describeBalancer } from "../../support/peers/newest-balancers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";

const seed = 23;
const sandbox = useSandbox();
const cleanups: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function startBench(
  plugin: typeof haproxy | typeof nginx,
  fileOptions: Readonly<Record<string, unknown>>,
  members: readonly BenchMember[] = [],
  connect: () => "accepted" | "refused" = () => "refused",
): Promise<PluginBench> {
  const templates = await createPluginBench(template, { members }).start();
  cleanups.push(() => templates.stop());
  const bench = createPluginBench(plugin as typeof haproxy, {
    fileOptions: { tag: "role=web", quiet: "20ms", start_wait: "0s", ...fileOptions },
    instance: "web",
    time: "real",
    members,
    connect,
    uses: { template: { render: (given: unknown) => templates.call("render", given) } },
  });
  cleanups.push(() => bench.stop());
  await bench.start();
  return bench;
}

async function startWeb(name: string): Promise<BenchMember> {
  const web = await WebServer.start(name);
  cleanups.push(() => web.close());
  return { name, address: "127.0.0.1", tags: { role: "web", port: String(web.port) } };
}

/** A program that runs until the test ends. */
function run(program: string, ...args: string[]): ChildProcess {
  const child = spawn(program, args, { stdio: "ignore" });
  cleanups.push(async () => {
    const exit = once(child, "exit");
    if (child.exitCode === null && child.signalCode === null && child.kill("SIGTERM")) await exit;
  });
  return child;
}

/** Listens for anybody; what it gets first from each client is in `heard`. */
async function listen(port = 0): Promise<{ readonly port: number; readonly heard: string[] }> {
  const heard: string[] = [];
  const server: Server = createServer((socket) => {
    socket.on("error", () => undefined);
    socket.once("data", (data) => {
      heard.push(String(data));
      socket.end("HTTP/1.1 200 OK\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
    });
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  cleanups.push(async () => server.close());
  return { port: (server.address() as { port: number }).port, heard };
}

/** Of characters that mean something to either program, and of some that mean nothing. */
function drawTexts(count: number): string[] {
  const random = new SeededRandom(seed);
  const characters = [...`ab é/:{};#"'\\$%()[]~*?!&|<>=,.`];
  const draw = () => characters[random.below(characters.length)]!;
  return Array.from({ length: count }, () => Array.from({ length: 1 + random.below(12) }, draw).join(""));
}

/** Resolves to the name of the server that each of 200 clients reaches. */
async function askAsClients(port: number, optionsOf: (number: number) => object): Promise<string[]> {
  const names = [];
  for (let number = 1; number <= 200; number++) {
    const [response] = await once(get({ host: "127.0.0.1", port, agent: false, ...optionsOf(number) }), "response");
    names.push(await readText(response));
  }
  return names;
}

async function expectLostFile(plugin: typeof haproxy | typeof nginx, program: string): Promise<void> {
  const config = join(await sandbox.folder(), "pools.conf");
  const bench = await startBench(plugin, { program, config, bind: [`127.0.0.1:${await sandbox.port()}`] });
  const written = await readFile(config);
  await rm(config);
  await expect.poll(() => bench.problem).toMatch(/pools.conf was deleted.*serf plugin disable web/);
  await writeFile(config, written, { flag: "wx" });
  await expect.poll(() => bench.problem).toBeUndefined();
}

describeBalancer("haproxy", ({ program }) => {
  const base = async (folder: string, ...lines: string[]): Promise<string> => {
    const path = join(folder, "base.cfg");
    const times = ["timeout connect 5s", "timeout client 9s", "timeout server 9s"];
    await writeFile(
      path,
      ["global", ...lines, "defaults", "mode http", ...times, "default-server send-proxy", ""].join("\n"),
    );
    return path;
  };

  test("HAProxy reads every string quoted by quoteForHaproxy back unchanged", async () => {
    const folder = await sandbox.folder();
    const [config, socket] = [join(folder, "haproxy.cfg"), join(folder, "socket")];
    const texts = drawTexts(200);
    const lines = texts.map((text, index) => `setenv T${index} ${quoteForHaproxy(text)}`);
    await writeFile(config, ["global", `stats socket ${socket} level admin`, ...lines, ""].join("\n"));
    run(program, "-db", "-f", config);
    const env = await waitFor(() => askSocket(socket, "show env").catch(() => false), { what: "HAProxy" });
    const found = new Map(
      String(env)
        .split("\n")
        .map((line) => [line.split("=")[0], line.slice(line.indexOf("=") + 1)]),
    );
    expect(texts.map((_, index) => found.get(`T${index}`))).toEqual(texts);
  });

  test("the haproxy plugin serves a pool, and a stats page whose password has quotes, spaces and a hash", async () => {
    const [port, stats] = [await sandbox.port(), await sandbox.port()];
    const password = `it's #1 "a\\b" $HOME`;
    const options = { bind: [`127.0.0.1:${port}`], stats: `127.0.0.1:${stats}`, stats_auth: `admin:${password}` };
    const bench = await startBench(haproxy, { program, ...options }, [await startWeb("web1")]);
    expect(await ask(port)).toBe("web1");
    const csv = await ask(stats, "/;csv", "127.0.0.1", `admin:${password}`);
    expect(csv).toMatch(/^web:in,FRONTEND,/m);
    expect(csv).toMatch(/^web,web1,/m);
    expect(bench.problem).toBeUndefined();
  });

  test("servers that the haproxy plugin adds by socket get the default-server settings of base_config", async () => {
    const port = await sandbox.port();
    const [one, two] = [await listen(), await listen()];
    const member = (name: string, at: number): BenchMember => ({
      name,
      address: "127.0.0.1",
      tags: { role: "web", port: `${at}` },
    });
    const options = {
      program,
      base_config: [await base(await sandbox.folder())],
      bind: [`127.0.0.1:${port}`],
      check: false,
    };
    const bench = await startBench(haproxy, options, [member("web1", one.port)]);
    bench.setMember(member("web2", two.port));
    await waitFor(async () => await ask(port).then(() => two.heard.length > 0), { what: "a request at web2" });
    expect([...one.heard, ...two.heard].filter((text) => !text.startsWith("PROXY TCP4 "))).toEqual([]);
    const master = join(String(bench.commands.at(-1)?.at(-1)), "../master.sock");
    expect(readProcesses(await askSocket(master, "show proc"))?.reloads).toBe(0);
  });

  test.each(["source", "random"])(
    "with balance=%s, each server that is added by socket gets requests",
    async (balance) => {
      const port = await sandbox.port();
      const bench = await startBench(haproxy, { program, balance, bind: [`127.0.0.1:${port}`] });
      for (const [count, name] of [..."cadb"].entries()) {
        bench.setMember(await startWeb(name));
        await expect.poll(() => bench.status).toMatch(`${count + 1} server`);
      }
      const askAll = () => askAsClients(port, (number) => ({ localAddress: `127.${number}.${(7 * number) % 256}.1` }));
      const before = await askAll();
      const master = join(String(bench.commands.at(-1)?.at(-1)), "../master.sock");
      const reloads = async () => readProcesses(await askSocket(master, "show proc"))?.reloads;
      expect([new Set(before).size, await reloads()]).toEqual([4, 0]);
      if (balance === "random") return;
      await askSocket(master, "reload").catch(() => "HAProxy 2.6 closes the socket");
      await expect.poll(reloads).toBe(1);
      expect(await askAll()).toEqual(before);
    },
  );

  test.each(["pid_file", "master_socket"])(
    "with balance=source and only %s, a successor keeps the clients",
    async (how) => {
      const members = await Promise.all(["a1", "b1", "c1"].map(startWeb));
      const [port, folder] = [await sandbox.port(), await sandbox.folder()];
      const [config, master, baseConfig] = [
        join(folder, "pools.cfg"),
        join(folder, "master_socket"),
        await base(folder),
      ];
      await writeFile(config, `listen first\nbind 127.0.0.1:${await sandbox.port()}\n`);
      // At this level, the master can only reload.
      run(
        program,
        "-W",
        "-S",
        `${master},level,operator`,
        "-p",
        join(folder, "pid_file"),
        "-f",
        baseConfig,
        "-f",
        config,
      );
      const reloads = async () => readProcesses(await askSocket(master, "show proc"))?.reloads;
      await expect.poll(reloads).toBe(0);
      const service = { run: "service", config, [how]: join(folder, how), base_config: [baseConfig] };
      const pool = { balance: "source", bind: [`127.0.0.1:${port}`], server_options: "no-send-proxy", drain: "1ms" };
      const bench = await startBench(haproxy, { program, ...pool, ...service }, members);
      await waitFor(() => ask(port), { what: "the pool" });
      const askAll = () => askAsClients(port, (number) => ({ localAddress: `127.${number}.0.1` }));
      const before = await askAll();
      expect(before).toContain("b1");
      bench.setMember(await startWeb("b2"));
      bench.setMember({ ...members[1]!, status: "left" });
      await expect.poll(askAll, { timeout: 20_000 }).toEqual(before.map((name) => name.replace("b1", "b2")));
    },
  );

  test("with trusted_proxies, balance=source chooses by the client, whatever X-Real-IP it sends", async () => {
    const port = await sandbox.port();
    const options = { program, balance: "source", bind: [`127.0.0.1:${port}`], trusted_proxies: ["127.0.0.1"] };
    await startBench(haproxy, options, await Promise.all([..."abc"].map(startWeb)));
    const askAll = (more = {}) =>
      askAsClients(port, (number) => ({ headers: { "X-Forwarded-For": `198.51.100.${number}`, ...more } }));
    const chosen = await askAll();
    expect([new Set(chosen).size, await askAll({ "X-Real-IP": "192.0.2.1" })]).toEqual([3, chosen]);
  });

  test("a deleted file is the haproxy plugin's problem", () => expectLostFile(haproxy, program));

  test("a server that the haproxy plugin adds by socket has a dynamic cookie", async () => {
    const [port, path] = [await sandbox.port(), join(await sandbox.folder(), "base.cfg")];
    await writeFile(path, "defaults\nmode http\ncookie S insert dynamic\ndynamic-cookie-key k\n");
    const bench = await startBench(haproxy, { program, base_config: [path], bind: [`127.0.0.1:${port}`] });
    bench.setMember(await startWeb("web1"));
    await waitFor(() => ask(port), { what: "the server" });
    expect((await fetch(`http://127.0.0.1:${port}`)).headers.get("set-cookie")).toMatch(/^S=\w{16};/);
  });

  test("a server with quoted settings returns if its member is back before the file has changed", async () => {
    const [port, member] = [await sandbox.port(), await startWeb("web1")];
    const options = { program, bind: [`127.0.0.1:${port}`], server_options: 'rise "1"', quiet: "1s" };
    const bench = await startBench(haproxy, options, [member]);
    bench.setMember({ ...member, status: "leaving" });
    await waitFor(() => expect(ask(port)).rejects.toThrow("503"), { what: "the drain" });
    bench.setMember({ ...member, status: "alive" });
    expect(await waitFor(() => ask(port), { what: "the server", deadlineMs: 15_000 })).toBe("web1");
  });

  test("an edited template that opens an address twice is refused, and the pool follows the members", async () => {
    const [port, folder] = [await sandbox.port(), await sandbox.folder()];
    const [path, config, bind] = [join(folder, "own.hbs"), join(folder, "own.cfg"), `127.0.0.1:${port}`];
    await writeFile(path, defaultTemplate);
    const bench = await startBench(haproxy, { program, config, template: path, bind: [bind] });
    await writeFile(path, `${defaultTemplate}frontend twin\n    bind ${bind}\n`);
    bench.setMember(await startWeb("web1"));
    await waitFor(() => expect(bench.problem).toContain("two frontends open"), { what: "the problem" });
    expect(await readFile(config, "utf8")).not.toContain("twin");
    expect(await ask(port)).toBe("web1");
  });

  test.each(["pid_file", "master_socket"])(
    "the haproxy plugin reports a failed reload, and keeps the working file (%s)",
    async (how) => {
      const folder = await sandbox.folder();
      const [config, socket, master, pid] = ["pools.cfg", "admin.sock", "master.sock", "pid"].map((name) =>
        join(folder, name),
      );
      const before = "# as it was\n";
      await writeFile(config!, before);
      const baseConfig = await base(folder, `stats socket ${socket} level admin`);
      run(program, "-W", "-S", master!, "-p", pid!, "-f", baseConfig, "-f", config!);
      await waitFor(async () => (await askSocket(socket!, "show info").catch(() => "")) !== "", { what: "HAProxy" });
      const taken = await listen();
      const service = {
        run: "service",
        config,
        socket,
        base_config: [baseConfig],
        [how]: how === "pid_file" ? pid : master,
      };
      const bench = await startBench(haproxy, { program, bind: [`127.0.0.1:${taken.port}`], ...service });
      expect(bench.problem).toMatch(/HAProxy .*goes on with its old configuration/);
      expect(await readFile(config!, "utf8")).toBe(before);
    },
  );

  test("the haproxy plugin closes the connections of a member that has left only when its agent is gone", async () => {
    const [web, port] = [await WebServer.start("web1"), await sandbox.port()];
    cleanups.push(() => web.close());
    const member = { name: "web1", address: "127.0.0.1", tags: { role: "web", port: `${web.port}` } };
    let answer: "accepted" | "refused" = "accepted";
    const options = { program, bind: [`127.0.0.1:${port}`], drain: "100ms" };
    const bench = await startBench(haproxy, options, [member], () => answer);
    const slow = askHeld(port).catch(String);
    await waitFor(() => web.heldCount === 1, { what: "the request" });
    bench.setMember({ ...member, status: "left" });
    expect(await Promise.race([slow, sleep(1_500).then(() => "open")])).toBe("open");
    answer = "refused";
    expect(await slow).toMatch(/status 50\d|hang up/);
  });

  test("the haproxy plugin follows the tags of its pool, and any tag with an operator's template", async () => {
    const own = join(await sandbox.folder(), "own.hbs");
    await writeFile(own, `${defaultTemplate}\n# {{#each members}}{{default tags.build ""}}{{/each}}\n`);
    for (const [template, tags, text] of [
      ["", { port: "8123" }, ":8123"],
      [own, { build: "b77" }, "# b77"],
    ] as const) {
      const config = join(await sandbox.folder(), "haproxy.cfg");
      const options = { program, config, template, check: false, bind: [`127.0.0.1:${await sandbox.port()}`] };
      const bench = await startBench(haproxy, options, [{ name: "a", address: "127.0.0.1", tags: { role: "web" } }]);
      bench.setMember({ name: "a", tags: { role: "web", ...tags } });
      await waitFor(async () => (await readFile(config, "utf8")).includes(text), { what: text });
    }
  });

  test("the haproxy plugin repeats a refused reload only when the port is free", async () => {
    const folder = await sandbox.folder();
    const [config, master] = [join(folder, "pools.cfg"), join(folder, "master.sock")];
    await writeFile(config, "");
    const baseConfig = await base(folder, `stats socket ${folder}/admin.sock level admin`);
    run(program, "-W", "-S", master, "-f", baseConfig, "-f", config);
    const reloads = async () => readProcesses(await askSocket(master, "show proc"))!.reloads;
    await waitFor(reloads, { what: "HAProxy" });
    const taken = createServer().listen(0, "127.0.0.1");
    onTestFinished(() => void taken.close());
    await once(taken, "listening");
    const bind = [`127.0.0.1:${(taken.address() as AddressInfo).port}`];
    const service = { run: "service", config, base_config: [baseConfig], master_socket: master };
    const bench = await startBench(haproxy, { program, bind, ...service });
    // A retry would be due in this time.
    await sleep(4_000);
    expect([await waitFor(reloads, { what: "the master" }), bench.problem]).toEqual([
      1,
      expect.stringContaining("old conf"),
    ]);
    taken.close();
    await waitFor(() => !bench.problem, { what: "the next reload" });
  });
});

describeBalancer("nginx", ({ version, program }) => {
  /** A program that runs nginx by this line of a shell. */
  const wrap = async (line: string): Promise<string> => {
    const path = join(await sandbox.folder(), "nginx");
    await writeFile(path, `#!/bin/sh\n${line}\n`);
    await chmod(path, 0o755);
    return path;
  };

  test("nginx reads every string quoted by quoteForNginx back unchanged", async () => {
    const folder = await sandbox.folder();
    // Few long ones, because each takes a run of nginx.
    const texts = drawTexts(60).flatMap((_, index, all) =>
      index % 6 === 0 ? [all.slice(index, index + 6).join("")] : [],
    );
    // nginx quotes an invalid value in its error message.
    const config = join(folder, "nginx.conf");
    const shown: string[] = [];
    for (const text of texts) {
      await writeFile(config, `daemon ${quoteForNginx(text)};\nevents {}\n`);
      const child = spawn(program, ["-t", "-p", folder, "-c", config], { stdio: ["ignore", "ignore", "pipe"] });
      let said = "";
      child.stderr.on("data", (data) => (said += data));
      await once(child, "close");
      shown.push(/invalid value "(.*)" in "daemon"/.exec(said)?.[1] ?? said);
    }
    expect(shown).toEqual(texts);
  });

  test("a deleted file is the nginx plugin's problem", () => expectLostFile(nginx, program));

  test("nginx accepts the documented example value of server_options", async () => {
    const [, example] = /"(.*)"/.exec(nginx.options?.serverOptions.doc ?? "") ?? [];
    const port = await sandbox.port();
    await startBench(nginx, { program, bind: [`127.0.0.1:${port}`], server_options: example }, [
      await startWeb("web1"),
    ]);
    expect(await ask(port)).toBe("web1");
  });

  test("the nginx plugin works without the -e option, which nginx before 1.19.5 lacks", async () => {
    const old = await wrap(
      `case " $* " in *" -h "*) exec ${program} -h 2>&1 | grep -v -e '-e '; exit ;; *" -e "*) echo 'invalid option: "e"'; exit 1 ;; esac\nexec ${program} "$@"`,
    );
    const port = await sandbox.port();
    await startBench(nginx, { program: old, bind: [`127.0.0.1:${port}`] }, [await startWeb("web1")]);
    expect(await ask(port)).toBe("web1");
  });

  test("the nginx plugin validates a service's file without permission to bind its privileged port", async () => {
    const folder = await sandbox.folder();
    const config = join(folder, "serf.conf");
    const withoutRight = process.getuid?.() === 0 ? "setpriv --bounding-set -net_bind_service" : "";
    const options = { program: await wrap(`exec ${withoutRight} ${program} "$@"`), config };
    // The plugin may take the nginx of another test for its own. That one does not reload, so the file is then undone.
    const reload = `cat ${config} >>${folder}/loaded`;
    await startBench(nginx, { ...options, run: "service", reload, bind: ["127.0.0.1:99"] });
    expect(await readFile(`${folder}/loaded`, "utf8")).toContain("listen 127.0.0.1:99;");
    const wrong = { ...options, run: "service", reload: "true", bind: ["127.0.0.1:99 fast"] };
    await expect(startBench(nginx, wrong)).rejects.toThrow('invalid parameter "fast"');
  });

  test.skipIf(version === "newest")("the nginx plugin takes a refused port after another site has got it", async () => {
    const [folder, port] = [await sandbox.folder(), await sandbox.port()];
    const [main, config, other] = [`${folder}/nginx.conf`, `${folder}/serf.conf`, `${folder}/other.conf`];
    for (const path of [config, other]) await writeFile(path, "");
    const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
    const http = `access_log off; ${paths.join(" ")} include ${config}; include ${other};`;
    await writeFile(main, `daemon off; pid pid; error_log error.log; events {} http { ${http} }\n`);
    const service = run(program, "-p", folder, "-c", main);
    await waitFor(async () => (await readFile(`${folder}/pid`, "utf8")) !== "", { what: "nginx" });
    const taken = await WebServer.start("taken", port);
    const { start } = nginx;
    const plugin = {
      ...nginx,
      start: (context) => start({ ...context, dataDirectory: async () => folder }),
    } as typeof nginx;
    const options = {
      program,
      bind: [`127.0.0.1:${port}`],
      run: "service",
      config,
      reload: `kill -HUP ${service.pid}`,
    };
    const first = await startBench(plugin, options);
    expect(first.problem).toContain("goes on with its old configuration");
    await first.stop();
    await taken.close();
    await writeFile(other, `server { listen 127.0.0.1:${port}; server_name other; return 200 other; }`);
    service.kill("SIGHUP");
    await waitFor(async () => (await ask(port)) === "other", { what: "the other site" });
    expect((await startBench(plugin, options)).problem).toBeUndefined();
  });

  // The newest is run by a loader of its own, and then cannot name its processes, by which the plugin finds a service.
  test.skipIf(version === "newest")(
    "the nginx plugin reports a failed reload, and keeps the working file",
    async () => {
      const folder = await sandbox.folder();
      await mkdir(join(folder, "conf.d"));
      const [main, config] = [join(folder, "nginx.conf"), join(folder, "conf.d", "serf.conf")];
      const before = "# as it was\n";
      await writeFile(config, before);
      const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
      const http = ["access_log off;", ...paths, "include conf.d/*.conf;"].join(" ");
      await writeFile(main, `daemon off; pid pid; error_log error.log; events {} http { ${http} }\n`);
      run(program, "-p", folder, "-c", main);
      await waitFor(async () => (await readFile(join(folder, "pid"), "utf8").catch(() => "")) !== "", {
        what: "nginx",
      });
      const taken = await listen();
      const service = { run: "service", config, reload: `${program} -p ${folder} -c ${main} -s reload` };
      const bench = await startBench(nginx, { program, bind: [`127.0.0.1:${taken.port}`], ...service });
      expect(bench.problem).toMatch(/goes on with its old configuration: bind\(\) to .* failed/);
      expect(await readFile(config, "utf8")).toBe(before);
    },
  );
});
