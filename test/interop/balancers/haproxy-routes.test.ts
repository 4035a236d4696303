/** The plugin haproxy with a real HAProxy: where requests go while a server leaves, and what `routes` says about it. */

import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, connect, createServer, type Server } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { plugin as haproxy } from "../../../src/plugins/built-in/haproxy/index.ts";
import { askSocket, readProcesses, readServersState } from "../../../src/plugins/built-in/haproxy/runtime-socket.ts";
import { plugin as template } from "../../../src/plugins/built-in/template/index.ts";
import { createPluginBench } from "../../../src/plugins/index.ts";
import { viewPools } from "../../../src/services/consumers/pool-view.ts";
import type { Consumer } from "../../../src/services/consumers/routes.ts";
import { ask, askHeld, WebServer } from "../../support/network/web.ts";
import { describeBalancer } from "../../support/peers/newest-balancers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();
const cookies = "cookie SERVER insert indirect nocache dynamic\ndynamic-cookie-key example";

interface SetUp {
  readonly sockets?: "child" | "both" | "socket" | "master_socket" | "none";
  /** Further lines at the end of the section `defaults`. */
  readonly defaults?: string;
  readonly options?: object;
  /** What the plugin's own connections find. */
  readonly probe?: "accepted" | "refused";
}

/** Starts a pool with the server "blue". The server "green" is ready to join it. */
async function startPool(
  program: string,
  { sockets = "both", defaults = "", options = {}, probe = "accepted" }: SetUp,
) {
  const [folder, port] = [await sandbox.folder(), await sandbox.port()];
  const [config, base, socket, master] = [`${folder}/p.cfg`, `${folder}/b.cfg`, `${folder}/a`, `${folder}/m`];
  const [blue, green] = [await WebServer.start("blue"), await WebServer.start("green")];
  const times = "timeout connect 5s\ntimeout client 30s\ntimeout server 30s";
  const baseText = `global\nstats socket ${socket} level admin\ndefaults\nmode http\n${times}\n${defaults}\n`;
  writeFileSync(base, baseText.replaceAll("BLUE", `127.0.0.1:${blue.port}`));
  writeFileSync(config, "");
  const args = ["-W", "-S", master, "-p", `${folder}/pid`, "-f", base, "-f", config];
  const service = sockets === "child" ? undefined : new RunningProcess(program, args, { title: "HAProxy" });
  const stopService = async () => {
    service?.signal("SIGTERM");
    await service?.exited;
  };
  onTestFinished(stopService);
  const processes = () =>
    waitFor(async () => readProcesses(await askSocket(master, "show proc")) ?? false, { what: "the master" });
  if (service) await waitFor(() => askSocket(socket, "show info"), { what: "HAProxy", witnesses: [service] });
  const own = {
    ...(service && { run: "service", config, base_config: [base] }),
    ...(["both", "socket"].includes(sockets) && { socket }),
    ...(["both", "master_socket"].includes(sockets) && { master_socket: master }),
    ...(["socket", "none"].includes(sockets) && { pid_file: `${folder}/pid` }),
  };
  const memberOf = ({ name, port }: WebServer, tags = {}) => ({
    name,
    address: "127.0.0.1",
    tags: { role: "web", port: `${port}`, ...tags },
  });
  const templates = await createPluginBench(template).start();
  const createBench = () =>
    createPluginBench(haproxy, {
      fileOptions: { program, bind: [`127.0.0.1:${port}`], tag: "role=web", quiet: "20ms", ...own, ...options },
      instance: "web",
      time: "real",
      members: [memberOf(blue)],
      connect: (address) => (address === "127.0.0.1" ? probe : "silent"),
      uses: { template: { render: (given: unknown) => templates.call("render", given) } },
    });
  const bench = createBench();
  onTestFinished(async () => {
    await Promise.all([blue.close(), green.close()]);
    await Promise.all([bench.stop(), templates.stop()]);
  });
  await bench.start();
  await waitFor(() => ask(port), { what: "the pool" });
  /** Returns "STATE REQUESTS" of blue, or else the state and problem of the plugin. */
  const routes = async () => {
    const { json } = (await bench.action("routes", `127.0.0.1:${blue.port}`)) as { json: Consumer };
    const rows = json.routes.map(({ state, requests }) => `${state} ${requests}`);
    if (rows.length === 0) return `${json.state} ${json.problem}`.trim();
    return json.state === "known" ? rows.join() : `${json.state} ${rows.join()}`;
  };
  const states = async () => readServersState(await askSocket(socket, "show servers state"));
  return {
    ...{ bench, createBench, blue, green, port, socket, master, processes, stopService, routes },
    /** Returns what a deploy makes of blue. */
    async use() {
      const { json } = (await bench.action("reach", `127.0.0.1:${blue.port}`)) as { json: Consumer };
      return viewPools([{ member: "lb", isBehind: false, readers: [json] }], []).pools[0]!.servers[0]!.use;
    },
    set: (web: WebServer, tags = {}) => bench.setMember(memberOf(web, tags)),
    takeOut: (web: WebServer) => bench.setMember(memberOf(web, { role: "none" })),
    until: (text: string) =>
      waitFor(async () => expect(await routes()).toMatch(new RegExp(`^${text}$`)), { what: text, intervalMs: 20 }),
    untilAnswer: (name: string, headers = {}) =>
      waitFor(async () => (await (await get(port, headers)).text()) === name, { what: `an answer of ${name}` }),
    stateOfBlue: async () => (await states()).find(({ name }) => name === "blue")?.admin,
    statusOfBlue: async () => /^web,blue,(?:[^,]*,){15}([^,]*)/m.exec(await askSocket(socket, "show stat"))?.[1],
    /** Starts a request that blue answers after `release`. */
    async hold() {
      const answer = askHeld(port).catch(String);
      await waitFor(() => blue.heldCount > 0, { what: "the slow request" });
      return { answer };
    },
    async reload() {
      const [before] = (await processes()).workers;
      service!.signal("SIGUSR2");
      const hasEnded = async () => /^Stopping: 1/m.test(await askSocket(master, `@!${before} show info`, 250));
      await waitFor(hasEnded, { what: "an old worker" });
    },
  };
}

function get(port: number, headers = {}): Promise<Response> {
  return fetch(`http://127.0.0.1:${port}/`, { headers: { connection: "close", ...headers } });
}

async function cookieOf(port: number) {
  return { cookie: (await get(port)).headers.get("set-cookie")!.split(";")[0]! };
}

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** Starts a pool whose health check and agent check get the answers that the test sets. */
async function startCheckedPool(program: string, setUp: SetUp = {}) {
  const answers = { status: 200, agent: "up ready 100%", asked: 0 };
  const health = createHttpServer((_, response) => response.writeHead(answers.status).end());
  const agent = createServer((socket) => {
    answers.asked += 1;
    socket.on("error", () => undefined).end(`${answers.agent}\n`);
  });
  const server_options = `port ${await listen(health)} agent-check agent-port ${await listen(agent)} agent-inter 50ms`;
  const defaults = `option httpchk\nhttp-check disable-on-404\n${setUp.defaults ?? ""}`;
  const pool = await startPool(program, { ...setUp, defaults, options: { check_interval: "100ms", server_options } });
  return { ...pool, answers };
}

describeBalancer("haproxy", ({ program }) => {
  test.each([
    [{ status: 503 }, /^DOWN/, "unreachable"],
    [{ status: 404 }, /^NOLB/, "unreachable"],
    [{ agent: "down" }, /^DOWN \(agent\)/, "unreachable"],
    [{ agent: "0%" }, /^(UP|DRAIN)/, "unreachable"],
    [{ agent: "drain" }, /^DRAIN \(agent\)/, "missing"],
    [{ agent: "maint" }, /^MAINT/, "missing"],
  ])("a server whose checks answer %j gets no requests, and does not count as working", async (given, status, use) => {
    const pool = await startCheckedPool(program);
    await expect.poll(pool.use).toBe("takes");
    Object.assign(pool.answers, given);
    await expect.poll(async () => (await get(pool.port)).status).toBe(503);
    expect([await pool.statusOfBlue(), await pool.use()]).toEqual([expect.stringMatching(status), use]);
  });

  test("a server that its agent check drains does not count as working, although sticky clients reach it", async () => {
    const pool = await startCheckedPool(program, { defaults: cookies });
    pool.answers.agent = "drain";
    await expect.poll(async () => (await get(pool.port)).status).toBe(503);
    expect(await pool.use()).toBe("unreachable");
  });

  test.each(["health down", "state drain", "state maint"])(
    "a server does not count as working if the one that it tracks has the %s",
    async (state) => {
      const defaults = "backend other\nserver first BLUE check inter 1h";
      const pool = await startPool(program, {
        defaults,
        options: { check: false, server_options: "track other/first" },
      });
      expect(await pool.use()).toBe("takes");
      await askSocket(pool.socket, `set server other/first ${state}`);
      expect([(await get(pool.port)).status, await pool.use()]).toEqual([503, "unreachable"]);
    },
  );

  test.each([
    ["", "weight 0", "takes"],
    ["", "state drain", "missing"],
    ["", "state maint", "missing"],
    ["backup", "state ready", "takes"],
    ["slowstart 1h", "state ready", "takes"],
  ])("a server with the settings %j whose operator sets the %s counts as: %s", async (server_options, state, use) => {
    const pool = await startPool(program, { options: { server_options } });
    await askSocket(pool.socket, `set server web/blue ${state}`);
    expect(await pool.use()).toBe(use);
  });

  test.each<[string, object, string]>([
    ["has passed", { check_interval: "200ms" }, "takes"],
    ["has passed from another source", { check_interval: "200ms", server_options: "source 127.0.0.2" }, "takes"],
    ["has passed at another address", { check_interval: "200ms", server_options: "addr 127.0.0.1" }, "unreachable"],
    ["is off", { check: false }, "unreachable"],
  ])("if the plugin cannot connect, and HAProxy's check %s, its options %j give: %s", async (_, options, use) => {
    const pool = await startPool(program, { options, probe: "refused" });
    if ("check_interval" in options) await expect.poll(() => askSocket(pool.socket, "show stat")).toContain(",L4OK,");
    await expect.poll(pool.use).toBe(use);
  });

  test("an agent check does not undo a drain, and runs again when the server returns", async () => {
    const pool = await startCheckedPool(program);
    await pool.hold();
    pool.set(pool.green);
    await pool.untilAnswer("green");
    pool.takeOut(pool.blue);
    await pool.until("out 1");
    const names = new Set<string>();
    for (const end = pool.answers.asked + 20; pool.answers.asked < end;) names.add(await ask(pool.port));
    expect([...names]).toEqual(["green"]);
    pool.set(pool.blue);
    await pool.untilAnswer("blue");
    pool.answers.agent = "down";
    await expect.poll(pool.statusOfBlue).toBe("DOWN (agent)");
  });

  test.each<[string, SetUp]>([
    ["a child", { sockets: "child" }],
    ["only socket", { sockets: "socket" }],
    ["only master_socket", { sockets: "master_socket" }],
    ["mode tcp", { options: { mode: "tcp" } }],
    ["http-reuse never", { defaults: "http-reuse never" }],
    ["the same server in another file", { defaults: "backend other\nserver blue BLUE" }],
  ])("with %s, routes follows a server until its last request has ended", async (_, setUp) => {
    const pool = await startPool(program, setUp);
    await pool.until("routed 0");
    const { answer } = await pool.hold();
    expect(await pool.routes()).toBe("routed 1");
    pool.takeOut(pool.blue);
    await pool.until("out 1");
    pool.blue.release();
    expect(await answer).toBe("blue");
    await pool.until("known");
  });

  test.each([
    ["is still unreachable", "DOWN"],
    ["accepts connections again", "UP"],
  ])("a server that was down when it left, and %s, returns as %s", async (_, status) => {
    // HAProxy's own check needs too long to bring the server up, and passes at any address.
    const pool = await startPool(program, { options: { server_options: "rise 1000 addr 127.0.0.1" } });
    await askSocket(pool.socket, "set server web/blue health down");
    pool.takeOut(pool.blue);
    await pool.until("known");
    const address = status === "UP" ? "127.0.0.1" : "127.0.0.2";
    pool.bench.setMember({ name: "blue", address, tags: { role: "web", port: `${pool.blue.port}` } });
    await waitFor(async () => (await pool.stateOfBlue()) === "ready", { what: "the return" });
    expect(await pool.statusOfBlue()).toMatch(status);
  });

  test("routes counts a request in the queue of a server, and no idle connection", async () => {
    const pool = await startPool(program, { defaults: cookies, options: { maxconn: 1 } });
    const { cookie } = await cookieOf(pool.port);
    const client = connect(pool.port, "127.0.0.1");
    onTestFinished(() => void client.destroy());
    const send = () => client.write(`GET / HTTP/1.1\r\nHost: a\r\nCookie: ${cookie}\r\n\r\n`);
    send();
    await once(client, "data");
    await pool.until("routed 0");
    await pool.hold();
    send();
    await pool.until("routed 2");
  });

  test.each([true, false])(
    "sticky clients reach a server with weight 0, and none that is out (check: %s)",
    async (check) => {
      const pool = await startPool(program, { defaults: cookies, options: { check } });
      const cookie = await cookieOf(pool.port);
      const { answer } = await pool.hold();
      pool.set(pool.green);
      pool.set(pool.blue, { weight: "0" });
      await pool.untilAnswer("green");
      expect(await (await get(pool.port, cookie)).text()).toBe("blue");
      pool.takeOut(pool.blue);
      await pool.until("out 1");
      expect(await (await get(pool.port, cookie)).text()).toBe("green");
      pool.set(pool.blue);
      await pool.untilAnswer("blue", cookie);
      expect(await pool.statusOfBlue()).toMatch(check ? /^UP/ : "no check");
      pool.blue.release();
      expect(await answer).toBe("blue");
    },
  );

  test.each<[string, SetUp, string]>([
    ["on-marked-down", { defaults: cookies, options: { server_options: "on-marked-down shutdown-sessions" } }, "DRAIN"],
    ["option persist", { defaults: `${cookies}\noption persist` }, "DOWN"],
  ])("with cookies and %s, a leaving server is routed until its last request has ended", async (_, setUp, status) => {
    const pool = await startPool(program, setUp);
    const cookie = await cookieOf(pool.port);
    const { answer } = await pool.hold();
    pool.takeOut(pool.blue);
    await waitFor(async () => (await pool.statusOfBlue())?.startsWith(status), { what: status });
    expect(await pool.routes()).toBe("routed 1");
    expect(await (await get(pool.port, cookie)).text()).toBe("blue");
    pool.blue.release();
    expect(await answer).toBe("blue");
    await pool.until("known");
  });

  test.each(["both", "master_socket"] as const)(
    "a dead server is deleted only after its request has moved to another one (sockets: %s)",
    async (sockets) => {
      const options = { check: false };
      const pool = await startPool(program, { sockets, defaults: "retries 30\nhttp-reuse never", options });
      await pool.blue.close();
      const answer = ask(pool.port).catch(String);
      // With only one server, HAProxy waits a second before each retry.
      await waitFor(async () => (await askSocket(pool.socket, "show sess")).includes("srv=blue"), { what: "a retry" });
      pool.set(pool.green);
      pool.bench.setMember({ name: "blue", address: "127.0.0.1", tags: {} });
      const stats = await waitFor(
        async () => {
          const text = await askSocket(pool.socket, "show stat");
          return !text.includes("web,blue,") && text;
        },
        { what: "the deletion of blue", intervalMs: 20 },
      );
      const requestsOfGreen = /^web,green,(?:\d*,){5}(\d+)/m.exec(stats)?.[1];
      expect(requestsOfGreen).toBe("1");
      expect(await answer).toBe("green");
    },
  );

  test("a leaving server of a sticky backend stays out after its return if an operator has set maint", async () => {
    const pool = await startPool(program, { defaults: cookies });
    await pool.hold();
    pool.takeOut(pool.blue);
    await pool.until("out 1");
    await askSocket(pool.socket, "set server web/blue state maint");
    pool.set(pool.blue);
    pool.set(pool.green);
    await pool.untilAnswer("green");
    // The action waits for the update under way.
    expect(await pool.routes()).toBe("missing 1");
    expect(await pool.stateOfBlue()).toBe("maint");
    await askSocket(pool.socket, "set server web/blue state ready");
    expect(await pool.statusOfBlue()).toMatch(/^UP/);
    await pool.untilAnswer("blue");
  });

  test("a sticky server that was leaving when the plugin stopped returns after the next start", async () => {
    const pool = await startPool(program, { defaults: cookies });
    await pool.hold();
    pool.takeOut(pool.blue);
    await pool.until("out 1");
    await pool.bench.stop();
    expect(await pool.stateOfBlue()).toBe("drain");
    const next = await pool.createBench().start();
    onTestFinished(() => next.stop());
    await pool.untilAnswer("blue");
    expect([await pool.stateOfBlue(), await pool.statusOfBlue()]).toEqual(["ready", expect.stringMatching(/^UP/)]);
  });

  test.each([
    ["both", "routed 1", "doubtful 1"],
    ["socket", "partial routed 0", "partial old workers .* master_socket.*"],
  ] as const)("with the sockets %j, an old worker keeps routes from confirming", async (sockets, before, after) => {
    const pool = await startPool(program, { sockets });
    await pool.until("routed 0");
    await pool.hold();
    await pool.reload();
    await pool.until(before);
    pool.takeOut(pool.blue);
    await pool.until(after);
    pool.blue.release();
    await pool.until("known");
  });

  test("with only master_socket, an open connection gets the server that has replaced another", async () => {
    const pool = await startPool(program, { sockets: "master_socket" });
    const client = connect(pool.port, "127.0.0.1");
    onTestFinished(() => void client.destroy());
    const closed = once(client, "close").catch(String);
    const askAgain = async () => {
      client.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n");
      return String(await Promise.race([once(client, "data"), closed]));
    };
    expect(await askAgain()).toMatch(/blue$/);
    pool.set(pool.green);
    pool.takeOut(pool.blue);
    await pool.untilAnswer("green");
    expect(await askAgain()).toMatch(/green$/);
  });

  test("routes is blind without sockets or with missing ones, and knows a stopped HAProxy", async () => {
    expect(await (await startPool(program, { sockets: "none" })).routes()).toMatch(/^blind .* master_socket/);
    const pool = await startPool(program, {});
    for (const path of [pool.socket, pool.master]) rmSync(path);
    expect(await pool.routes()).toMatch(/^blind the plugin cannot use/);
    await pool.stopService();
    await pool.until("known HAProxy does not run");
  });
});

describeBalancer("haproxy", ({ program, version }) => {
  // HAProxy 3.3 refuses a frontend with the name of a backend.
  const names = version === "installed" ? ["web", "3", "4"] : ["3", "4"];
  test.each(names)("routes counts the requests of a backend beside a frontend named %s", async (name) => {
    const pool = await startPool(program, { defaults: `frontend ${name}\nbind 127.0.0.1:${await sandbox.port()}` });
    await pool.hold();
    pool.takeOut(pool.blue);
    await pool.until("out 1");
  });

  test.runIf(version === "installed")("routes fails if the worker hangs", async () => {
    const pool = await startPool(program, {});
    const worker = (await pool.processes()).workers[0]!;
    process.kill(worker, "SIGSTOP");
    await expect(pool.routes().finally(() => process.kill(worker, "SIGCONT"))).rejects.toThrow("does not answer");
  });
});
