/** The `url` of an instance, with sockets. `interop/deploys/site-url` has deploys behind a proxy, and certificates. */

import { readFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { probeUrl } from "../../../src/checks/url-probe.ts";
import { createSerf } from "../../../src/index.ts";
import { PluginServices } from "../../../src/plugin-host/plugin-services.ts";
import { readLabels } from "../../../src/plugins/built-in/docker/labels.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { exit, TargetBench } from "../../support/fakes/run-server.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { start } from "../runs/run-cluster.ts";

const sandbox = useSandbox();
const options = { timeoutMs: 500, signal: new AbortController().signal, isGuarded: false };
const works = { state: "works", answer: "HTTP 200" };

async function startSite(answer: RequestListener = (_, response) => response.end("secret")) {
  const site = { url: "", port: 0, connections: 0 };
  const server = createServer(answer).on("connection", () => site.connections++);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => server.close().closeAllConnections());
  site.port = (server.address() as AddressInfo).port;
  site.url = `http://127.0.0.1:${site.port}/`;
  return site;
}

function answerWith(status: number, headers: Record<string, string> = {}): RequestListener {
  return (_, response) => response.writeHead(status, headers).end();
}

test.each([
  ["works: HTTP 204", (_, response) => response.writeHead(204).end()],
  ["redirects: HTTP 308", (_, response) => response.writeHead(308, { Location: "/secret" }).end()],
  ["fails: HTTP 301, a redirect to itself", answerWith(301, { Location: "/#secret" })],
  [
    "fails: HTTP 307, a redirect to itself",
    ({ headers }, response) => response.writeHead(307, { Location: `HTTP://${headers.host}` }).end(),
  ],
  [
    "redirects: HTTP 301",
    ({ headers }, response) => response.writeHead(301, { Location: `https://${headers.host}/` }).end(),
  ],
  ["redirects: HTTP 302", answerWith(302, { Location: "/", "Set-Cookie": "seen=1" })],
  ["redirects: HTTP 303", answerWith(303, { Location: "/?language=en" })],
  ["redirects: HTTP 307", answerWith(307, { Location: "http://[" })],
  ["works: HTTP 201", answerWith(201, { Location: "/" })],
  ["works: HTTP 200", answerWith(200, { Link: "a".repeat(20_000) })],
  ["fails: the headers are larger than 256 KiB", answerWith(200, { Link: "a".repeat(300_000) })],
  ["fails: HTTP 400", answerWith(400)],
  ["fails: HTTP 404", answerWith(404)],
  ["fails: HTTP 500", (_, response) => response.writeHead(500, "secret").end("secret")],
  ["fails: the connection was closed", ({ socket }) => socket.destroy()],
  ["fails: the answer is not HTTP", ({ socket }) => socket.end("secret\r\n\r\n")],
  ["fails: no answer in 0.5 seconds", () => undefined],
  [
    "fails: HTTP 200, but the body breaks off",
    ({ socket }) => socket.end("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nsecret"),
  ],
] as [string, RequestListener][])("a request gives only '%s'", async (expected, answer) => {
  const site = await startSite(answer);
  expect(Object.values(await probeUrl(site.url, options)).join(": ")).toBe(expected);
});

test("a guarded request does not connect to this machine's loopback in any spelling", async () => {
  const site = await startSite();
  const urls = ["127.0.0.1", "localhost", "2130706433", "0.0.0.0", "[::ffff:127.0.0.1]"].map(
    (host) => new URL(`http://${host}:${site.port}`).href,
  );
  const refused = { state: "fails", answer: "a label may not lead to a loopback or link-local address" };
  for (const url of urls) expect(await probeUrl(url, { ...options, isGuarded: true })).toEqual(refused);
  expect(site.connections).toBe(0);
  for (const url of urls) expect(await probeUrl(url, options)).toEqual(works);
});

test("the URL of a plugin's instance is guarded, and that of the operator is not", async () => {
  const site = await startSite();
  const { agents } = await start("true", [{ services: [JSON.stringify({ name: "blog", port: 80, url: site.url })] }]);
  const { ownTags } = agents[0]!;
  ownTags.setPluginInstances("docker", [{ name: "shop", port: 80, url: site.url } as never]);
  const visit = (service: string) => ownTags.instances.urls.request(ownTags.instances.requiredInstances(service)[0]!);
  expect([(await visit("shop"))?.answer, await visit("blog")]).toEqual([expect.stringContaining("loopback"), works]);
});

test("an invalid label is a problem that repeats no password, and the container keeps its service", () => {
  expect(readLabels({ "serf.service": "shop:80", "serf.url": "https://ann:secret@shop.example/" })).toEqual({
    services: [{ name: "shop", port: 80, check: { fall: 2 }, tags: {} }],
    problems: ["invalid label serf.url: the url must have no user or password, because every member can read it"],
    urlProblem: "invalid label serf.url: the url must have no user or password, because every member can read it",
  });
});

test.each(["localhost:8080", "127.0.0.1", "[::1]", "169.254.1.1"])("a label that names %s gives no URL", (host) => {
  const { problems, services } = readLabels({ "serf.service": "shop:80", "serf.url": `http://${host}/` });
  expect([services.map(({ url }) => url), problems]).toEqual([[undefined], [expect.stringContaining("no loopback")]]);
});

test("a deploy says that an invalid label has kept it from checking a URL", async () => {
  const bench = new TargetBench();
  const problem = "container shop-1: invalid label serf.url: the url must be one such as https://shop.example/health";
  Object.assign(bench.deps, {
    readSources: async () => ({ problem: `container db: it has no network; ${problem}`, urlProblem: problem }),
  });
  bench.start({ Deploy: { Force: false, Service: "shop", Version: "1" }, HealthTimeoutMs: 1_000 });
  await bench.target.cutOver({ ID: "1", Step: "begin", NewIDs: [] } as never, "script");
  await bench.end(exit(0));
  expect(bench.verdict).toBe(`ok: no URL was checked: ${problem}`);
});

test("a plugin's URL outlasts a restart of the agent", async () => {
  const folder = await sandbox.folder();
  const files = { dataFolderOf: () => folder, read: () => ({ configs: [{ name: "docker", enabled: true }] }) } as never;
  const instances = [
    { name: "blog", port: 80 },
    { name: "shop", port: 80, url: "https://shop.example/" },
  ];
  const declare = vi.fn((_plugin: string, _given: unknown) => []);
  const [former, next] = [0, 1].map(() => new PluginServices(declare, files));
  former!.set("docker", instances);
  former!.handOver();
  next!.takeOver();
  expect(declare.mock.calls.map(([, given]) => given)).toEqual([instances, instances]);
});

test("a registered URL reaches other members with its result, and outlasts a restart", async () => {
  const site = await startSite();
  const { agents, client, restart } = await start("true", [{}, { dataDir: "data" }]);
  const register = (...words: string[]) =>
    commandHere(["register", ...words], { SERF_RPC_ADDR: agents[1]!.rpcAddress });
  expect((await register("-url=https://ann:secret@shop.example", "shop:80")).stdout).toContain("no user or password");
  expect((await register("blog:80")).code).toBe(0);
  expect((await register(`-url=${site.url}`, "shop:80")).code).toBe(0);
  expect((await register(`{"name": "wiki", "port": 80, "URL": "${site.url}wiki"}`)).code).toBe(0);
  const shown = async () => (await client.services()).map(({ url, urlResult }) => [url, urlResult]);
  const expected = [
    [undefined, undefined],
    [site.url, works],
    [`${site.url}wiki`, works],
  ];
  await expect.poll(shown).toEqual(expected);
  await restart(1);
  expect(agents[1]!.services().map(({ url }) => url)).toEqual(expected.map(([url]) => url));
});

test.each([false, true])("a program requests its own URL (under an agent: %s)", async (isAttached) => {
  const site = await startSite();
  const { agents, client } = await start("true", [{}]);
  const seed = `127.0.0.1:${agents[0]!.bound.port}`;
  const node = await createSerf(isAttached ? { agent: seed } : { nodeName: "app", bind: "127.0.0.1:0", join: [seed] });
  onTestFinished(() => node.shutdown());
  node.provide({ name: "shop", port: 80, url: site.url });
  await expect.poll(() => client.services("shop")).toMatchObject([{ url: site.url, urlResult: works, serving: true }]);
  expect(site.connections).toBe(1);
});

test("a deploy has a program request its URL anew, and fails if that has stopped working", async () => {
  const site = await startSite((_, response) =>
    response.writeHead(readFileSync(path("v"), "utf8") === "bad" ? 500 : 200).end(),
  );
  const { agents, client, path } = await start('read -r v; printf "$v" >v', [{}]);
  await client.run("job", "0");
  const services = [{ name: "shop", port: 80, url: site.url, check: () => true }];
  const node = await createSerf({ agent: `127.0.0.1:${agents[0]!.bound.port}`, services });
  onTestFinished(() => node.shutdown());
  await expect.poll(() => client.services("shop")).toMatchObject([{ health: "up" }]);
  const deploy = (version: string) =>
    client.deploy("shop", version, { handler: "job", drainMs: 0, healthTimeoutMs: 10_000 });
  expect(await deploy("1")).toMatchObject({ ok: true, urls: [{ state: "works", answers: { "web-1": "HTTP 200" } }] });
  const reason = expect.stringContaining(`its checks pass, but ${site.url} worked before, and now fails: HTTP 500`);
  expect((await deploy("bad")).results).toMatchObject([{ status: "failed", reason }]);
});
