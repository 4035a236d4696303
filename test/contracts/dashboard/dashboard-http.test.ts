/** The dashboard's server as proxies, caches and busy clients meet it. */

import { once } from "node:events";
import { createServer, get } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { createRpcServer } from "../../../src/agent/rpc/rpc-server.ts";
import { connectSerf } from "../../../src/client/index.ts";
import { ConnectionPool } from "../../../src/dashboard/cluster/connection-pool.ts";
import { limitStall } from "../../../src/dashboard/http/throttle.ts";
import { silentLogger, silentMetrics } from "../../../src/host/loggers.ts";
import { AgentStandIn, member, userEvent } from "../../support/fakes/agent-stand-in.ts";
import { ask, askJson, EventStream, loggedIn, serveDashboard } from "../../support/fakes/dashboard.ts";
import { waitFor } from "../../support/wait-for.ts";

const post = (body = "", headers = {}) => ({ method: "POST", body, headers: { ...loggedIn, ...headers } });
const ndjson = { Accept: "application/x-ndjson" };

function sendRaw(url: string, request: string): Promise<string> {
  const socket = connect(Number(new URL(url).port), "127.0.0.1");
  socket.write(request);
  return text(socket);
}

test("the dashboard compares ETags weakly and compresses large responses", async () => {
  const { url } = await serveDashboard();
  for (const path of ["/v1/members", "/app.js"]) {
    const { headers } = await ask(url + path, { headers: { "Accept-Encoding": "gzip" } });
    expect(headers["content-encoding"]).toBe("gzip");
    for (const tag of [headers.etag!, headers.etag!.slice(2), "*"])
      expect((await ask(url + path, { headers: { "If-None-Match": tag } })).status).toBe(304);
  }
});

test("the dashboard accepts absolute request URLs, health checks without Host, and chunked bodies", async () => {
  const { agent, url } = await serveDashboard({ token: "t", limits: { bodyBytesMax: 3 } });
  expect(await sendRaw(url, "GET /healthz HTTP/1.0\r\n\r\n")).toContain(" 200 ");
  const head = `POST ${url}/v1/events/a%0Ab HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer t\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n`;
  expect(await sendRaw(url, `${head}1\r\nA\r\n0\r\n\r\n`)).toContain(" 204 ");
  expect(await sendRaw(url, `${head}4\r\nAAAA\r\n0\r\n\r\n`)).toContain(" 413 ");
  expect(agent.calls).toEqual([["userEvent", "a\nb", [65], false]]);
});

test.each(["two words", "größe", "from a file\n"])(
  "the dashboard accepts the token %j in an Authorization header",
  async (token) => {
    const { url } = await serveDashboard({ token });
    expect((await ask(url)).headers["www-authenticate"]).toBe("Bearer");
    expect(await sendRaw(url, `GET /v1/agent HTTP/1.0\r\nAuthorization: Bearer ${token.trim()}\r\n\r\n`)).toContain(
      " 200 ",
    );
  },
);

test("the dashboard refuses to start with a blank token or a public URL without a scheme", async () => {
  await expect(serveDashboard({ token: " " })).rejects.toThrow("The token is blank");
  await expect(serveDashboard({ publicUrl: "ops.example/serf" })).rejects.toThrow("Invalid public URL");
});

test("the dashboard accepts the host, origin and path of its public URL, and no other site", async () => {
  const { url } = await serveDashboard({ publicUrl: "https://ops.example/serf" });
  const own = { Host: "ops.example", Origin: "https://ops.example" };
  for (const path of ["/", "/v1/agent", "/serf/", "/serf/v1/agent"])
    expect((await ask(url + path, { headers: own })).status, path).toBe(200);
  expect((await ask(`${url}/serf`)).headers.location).toBe("/serf/");
  const other = { Origin: "https://other.example", "Sec-Fetch-Site": "same-origin" };
  await askJson(`${url}/serf/v1/agent`, { headers: { ...own, ...other } }, 403);
  expect((await askJson(`${url}/v1/openapi.json`)).servers).toEqual([{ url: "https://ops.example/serf" }]);
});

test("a busy dashboard client does not use up the rate limit of health checks and scrapes", async () => {
  const { url } = await serveDashboard({ limits: { requestsPerSecond: 0.01, requestsAtOnceMax: 1 } });
  const statuses = [];
  for (const path of ["/v1/agent", "/v1/agent", "/healthz", "/metrics"]) statuses.push((await ask(url + path)).status);
  expect(statuses).toEqual([200, 429, 200, 200]);
});

test("a hanging join request does not block other dashboard requests", async () => {
  const { agent, url } = await serveDashboard();
  const finish = new Promise<() => void>((begun) => {
    agent.join = () => new Promise((resolve) => begun(() => resolve(agent.joinOutcome)));
  });
  const joined = askJson(`${url}/v1/join`, post('{"addresses":["silent"]}'));
  await finish;
  expect((await ask(`${url}/v1/events/deploy`, post())).status).toBe(204);
  await askJson(`${url}/v1/keys`);
  await askJson(`${url}/v1/coordinates`);
  (await finish)();
  expect(await joined).toEqual({ joined: 1 });
});

test("the dashboard does not send a query that it refuses because of the stream limit", async () => {
  const { agent, url } = await serveDashboard({ limits: { streamsMax: 1 } });
  await EventStream.open(`${url}/v1/events`);
  await askJson(`${url}/v1/queries/restart`, post("", ndjson), 503);
  expect(agent.calls).toEqual([]);
});

test("a streamed query sends its HTTP headers at once, and lists the members that did not answer", async () => {
  const { agent, url } = await serveDashboard();
  const response = await fetch(`${url}/v1/queries/load?tag=role=we`, post("", ndjson));
  agent.asked.ended?.("complete");
  expect(await response.json()).toEqual({ kind: "end", acks: 0, responses: 0, unanswered: ["one"] });
});

test("the HTTP response of a streamed query is aborted if the agent disconnects", async () => {
  const { server, url } = await serveDashboard();
  const response = await fetch(`${url}/v1/queries/load`, post("", ndjson));
  await server.close();
  await expect(response.text()).rejects.toThrow();
});

test("the dashboard does not answer with a media type that has q=0 in Accept", async () => {
  const { agent, url } = await serveDashboard();
  const asked = ask(`${url}/v1/queries/load`, post("", { Accept: "*/*, application/x-ndjson;q=0" }));
  await waitFor(() => agent.asked.ended !== undefined, { what: "the query" });
  agent.asked.ended?.("complete");
  expect((await asked).headers["content-type"]).toBe("application/json");
});

test("the HTTP API sets and lists tags named prototype and constructor", async () => {
  const agent = new AgentStandIn();
  const set = { prototype: "yes", constructor: "too" };
  agent.membersNow = [member("one", "alive", set)];
  const { url } = await serveDashboard({}, agent);
  await ask(`${url}/v1/tags`, { method: "PUT", body: JSON.stringify({ set }) });
  await askJson(`${url}/v1/tags`, { method: "PUT", body: '{"set":{"__proto__":"x"}}' }, 400);
  expect(agent.calls).toEqual([["updateTags", set, []]]);
  expect((await askJson(`${url}/v1/members`)).members[0].tags).toEqual(set);
});

test("event names that differ only in invalid UTF-8 bytes share one Prometheus series", async () => {
  const agent = new AgentStandIn();
  agent.stats = () => ({ agent: { name: "one" }, event_handlers: {}, runtime: { version: "node v20" } });
  agent.metricsNow = ["\udcfe", "\udcff"].map((name) => ({
    name: `serf.events.${name}`,
    kind: "counter",
    count: 1,
    value: 1,
  }));
  const { url } = await serveDashboard({}, agent);
  expect((await ask(`${url}/metrics`)).text).toContain('by_name_total{name="\ufffd"} 2\n');
});

test("an event ID from an earlier dashboard process yields a gap, then the remembered events", async () => {
  const { agent, url } = await serveDashboard();
  const events = await EventStream.open(`${url}/v1/events`);
  agent.raise(userEvent("deploy"));
  await events.next();
  expect((await ask(`${url}/v1/events?after=0badcafe-7&follow=false`)).text).toMatch(/"missed".*"deploy"/s);
});

test("the dashboard disconnects a client that stops reading", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const client = get(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, () => undefined);
  onTestFinished(() => void client.destroy());
  const [, response] = await once(server, "request");
  limitStall(response, 100);
  const write = () => response.write("x".repeat(100_000));
  response.on("drain", write);
  write();
  await once(response, "close");
  expect(response.writableFinished).toBe(false);
});

test("the dashboard's connection pool keeps a burst below the agent's limit on unauthenticated clients", async () => {
  const agent = new AgentStandIn();
  const server = await createRpcServer({
    listen: "127.0.0.1:0",
    authKey: "k",
    agent,
    logger: silentLogger,
    metrics: silentMetrics,
    limits: { unauthenticatedMax: 2 },
  });
  onTestFinished(() => server.close());
  const pool = new ConnectionPool(() => connectSerf({ address: server.address, authKey: "k" }));
  onTestFinished(() => pool.close());
  await Promise.all(
    Array.from({ length: 30 }, () => pool.use(new AbortController().signal, (client) => client.userEvent("deploy"))),
  );
  expect(agent.calls).toHaveLength(30);
});
