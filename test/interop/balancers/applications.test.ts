/** One table of what real applications need, against HAProxy and nginx, as a child and as a service. */

import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type RequestOptions, request, type ServerResponse } from "node:http";
import { type AddressInfo, connect, createServer as createTcpServer, type Server } from "node:net";
import { text } from "node:stream/consumers";
import { beforeAll, describe, expect, test } from "vitest";
import { describeBalancer } from "../../support/peers/newest-balancers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { sleep } from "../../support/wait-for.ts";
import { startMachine } from "./balancer-machine.ts";

type Plugin = "haproxy" | "nginx";

const maxHeaderSize = 65_536;
const cookies = ["a", "b", "c", "d"].map((name) => `${name}=${"x".repeat(4_096)}`);

/** Notes each request in `seen`. "/events" sends one event, and ends when the client goes. */
function application(seen: string[]) {
  const handle = async (incoming: IncomingMessage, response: ServerResponse) => {
    const { headers, method, url } = incoming;
    seen.push(`${method} ${url}`);
    let bytes = 0;
    for await (const chunk of incoming) bytes += chunk.length;
    if (url === "/broken") return void incoming.socket.destroy();
    if (url === "/events")
      return void response.writeHead(200, { "Content-Type": "text/event-stream" }).write("data: 1\n\n");
    if (url === "/login") response.setHeader("Set-Cookie", cookies);
    if (url === "/slow") await sleep(3_000);
    if (url !== "/hangs") response.end(JSON.stringify({ bytes, headers, url }));
  };
  const accept = "Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=";
  const switched = `HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: upgrade\r\n${accept}\r\n\r\n`;
  const server = createServer({ maxHeaderSize }, (...both) => void handle(...both).catch(() => undefined));
  return server.on("upgrade", (_, socket) => socket.on("error", () => undefined).end(switched));
}

async function open(port: number, path: string, options: RequestOptions = {}, body?: string | Buffer) {
  const sent = request({ host: "127.0.0.1", port, path, agent: false, maxHeaderSize, ...options });
  return (await once(sent.on("error", () => undefined).end(body), "response"))[0] as IncomingMessage;
}

async function visit(...given: Parameters<typeof open>) {
  const response = await open(...given);
  const body = await text(response);
  return {
    status: response.statusCode,
    sets: response.headers["set-cookie"],
    ...(body[0] === "{" && JSON.parse(body)),
  };
}

function describeContract(plugin: Plugin, program: string, run: "child" | "service") {
  const sandbox = useSandbox();
  const seen: string[] = [];
  const ports = { plain: 0, site: 0, proxied: 0, limited: 0, half: 0, most: 0, tcp: 0 };
  let machine: Awaited<ReturnType<typeof startMachine>>;
  let quiet: { socket: ReturnType<typeof connect>; sinceMs: number };
  const live = application(seen);
  let pools: object[];
  const isNginx = plugin === "nginx";

  beforeAll(async () => {
    machine = await startMachine(sandbox, plugin, program, run);
    const register = async (service: string, id: string, server?: Server) => {
      if (server) await once(server.listen(0, "127.0.0.1"), "listening");
      sandbox.onClose(async () => server?.close());
      const port = (server?.address() as AddressInfo | undefined)?.port ?? (await sandbox.port());
      expect(await machine.command("register", `-id=${id}`, `${service}:${port}`)).toMatch(/^0/);
    };
    for (const id of ["a", "b"]) await register("app", id, application(seen));
    await register("one", "a", application(seen));
    for (const id of ["dead1", "dead2"]) await register("half", id);
    await register("half", "live", live);
    await register("most", "dead");
    for (const id of ["a", "b", "c"]) await register("most", id, application(seen));
    await register(
      "db",
      "a",
      createTcpServer((socket) => socket.on("error", () => undefined).pipe(socket)),
    );
    for (const name of Object.keys(ports) as (keyof typeof ports)[]) ports[name] = await sandbox.port();
    const uploads = isNginx ? { directives: "client_max_body_size 100m;" } : { check: false };
    const pool = (name: keyof typeof ports, service: string, more = {}) => ({
      name,
      service,
      bind: `127.0.0.1:${ports[name]}`,
      ...uploads,
      ...more,
    });
    pools = [
      pool("plain", "app"),
      pool("site", "app", { forwarded: true }),
      pool("proxied", "app", { trusted_proxies: ["127.0.0.2", "10.1.0.0/16", "fd00::/8"] }),
      pool("limited", "one", { maxconn: 1 }),
      pool("half", "half"),
      pool("most", "most", isNginx ? { directives: "rewrite ^/app(/.*)$ $1 break;" } : {}),
      ...(isNginx ? [] : [pool("tcp", "db", { mode: "tcp" })]),
    ];
    const limit = isNginx ? ["timeout_server=4s"] : [];
    expect(await machine.install(`pools=\ufeff${JSON.stringify(pools)}`, ...limit)).toMatch(/^0 .* is running/);
    await machine.until("the pools", async () => (await visit(ports.plain, "/")).status === 200);
    if (!isNginx) quiet = { socket: connect(ports.tcp, "127.0.0.1"), sinceMs: performance.now() };
    sandbox.onClose(async () => quiet?.socket.destroy());
  });

  const countOf = (line: string) => seen.splice(0).filter((one) => one === line).length;

  describe.each(["plain", "site"] as const)("in a %s pool", (kind) => {
    test.each(["GET", "PUT", "POST", "DELETE"])(
      "a %s of a page that fails runs once, and fails alone",
      async (method) => {
        seen.length = 0;
        const body = method.startsWith("P") ? "x" : undefined;
        expect((await visit(ports[kind], "/broken", { method }, body)).status).toBe(502);
        expect(countOf(`${method} /broken`)).toBe(1);
        for (let count = 0; count < 4; count++) expect((await visit(ports[kind], "/")).status).toBe(200);
      },
    );

    test("16 kB of cookies pass in either direction", async () => {
      const cookie = cookies.join("; ");
      expect(await visit(ports[kind], "/", { headers: { cookie } })).toMatchObject({
        status: 200,
        headers: { cookie },
      });
      expect(await visit(ports[kind], "/login")).toMatchObject({ status: 200, sets: cookies });
    });

    test("an event arrives when it is sent", async () => {
      const response = await open(ports[kind], "/events");
      expect(String(await once(response, "data"))).toBe("data: 1\n\n");
      response.destroy();
    });

    test("a WebSocket opens", async () => {
      const headers = { connection: "upgrade", upgrade: "websocket", "sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ==" };
      const sent = request({ host: "127.0.0.1", port: ports[kind], agent: false, headers }).end();
      const [response, socket] = await Promise.race([once(sent, "upgrade"), once(sent, "response")]);
      socket?.destroy();
      expect(response.statusCode).toBe(101);
    });

    test("an upload of 50 MB passes", async () => {
      const bytes = 50_000_000;
      expect(await visit(ports[kind], "/", { method: "POST" }, Buffer.alloc(bytes))).toMatchObject({
        status: 200,
        bytes,
      });
    });
  });

  test("a page that outlasts its time limit runs once, and fails alone", async () => {
    expect((await visit(ports.plain, "/hangs")).status).toBe(504);
    expect([countOf("GET /hangs"), (await visit(ports.plain, "/")).status]).toEqual([1, 200]);
  }, 60_000);

  test("a page that fails also runs once if an instance has refused it before", async () => {
    seen.length = 0;
    for (let count = 0; count < 8; count++)
      expect((await visit(ports.most, "/broken", { method: "DELETE" })).status).toBe(502);
    expect(countOf("DELETE /broken")).toBe(8);
  });

  test.runIf(isNginx)("the operator's rewrite applies once, whichever attempt succeeds", async () => {
    for (const [method, body] of [["GET"], ["PUT", Buffer.alloc(20_000)]] as const)
      for (let count = 0; count < 8; count++)
        expect((await visit(ports.most, "/app/app/x", { method }, body)).url).toBe("/app/x");
  });

  test.each([0, 5, 7_999, 8_000, 500_000])(
    "a request with %i bytes passes two instances that refuse it",
    async (bytes) => {
      for (let count = 0; count < 3; count++) {
        const [method, body] = bytes === 0 ? ["GET"] : ["PUT", Buffer.alloc(bytes)];
        expect(await visit(ports.half, "/", { method }, body)).toMatchObject({ status: 200, bytes });
      }
    },
  );

  test.each([
    ["127.0.0.2", "192.0.2.66, 198.51.100.7", "https", "198.51.100.7 https"],
    ["127.0.0.2", "192.0.2.66, 2001:db8::7, fd00::3, 10.1.2.3", "HTTPS", "2001:db8::7 https"],
    ["127.0.0.2", "192.0.2.66, unknown", "https, http", "127.0.0.2 http"],
    ["127.0.0.2", undefined, "javascript", "127.0.0.2 http"],
    ["127.0.0.3", "198.51.100.7, 10.1.2.3", "https", "127.0.0.3 http"],
  ])("a proxy at %s that names %j and %j is believed as %j", async (localAddress, clients, scheme, told) => {
    const claims = {
      ...(clients && { "x-forwarded-for": clients }),
      "x-forwarded-proto": scheme,
      "x-real-ip": "192.0.2.1",
    };
    for (const [method, body] of [["GET"], ["POST", Buffer.alloc(20_000)]] as const) {
      const { headers } = await visit(ports.proxied, "/", { method, localAddress, headers: claims }, body);
      expect(`${headers["x-forwarded-for"]} ${headers["x-forwarded-proto"]}`).toBe(told);
      expect(headers["x-real-ip"]).toBe(headers["x-forwarded-for"]);
    }
  });

  test(`beyond maxconn, requests ${isNginx ? "are refused, and the log has warned" : "wait"}`, async () => {
    // Each worker of nginx has its own count.
    const count = isNginx ? 1 + readFileSync("/proc/cpuinfo", "utf8").match(/^processor/gm)!.length : 3;
    const answers = await Promise.all(Array.from({ length: count }, () => visit(ports.limited, "/slow")));
    expect([...new Set(answers.map(({ status }) => status))].sort()).toEqual(isNginx ? [200, 502] : [200]);
    if (isNginx) expect(await machine.command("plugin", "logs", "nginx")).toContain("beyond maxconn of limited");
  });

  test.skipIf(isNginx)(
    "a quiet connection in mode tcp outlives the limit of HTTP",
    async () => {
      await sleep(quiet.sinceMs + 32_000 - performance.now());
      expect(quiet.socket.readableEnded || quiet.socket.destroyed).toBe(false);
      quiet.socket.write("still here");
      expect(String(await once(quiet.socket, "data"))).toBe("still here");
    },
    60_000,
  );

  test("`serf services -detailed` shows which instances the balancer reaches, and their requests", async () => {
    const events = await open(ports.half, "/events");
    // The newest nginx keeps connections of earlier requests, and those count too.
    live.closeIdleConnections();
    const line = (id: string, facts: string) => `id=${id}\\n {4}${plugin} on lb, pool half: routed, ${facts} under way`;
    expect(await machine.command("services", "-detailed", "half")).toMatch(
      new RegExp(
        `${line("dead2", "NOT reachable from there, 0 requests")}.*${line("live", "reachable, 1 request")}`,
        "s",
      ),
    );
    events.destroy();
  });

  test("a mistake in the pools has its line", async () => {
    expect(await machine.command("plugin", "configure", plugin, 'pools=[\n{"name": "a"},\n]')).toMatch(
      /^1 .*line 3, column 1/s,
    );
  });

  test.runIf(isNginx && run === "service")("the operator's values in http and in directives hold", async () => {
    const main = `${machine.folder}/nginx.conf`;
    const own =
      "proxy_buffers 4 4k; proxy_busy_buffers_size 8k; proxy_buffering on; error_page 413 /large; proxy_set_header X-Own yes; proxy_set_header X-Forwarded-For forged; proxy_connect_timeout 9s;";
    writeFileSync(main, readFileSync(main, "utf8").replace("access_log off;", `access_log off; ${own}`));
    const directives = ["proxy_read_timeout 100ms", 'proxy_set_header Host "inner";'];
    // Without the second pool, the option timeout_server would have no effect.
    expect(await machine.setPools([{ ...pools[0], directives }, pools[1]!])).toMatch(/^0 .* is running/);
    await machine.until("the directives", async () => (await visit(ports.plain, "/")).headers.host === "inner");
    expect([(await visit(ports.plain, "/slow")).status, (await visit(ports.plain, "/login")).status]).toEqual([
      504, 502,
    ]);
    expect((await visit(ports.plain, "/")).headers).toMatchObject({ "x-own": "yes", "x-forwarded-for": "127.0.0.1" });
    expect(machine.file()).not.toMatch(/proxy_buffering|proxy_connect_timeout/);
  });

  test.runIf(isNginx && run === "service")("an earlier server that takes the pool's requests is named", async () => {
    const [main, rival] = [`${machine.folder}/nginx.conf`, `${machine.folder}/rival.conf`];
    writeFileSync(rival, `server { listen 127.0.0.1:${ports.plain}; server_name localhost; return 204; }`);
    writeFileSync(main, readFileSync(main, "utf8").replace("include own", `include ${rival}; include own`));
    machine.service!.reload();
    await machine.until("the problem", async () =>
      (await machine.stateOf()).startsWith(`waiting: ${rival} has the first`),
    );
    expect(await machine.setPools([{ ...pools[0], bind: `127.0.0.1:${ports.plain} default_server` }])).toMatch(
      /is running/,
    );
    await machine.until("the pool", async () => (await visit(ports.plain, "/")).status === 200);
  });
}

for (const plugin of ["haproxy", "nginx"] as const) {
  describe.concurrent(plugin, () => {
    describeBalancer(plugin, ({ program, version }) => {
      // The unpacked nginx runs under another loader, so the plugin cannot find it among the processes.
      const runs = plugin === "nginx" && version === "newest" ? (["child"] as const) : (["child", "service"] as const);
      for (const run of runs)
        describe.concurrent(`as a ${run}`, () => {
          describe("the contract", { concurrent: false }, () => describeContract(plugin, program, run));
        });
    });
  });
}
