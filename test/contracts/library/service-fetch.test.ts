/** Each case goes through Node's `fetch` and through `service.fetch`. The server and the caller must see the same. */

import { createHash } from "node:crypto";
import { once } from "node:events";
import { createReadStream, existsSync, openAsBlob } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { type AddressInfo, connect } from "node:net";
import { join } from "node:path";
import { pipeline, Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { afterAll, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import type { ServiceClient } from "../../../src/embed/services/service-client.ts";
import { createSerf } from "../../../src/index.ts";
import { cacheFolder } from "../../support/peers/peers.ts";

type Send = (path: string, init?: object) => Promise<Response>;
type Case = (send: Send) => Promise<unknown>;

/** The requests of the current case that have arrived whole. */
let seen: object[] = [];
/** Each run of a case has its own path, because a request can arrive after its caller has failed. */
let runs = 0;
const tunnelPorts = new Set<number | undefined>();
/** The proxy opens no tunnel to this port. */
const refusedPort = 2;
let refusedTunnels = 0;
const withoutRun = (text: string) => text.replace(/\/run-\d+/g, "");
const digest = (text: string) => `${text.length} ${createHash("sha256").update(text).digest("hex")}`;
const withoutBoundary = (text: string) => text.replace(/formdata-undici-\d+/g, "BOUNDARY");

/** "/503" answers with that status, and "/503/once" only the first time. It is also a proxy for itself. */
const server = createServer(async (request, response) => {
  const ofCase = request.url!.includes(`/run-${runs}/`) ? seen : [];
  const body = await buffer(request).catch(() => undefined);
  if (body === undefined) return;
  const { method, rawHeaders, socket } = request;
  const [url, isProxied] = [withoutRun(request.url!), tunnelPorts.has(socket.remotePort)];
  const headers = rawHeaders.map(withoutBoundary);
  ofCase.push({ method, url, isProxied, headers, body: digest(withoutBoundary(body.toString("latin1"))) });
  const [, status = 200, isOnce] = /^\/(\d+)(\/once)?/.exec(url) ?? [];
  response.sendDate = false;
  if (url === "/reset") request.socket.destroy();
  else if (url === "/endless") response.write("half");
  else if (url === "/broken") response.write("half", () => request.socket.end());
  else if (url === "/gzip") response.setHeader("content-encoding", "gzip").end(gzipSync("answer"));
  else if (url === "/large") response.end(Buffer.alloc(2_000_000));
  else if (url !== "/silent")
    response.writeHead(isOnce && ofCase.length > 1 ? 200 : Number(status), { location: "/other" }).end("answer");
}).on("connect", ({ url }, socket) => {
  if (url!.endsWith(`:${refusedPort}`)) {
    refusedTunnels += 1;
    socket.end("HTTP/1.1 503 Service Unavailable\r\n\r\n");
    return;
  }
  const tunnel = connect(port, "127.0.0.1", () => {
    const { localPort } = tunnel;
    tunnelPorts.add(localPort);
    tunnel.once("close", () => tunnelPorts.delete(localPort));
  });
  socket.write("HTTP/1.1 200 OK\r\n\r\n");
  pipeline(socket, tunnel, socket, () => undefined);
});
server.keepAliveTimeout = 600_000;
await once(server.listen(0, "127.0.0.1"), "listening");
const { port } = server.address() as AddressInfo;
const origin = `http://127.0.0.1:${port}`;
const node = await createSerf({ nodeName: "app", bind: "127.0.0.1:0", services: [{ name: "api", port }] });
const service = node.service("api") as ServiceClient;
afterAll(async () => {
  server.close().closeAllConnections();
  await node.shutdown();
});

function describeError(error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  return { name: error.name, message: withoutRun(error.message), cause: describeError(error.cause) };
}

async function describeResult(result: unknown): Promise<unknown> {
  if (!(result instanceof Response)) return result;
  const { headers, redirected, status, statusText, type, url } = result;
  const body = await result.text().then(digest, describeError);
  return { headers: [...headers], redirected, status, statusText, type, url: withoutRun(url), body };
}

async function observe(run: Case, send: Send) {
  seen = [];
  const prefix = `/run-${++runs}`;
  const caller = await run((path, init) => send(prefix + path, init)).then(describeResult, describeError);
  return { caller, server: [...seen] };
}

async function compare(run: Case): Promise<void> {
  const ofNode = await observe(run, (path, init) => fetch(origin + path, { redirect: "manual", ...init }));
  expect(await observe(run, (path, init) => service.fetch(path, init))).toEqual(ofNode);
  await expect.poll(() => service.routesTo([`127.0.0.1:${port}`])).toMatchObject([{ requests: 0 }]);
}

const bytes = () => new Uint8Array(100_000).map((_, index) => index % 251);
const put = (body: unknown, more = {}) => ({ method: "PUT", body, duplex: "half", ...more });

async function* generate(...chunks: unknown[]) {
  for (const chunk of chunks) {
    if (chunk instanceof Error) throw chunk;
    yield chunk;
  }
}

function form(): FormData {
  const data = new FormData();
  data.append("name", "Ada");
  data.append("file", new Blob([bytes()], { type: "image/png" }), "a.png");
  return data;
}

const bodies: Record<string, () => unknown> = {
  null: () => null,
  "an empty string": () => "",
  "a string": () => "Grüße",
  "an object": () => ({ a: 1 }),
  bytes,
  "a part of a Buffer": () => Buffer.from("abcdef").subarray(2, 4),
  "an ArrayBuffer": () => bytes().buffer,
  "a DataView": () => new DataView(bytes().buffer, 3, 9),
  URLSearchParams: () => new URLSearchParams({ a: "b c" }),
  FormData: form,
  "a Blob": () => new Blob([bytes()], { type: "image/png" }),
  "an empty Blob": () => new Blob([]),
  "the Blob of a file": () => openAsBlob(import.meta.filename),
  "the stream of a file": () => createReadStream(import.meta.filename),
  "a Readable": () => Readable.from([bytes(), "text"]),
  "a web stream": () => new Blob([bytes()]).stream(),
  "a web stream of strings": () => ReadableStream.from(["a", "ü"]),
  "a generator of mixed chunks": () => generate("ü", bytes().buffer, [1, 2], new Uint16Array([1, 258])),
  "an empty generator": () => generate(),
  "a generator of numbers": () => generate(1),
  "a generator that throws": () => generate("a", new Error("no disk")),
  "a destroyed Readable": () => Readable.from(["a"]).destroy(),
  "a locked web stream": () => {
    const stream = new Blob(["a"]).stream();
    stream.getReader();
    return stream;
  },
  "a partly read web stream": async () => {
    const stream = ReadableStream.from([bytes(), bytes()]);
    const reader = stream.getReader();
    await reader.read();
    reader.releaseLock();
    return stream;
  },
};

const cases: Record<string, Case> = {
  "a GET with a stream": (send) => send("/", put(generate("a"), { method: "GET" })),
  "keepalive with a stream": (send) => send("/", put(generate("a"), { keepalive: true })),
  "a stream with its length": (send) => send("/", put(generate("abc"), { headers: { "Content-Length": "3" } })),
  "a stream below its length": (send) => send("/", put(generate("abc"), { headers: { "Content-Length": "4" } })),
  "a HEAD": (send) => send("/", { method: "HEAD" }),
  "a refused method": (send) => send("/", { method: "TRACE" }),
  "a wrong integrity": (send) => send("/", { integrity: "sha256-AAAA" }),
  "a Headers object": (send) => send("/", { headers: new Headers({ "X-Name": "Ada" }) }),
  "pairs of headers": (send) => send("/", { headers: ["a", "b"].map((value) => ["X-Name", value]) }),
  "a redirect as an error": (send) => send("/302", { redirect: "error" }),
  "an abort before the request": (send) => send("/", put(generate("a"), { signal: AbortSignal.abort() })),
  "an abort right after the call": (send) => {
    const stop = new AbortController();
    const response = send("/", put(new ReadableStream(), { signal: stop.signal }));
    stop.abort("enough");
    return response;
  },
  "an abort during the upload": (send) => {
    const stop = new AbortController();
    server.once("request", () => stop.abort());
    const body = new ReadableStream({ start: (stream) => stream.enqueue(bytes()) });
    return send("/", put(body, { signal: stop.signal }));
  },
  "an abort before the headers": async (send) => {
    const stop = new AbortController();
    const response = send("/silent", { signal: stop.signal });
    await expect.poll(() => seen).toContainEqual(expect.objectContaining({ url: "/silent" }));
    stop.abort(new Error("enough"));
    return response;
  },
  "an abort during the response": async (send) => {
    const stop = new AbortController();
    const text = (await send("/endless", { signal: stop.signal })).text();
    stop.abort();
    return text;
  },
  "a cancelled response": async (send) => (await send("/endless")).body!.cancel(),
  "a response that is not read": async (send) => (await send("/")).status,
};
for (const [name, create] of Object.entries(bodies)) {
  cases[`${name} as the body`] = async (send) => send("/", put(await create()));
  cases[`${name} that is sent twice`] = async (send) => {
    const init = put(await create());
    await (await send("/400", init)).text();
    return send("/", init);
  };
}
for (const path of ["/204", "/301", "/303", "/307", "/401", "/421/once", "/503/once"])
  for (const name of ["null", "a string", "a Blob", "a Readable"])
    cases[`${path} with ${name}`] = (send) => send(path, put(bodies[name]!()));
for (const path of ["/a b?c=ü#d", "/reset", "/broken", "/gzip", "/large"]) cases[path] = (send) => send(path);
for (const [name, value] of Object.entries({
  Expect: "100-continue",
  "Transfer-Encoding": "chunked",
  "Keep-Alive": "timeout=5",
  Upgrade: "websocket",
  Connection: "up grade",
  Host: "example.com",
  "Content-Length": "many",
  "Two Words": "a",
  "X-Lines": "a\nb",
}))
  cases[`the header ${name}`] = (send) => send("/", put("x", { headers: { [name]: value } }));

describe("service.fetch behaves as Node's fetch", () => {
  test.each(Object.entries(cases))("for %s", (_, run) => compare(run));

  test("under a wrapper of fetch that repeats a streamed request", async () => {
    const real = fetch;
    vi.stubGlobal("fetch", (url: string, init: RequestInit) => real(url, init).then(() => real(url, init)));
    onTestFinished(() => void vi.unstubAllGlobals());
    await compare(cases["a Readable as the body"]!);
  });
});

// `test/support/peers/undici.sh` downloads these.
// Node's `fetch` takes only the dispatchers of undici 8. A program with undici 7 must install that version's `fetch` too.
for (const version of ["undici-7", "undici-8"]) {
  const folder = join(cacheFolder, "peers/undici/node_modules", version);
  describe.skipIf(!existsSync(folder))(`service.fetch behaves as Node's fetch with ${version}`, () => {
    const undici = () => createRequire(import.meta.url)(folder);
    beforeEach(() => {
      if (version === "undici-7")
        for (const name of ["fetch", "Request", "Response"]) vi.stubGlobal(name, undici()[name]);
      return () => void vi.unstubAllGlobals();
    });
    const retries = { maxRetries: 1, minTimeout: 1 };
    const dispatchers = {
      Agent: () => new (undici().Agent)({ connections: 1 }),
      ProxyAgent: () => new (undici().ProxyAgent)(origin),
      RetryAgent: () => new (undici().RetryAgent)(dispatchers.Agent(), retries),
      interceptors: () => dispatchers.Agent().compose(undici().interceptors.retry(retries)),
      MockAgent: () => {
        const agent = new (undici().MockAgent)();
        const echo = ({ body }: { body: string }) => new Response(body).text();
        agent.get(origin).intercept({ path: /\/$/, method: "PUT", body: "Grüße" }).reply(200, "matched");
        agent.get(origin).intercept({ path: /\/$/, method: "PUT" }).reply(200, echo);
        agent.disableNetConnect();
        return agent;
      },
    };
    const chosen = /^(a string|a Blob|a Readable) |^\/(307|503|reset|large)|Expect|abort during the response|cancelled/;

    test("a request for which a proxy refuses the tunnel goes to the next instance", async () => {
      const services = [port, refusedPort].map((port) => ({ name: "api", id: `${port}`, port }));
      const other = await createSerf({ nodeName: "other", bind: "127.0.0.1:0", services });
      onTestFinished(() => other.shutdown());
      const api = other.service("api");
      await api.ready();
      const key = [..."abcdefghijklmnopqrstuvwxyz"].find((one) => api.ownersOf(one)[0]!.port === refusedPort)!;
      const dispatcher = new (undici().ProxyAgent)({ uri: origin, proxyTunnel: true });
      const before = refusedTunnels;
      expect(await (await api.fetch("/", { key, dispatcher } as RequestInit)).text()).toBe("answer");
      expect(refusedTunnels).toBe(before + 1);
    });

    describe.each(Object.entries(dispatchers))("and its %s", (_, create) => {
      test.each(Object.entries(cases).filter(([name]) => chosen.test(name)))("for %s", async (_, run) => {
        const globals = globalThis as Record<symbol, unknown>;
        void Response;
        for (const key of [1, 2].map((dialect) => Symbol.for(`undici.globalDispatcher.${dialect}`))) {
          const former = globals[key];
          onTestFinished(() => void Reflect.set(globals, key, former));
        }
        await compare((send) => run((path, init) => send(path, { ...init, dispatcher: create() })));
        await compare((send) => {
          undici().setGlobalDispatcher(create());
          return run(send);
        });
      });
    });
  });
}
