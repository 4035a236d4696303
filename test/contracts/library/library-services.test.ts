/** `provide` and `service` of the library, with sockets. */

import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { Socket } from "node:net";
import { PassThrough, Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import v8 from "node:v8";
import vm from "node:vm";
import { expect, onTestFinished, test, vi } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { formatEndpoint } from "../../../src/base/address.ts";
import type { ServiceClient } from "../../../src/embed/services/service-client.ts";
import { type CreateSerfOptions, createSerf } from "../../../src/index.ts";
import { AgentServices } from "../../../src/plugin-host/agent-services.ts";
import { toPluginMember } from "../../../src/plugin-host/hosted-agent.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { runDoctor } from "../../support/agents/doctor.ts";
import { askJson, serveDashboardOf } from "../../support/fakes/dashboard.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const bind = "127.0.0.1:0";

async function listen(listener: RequestListener): Promise<number> {
  const port = await sandbox.port();
  const server = createServer(listener).listen(port, "127.0.0.1");
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server, "listening");
  return port;
}

async function start(options: CreateSerfOptions) {
  const node = await createSerf({ nodeName: "app", bind, ...options });
  onTestFinished(() => node.shutdown());
  return node;
}

async function usersAt(...ports: readonly (number | undefined)[]) {
  return (await start({ services: ports.map((port, id) => ({ name: "users", id: `${id}`, port })) })).service("users");
}

const echo: RequestListener = async (request, response) => response.end(`${request.url} ${await text(request)}`);
const keys = [..."abcdefghij"];

test("an embedded node runs the checks of the agent", async () => {
  let status = 503;
  const port = await listen((_, response) => response.writeHead(status).end());
  const node = await start({ services: [{ name: "api", port, check: { http: "/health" } }] });
  await expect.poll(() => node.services()[0]?.health).toBe("down");
  status = 200;
  await node.service("api").ready();
});

test("a node with an invalid service does not start, and frees its port", async () => {
  const bind = `127.0.0.1:${await sandbox.port()}`;
  for (const services of [{ name: "api" }, ["api"], [{ name: "api" }, { name: "api" }]])
    await expect(start({ bind, services: services as never })).rejects.toThrow(/must be a|already provides/);
  await start({ bind });
});

test("a request whose connection is refused goes to another instance with a port", async () => {
  const users = await usersAt(await sandbox.port(), undefined, await listen(echo));
  for (const key of keys)
    expect(await (await users.fetch("/a?b", { method: "POST", body: "Ada", key })).text()).toBe("/a?b Ada");
});

test("if no instance takes a request, the error names the service and the reason", async () => {
  await expect((await usersAt(await sandbox.port())).fetch("/")).rejects.toThrow(/"users".*ECONNREFUSED/);
  await expect((await usersAt(undefined)).fetch("/")).rejects.toThrow(/"users".*no port/);
});

test.each([
  ["closes", "destroy"],
  ["resets", "resetAndDestroy"],
] as const)("a request is not repeated if it has reached an instance that %s the connection", async (_, end) => {
  const cut = vi.fn<RequestListener>((request) => request.socket[end]());
  const users = await usersAt(await listen(cut), await listen(cut));
  await expect(users.fetch("/", { method: "POST", body: "Ada" })).rejects.toThrow("fetch failed");
  expect(cut).toHaveBeenCalledOnce();
});

test("a request that an instance answers with an error is not repeated", async () => {
  const fail = vi.fn<RequestListener>((_, response) => response.writeHead(503).end());
  expect((await (await usersAt(await listen(fail), await listen(fail))).fetch("/")).status).toBe(503);
  expect(fail).toHaveBeenCalledOnce();
});

test("a streamed body goes whole to another instance if the first has no connection", async () => {
  // Node's `fetch` refuses port 6000.
  const users = await usersAt(await sandbox.port(), 6000, await listen(echo));
  async function* parts() {
    yield* [Buffer.from("A"), Buffer.from("da")];
  }
  for (const body of [parts, () => Readable.from(parts()), () => new Blob(["Ada"]).stream(), () => new Blob(["Ada"])])
    for (const key of keys)
      expect(await (await users.fetch("/", { method: "POST", body: body(), key })).text()).toBe("/ Ada");
});

test("a streamed body also arrives through a `fetch` that knows no dispatcher", async () => {
  const users = await usersAt(await listen(echo));
  const real = fetch;
  vi.stubGlobal("fetch", (url: string, { dispatcher: _, ...init }: RequestInit) => real(url, init));
  onTestFinished(() => void vi.unstubAllGlobals());
  const body = Readable.from([Buffer.from("A"), Buffer.from("da")]);
  expect(await (await users.fetch("/", { method: "POST", body })).text()).toBe("/ Ada");
});

test("an upload is read no faster than the instance takes it, and no copy of it stays", async () => {
  const [chunkBytes, count] = [1 << 20, 256];
  let [sent, received, aheadMax] = [0, 0, 0];
  const users = await usersAt(
    await listen(async (request, response) => {
      for await (const chunk of request) received += chunk.length;
      response.writeHead(303, { location: "/" }).end();
    }),
  );
  v8.setFlagsFromString("--expose-gc");
  const collect = vm.runInNewContext("gc");
  const before = process.memoryUsage().arrayBuffers;
  let heldBytes = 0;
  async function* body() {
    for (; sent < count * chunkBytes; sent += chunkBytes) {
      aheadMax = Math.max(aheadMax, sent - received);
      yield Buffer.alloc(chunkBytes);
    }
    for (const _ of "ab") await sleep(20, collect());
    heldBytes = process.memoryUsage().arrayBuffers - before;
  }
  expect((await users.fetch("/", { method: "POST", body: body(), duplex: "half" })).status).toBe(303);
  expect(received).toBe(count * chunkBytes);
  expect(Math.max(aheadMax, heldBytes)).toBeLessThan(64 * chunkBytes);
});

test("when a member is marked as failed, its silent requests and responses end, and a download and an upload go on", async () => {
  const caller = await start({ nodeName: "caller", memberlist: { fastFailure: true } });
  const seen = vi.fn<RequestListener>((request, response) => request.url === "/body" && response.write("half"));
  const trickle = new PassThrough();
  const lines = new PassThrough();
  const timer = setInterval(() => trickle.write(".") && lines.write("."), 100);
  onTestFinished(() => clearInterval(timer));
  const port = await listen((request, response) =>
    request.url === "/download" ? trickle.pipe(response) : (request.method === "PUT" ? echo : seen)(request, response),
  );
  const services = [{ name: "users", port }];
  const owner = await start({ services, join: [formatEndpoint(caller.localMember)] });
  const users = caller.service("users");
  await users.ready();
  const download = (await users.fetch("/download")).text();
  const upload = users.fetch("/upload", { method: "PUT", body: lines });
  const outcomes = Promise.allSettled([users.fetch("/headers"), (await users.fetch("/body")).text()]);
  await expect.poll(() => seen.mock.calls.length).toBe(2);
  await owner.shutdown();
  const code = "CALL_RESULT_UNKNOWN";
  expect(await outcomes).toMatchObject([{ reason: { code } }, { reason: { cause: { code } } }]);
  await expect.poll(() => seen.mock.calls.map(([request]) => request.socket.destroyed)).toEqual([true, true]);
  await sleep(3_000);
  clearInterval(timer);
  for (const stream of [trickle, lines]) stream.end("end");
  expect(await (await upload).text()).toMatch(/^\/upload \.+end$/);
  expect(await download).toMatch(/^\.+end$/);
});

test("a body that is kept without its response stays whole after a garbage collection", async () => {
  const users = await usersAt(await listen((_, response) => response.end(Buffer.alloc(300_000))));
  const download = async () => (await users.fetch("/")).body!;
  const [body, forwarded] = [await download(), new Response(await download())];
  v8.setFlagsFromString("--expose-gc");
  for (let round = 0; round < 3; round++) await sleep(10).then(() => vm.runInNewContext("gc()"));
  expect([(await text(body)).length, (await forwarded.text()).length]).toEqual([300_000, 300_000]);
});

test("a response whose body was only looked at can be cloned, read in each way, and cancelled", async () => {
  const users = await usersAt(await listen((_, response) => response.end("Ada")));
  const [cloned, read, cancelled] = await Promise.all([users.fetch("/"), users.fetch("/"), users.fetch("/")]);
  for (const one of [cloned, read, cancelled]) expect(one.body).toBe(one.body);
  expect([await cloned.clone().text(), await cloned.text(), cloned.body!.locked]).toEqual(["Ada", "Ada", true]);
  const reader = read.body!.getReader({ mode: "byob" });
  expect((await reader.read(new Uint8Array(8))).value).toHaveLength(3);
  expect((await reader.read(new Uint8Array(8))).done).toBe(true);
  reader.releaseLock();
  await cancelled.body!.cancel();
  expect([read.bodyUsed, read.body!.locked, cancelled.bodyUsed]).toEqual([true, false, true]);
});

test.each(["ok", "body"] as const)(
  "a response that is dropped after a look at its %s frees its connection",
  async (key) => {
    const sockets: Socket[] = [];
    const port = await listen(
      (request, response) => sockets.push(request.socket) && response.write(Buffer.alloc(200_000)),
    );
    const users = (await usersAt(port)) as ServiceClient;
    const exists = async () => Boolean((await users.fetch("/"))[key]);
    for (let count = 0; count < 5; count++) await exists();
    v8.setFlagsFromString("--expose-gc");
    const collect = vm.runInNewContext("gc");
    await expect.poll(() => collect() ?? sockets.map(({ destroyed }) => destroyed)).toEqual(Array(5).fill(true));
    expect(users.routesTo([`127.0.0.1:${port}`])).toMatchObject([{ requests: 0 }]);
  },
);

test("a request that waits for an instance keeps the headers and the body of its call", async () => {
  const users = await usersAt(
    await listen(async (request, response) => response.end(`${request.headers["x-name"]} ${await text(request)}`)),
  );
  const [headers, body] = [{ "x-name": "Ada" }, Buffer.from("one")];
  const response = users.fetch("/", { method: "PUT", headers, body });
  headers["x-name"] = "Bob";
  body.write("two");
  expect(await (await response).text()).toBe("Ada one");
});

test("neither a path nor a redirect leads a request to another host", async () => {
  const visit = vi.fn(echo);
  const other = `127.0.0.1:${await listen(visit)}`;
  const users = await usersAt(await listen((_, response) => response.writeHead(307, { location: `//${other}` }).end()));
  for (const path of [`//${other}/`, `/\\${other}/`, `/\t/${other}`, `/..//${other}`, `/@${other}`])
    expect((await users.fetch(path)).status).toBe(307);
  for (const path of [`@${other}/`, `http://${other}/`, new URL(`http://${other}/`) as never])
    await expect(users.fetch(path)).rejects.toMatchObject({ code: "INVALID_OPTION" });
  await expect(users.fetch("/", { redirect: "follow" })).rejects.toMatchObject({ code: "INVALID_OPTION" });
  expect(visit).not.toHaveBeenCalled();
});

test("an instance without a port is listed, and seen by alerts, but reaches no pool and no Prometheus", async () => {
  const agent = await createAgent({ nodeName: "lb", bind, rpcAddress: bind });
  onTestFinished(() => agent.shutdown());
  const port = await sandbox.port();
  await start({ join: [formatEndpoint(agent.bound)], services: [{ name: "api", port }, { name: "jobs" }] });
  await expect.poll(() => agent.services()).toHaveLength(2);
  expect(toPluginMember(agent.catalog.inPools(agent.serf.member("app")!))?.instances).toMatchObject([{ port }]);
  const forAlerts = await new AgentServices(agent, () => agent.leave()).serve({ name: "describe-members" });
  expect(forAlerts).toMatchObject([{ name: "app", instances: [{ port }, { service: "jobs", port: 0 }] }]);

  const { url, close } = await serveDashboardOf(
    { address: agent.rpcAddress, authKey: "" },
    { listen: bind, pollMs: 20 },
  );
  onTestFinished(close);
  await expect.poll(async () => (await askJson(`${url}/v1/services`)).services).toHaveLength(2);
  expect(await askJson(`${url}/v1/http_sd`)).toMatchObject([{ targets: [`127.0.0.1:${port}`] }]);

  const { stdout } = await commandHere(["services", `-rpc-addr=${agent.rpcAddress}`, "jobs"]);
  expect(stdout).toBe("jobs  app  no-port  unchecked\n");
  expect((await runDoctor(agent.rpcAddress)).ids.filter((id) => /instance|check|weight/.test(id))).toEqual([]);
});
