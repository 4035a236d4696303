/** Requests of plugins with real servers and proxies, on loopback. */

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { type AddressInfo, connect, createServer as createTcpServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, test, vi } from "vitest";
import { requestHttp } from "../../../src/host/network/http-request.ts";
import { routeByProxy as route } from "../../../src/plugins/built-in/webhook/proxy-route.ts";
import { listenAtRefusedPort } from "../../support/network/refused-port.ts";
import { requirePeer } from "../../support/peers/peers.ts";

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  vi.unstubAllEnvs();
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function listen(server: Server): Promise<number> {
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  closeLater(server);
  return (server.address() as AddressInfo).port;
}

function closeLater(server: Server): void {
  cleanups.push(() => {
    server.close();
    server.closeAllConnections();
  });
}

const timeoutMs = 5000;
const openssl = requirePeer("openssl");

/** Signed by itself, and valid for that name. */
function makeCertificate(name: string): { readonly key: Buffer; readonly cert: Buffer } {
  const folder = mkdtempSync(join(tmpdir(), "serf-ts-tls-"));
  cleanups.push(() => rmSync(folder, { recursive: true }));
  const [key, cert] = [join(folder, "key"), join(folder, "certificate")];
  const kind = ["-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2"];
  const subject = ["-subj", `/CN=${name}`, "-addext", `subjectAltName=DNS:${name}`];
  execFileSync(openssl!, ["req", ...kind, ...subject, "-keyout", key, "-out", cert], { stdio: "ignore" });
  return { key: readFileSync(key), cert: readFileSync(cert) };
}

/** A proxy that leads every name to this machine, and notes what it was asked. */
async function startProxy(): Promise<{ readonly port: number; readonly asked: string[] }> {
  const asked: string[] = [];
  const proxy = createServer((request, response) => {
    const { host, "proxy-authorization": credentials } = request.headers;
    asked.push(`${request.method} ${request.url} ${host} ${credentials}`);
    response.end("by the proxy");
  });
  proxy.on("connect", (request, client) => {
    const { host, "proxy-authorization": credentials } = request.headers;
    asked.push(`${request.method} ${request.url} ${host} ${credentials}`);
    if (request.url?.startsWith("forbidden.")) {
      client.end("HTTP/1.1 403 Forbidden\r\n\r\n");
      return;
    }
    const upstream = connect(Number(request.url?.split(":").at(-1)), "127.0.0.1", () => {
      client.write("HTTP/1.1 200 Connection established\r\n\r\n");
      upstream.pipe(client).pipe(upstream);
    });
    for (const socket of [upstream, client]) socket.on("error", () => undefined);
  });
  return { port: await listen(proxy), asked };
}

describe("HTTP requests", () => {
  test("requestHttp returns the status, lower-case header names and at most bodyBytesMax of the body", async () => {
    let seen: unknown;
    const handler: RequestListener = async (request, response) => {
      let text = "";
      for await (const chunk of request) text += chunk;
      seen = [request.method, request.url, request.headers["content-type"], request.headers.authorization, text];
      response.writeHead(302, { "X-Kind": "a", Location: "/b" }).end("0123456789");
    };
    const url = `http://me:p%40ss@127.0.0.1:${await listen(createServer(handler))}/a?b=c`;
    const headers = { "content-type": "text/plain", "Content-Type": "text/x" };
    const answer = await requestHttp({ url, method: "POST", headers, body: "é", timeoutMs, bodyBytesMax: 4 });
    expect([answer.status, answer.headers["x-kind"], answer.body.toString()]).toEqual([302, "a", "0123"]);
    expect(seen).toEqual(["POST", "/a?b=c", "text/x", `Basic ${btoa("me:p@ss")}`, "é"]);
  });

  test("requestHttp reaches ports that fetch blocks", async () => {
    const server = createServer((_, response) => response.end());
    const port = await listenAtRefusedPort(server);
    closeLater(server);
    await expect(fetch(`http://127.0.0.1:${port}/`)).rejects.toMatchObject({ cause: { message: "bad port" } });
    expect(await requestHttp({ url: `http://127.0.0.1:${port}/`, timeoutMs })).toMatchObject({ status: 200 });
  });

  test("requestHttp reports a timeout, cancellation or refused connection without the URL path", async () => {
    const port = await listen(createServer(() => undefined));
    const silent = `http://127.0.0.1:${port}/hush`;
    await expect(requestHttp({ url: silent, timeoutMs: 50 })).rejects.toThrow(/^no answer in 50 ms$/);
    const signal = AbortSignal.timeout(20);
    await expect(requestHttp({ url: silent, timeoutMs, signal })).rejects.toThrow(/^the request was cancelled$/);
    const closed = createServer();
    const closedPort = await listen(closed);
    closed.close();
    await expect(requestHttp({ url: `http://127.0.0.1:${closedPort}/hush`, timeoutMs })).rejects.toThrow(
      `connect ECONNREFUSED 127.0.0.1:${closedPort}`,
    );
  });

  test("requestHttp does not wait for a response body that never ends", async () => {
    const port = await listen(createServer((_, response) => response.write("more")));
    expect(await requestHttp({ url: `http://127.0.0.1:${port}/`, timeoutMs })).toMatchObject({ status: 200 });
  });
});

describe("HTTP requests through a proxy", () => {
  test("a request through an HTTP proxy sends the full URL without its password", async () => {
    const { port, asked } = await startProxy();
    vi.stubEnv("http_proxy", `http://me:p%40ss@127.0.0.1:${port}`);
    const url = "http://user:hush@ci.example:81/hook?a=b";
    const answer = await requestHttp({ url, method: "POST", body: "x", timeoutMs, route, bodyBytesMax: 100 });
    expect([answer.status, answer.body.toString()]).toEqual([200, "by the proxy"]);
    expect(asked).toEqual([`POST http://ci.example:81/hook?a=b ci.example:81 Basic ${btoa("me:p@ss")}`]);
  });

  test("the header Host does not change where a proxy sends the request", async () => {
    const { port, asked } = await startProxy();
    vi.stubEnv("http_proxy", `http://127.0.0.1:${port}`);
    await requestHttp({ url: "http://ci.example/hook", headers: { Host: "other.example" }, timeoutMs, route });
    expect(asked).toEqual(["GET http://ci.example/hook other.example undefined"]);
  });

  test.each(["http", "https"])(
    "an %s request to a silent proxy times out, and closes its connection",
    async (scheme) => {
      const proxy = createTcpServer((socket) => socket.resume().once("close", () => proxy.close()));
      await once(proxy.listen(0, "127.0.0.1"), "listening");
      const closed = once(proxy, "close");
      vi.stubEnv(`${scheme}_proxy`, `127.0.0.1:${(proxy.address() as AddressInfo).port}`);
      const request = requestHttp({ url: `${scheme}://ci.example/`, timeoutMs: 500, route });
      await expect(request).rejects.toThrow(/^no answer in 500 ms$/);
      await closed;
    },
  );

  test("a request without a route bypasses the HTTP proxy", async () => {
    const { port, asked } = await startProxy();
    vi.stubEnv("http_proxy", `http://127.0.0.1:${port}`);
    await expect(requestHttp({ url: "http://ci.invalid/", timeoutMs })).rejects.toThrow("ci.invalid");
    expect(asked).toEqual([]);
  });

  test.skipIf(!openssl)("an HTTPS request through a proxy is tunnelled and verified end to end", async () => {
    const { key, cert } = makeCertificate("ci.example");
    const secured = createSecureServer({ key, cert }, (request, response) => response.end(`for ${request.url}`));
    const securePort = await listen(secured);
    const { port, asked } = await startProxy();
    vi.stubEnv("HTTPS_PROXY", `127.0.0.1:${port}`);

    const ask = (host: string, headers = {}) =>
      requestHttp({
        headers,
        url: `https://${host}:${securePort}/hook`,
        timeoutMs,
        route,
        bodyBytesMax: 100,
        tls: { ca: cert },
      });
    const answer = await ask("ci.example");
    expect([answer.status, answer.body.toString()]).toEqual([200, "for /hook"]);
    expect(asked).toEqual([`CONNECT ci.example:${securePort} ci.example:${securePort} undefined`]);
    expect((await ask("ci.example", { Host: "inner.example" })).status).toBe(200);
    await expect(ask("other.example")).rejects.toThrow("other.example. is not in the cert's altnames");
    await expect(ask("forbidden.example")).rejects.toThrow(
      `the proxy 127.0.0.1:${port} does not connect to forbidden.example:${securePort}: HTTP 403`,
    );
  });

  test.skipIf(!openssl).each(["http", "https"])(
    "an %s request through a TLS proxy sends the proxy's own name as SNI",
    async (scheme) => {
      const names: string[] = [];
      const SNICallback = (name: string, done: (error: Error | null) => void) => {
        names.push(name);
        done(null);
      };
      const port = await listen(createSecureServer({ ...makeCertificate("localhost"), SNICallback }));
      vi.stubEnv(`${scheme}_proxy`, `https://localhost:${port}`);
      // Nobody here trusts its certificate, which is looked at after the name was sent.
      await expect(requestHttp({ url: `${scheme}://ci.example/`, timeoutMs, route })).rejects.toThrow(
        "self-signed certificate",
      );
      expect(names).toEqual(["localhost"]);
    },
  );
});
