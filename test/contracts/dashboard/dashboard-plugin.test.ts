/** The plugin `dashboard` with a stand-in for its agent. */

import { expect, onTestFinished, test } from "vitest";
import { createRpcServer } from "../../../src/agent/rpc/rpc-server.ts";
import { silentLogger, silentMetrics } from "../../../src/host/loggers.ts";
import { plugin } from "../../../src/plugins/built-in/dashboard/index.ts";
import { createPluginBench, type PluginBench } from "../../../src/plugins/runtime/bench.ts";
import { AgentStandIn } from "../../support/fakes/agent-stand-in.ts";
import { ask, askJson, testToken } from "../../support/fakes/dashboard.ts";

/** Starts the plugin, and an agent with that key. */
async function start(fileOptions: Record<string, unknown>, authKey = ""): Promise<PluginBench> {
  const server = await createRpcServer({
    listen: "127.0.0.1:0",
    authKey,
    agent: new AgentStandIn(),
    logger: silentLogger,
    metrics: silentMetrics,
    limits: {},
  });
  onTestFinished(() => server.close());
  const bench = createPluginBench(plugin, {
    fileOptions: { listen: "127.0.0.1:0", ...fileOptions },
    rpcAccess: { address: server.address, authKey },
    time: "real",
  });
  await bench.start();
  return bench;
}

test("the dashboard plugin serves its agent's cluster until it stops", async () => {
  const bench = await start({ token: testToken });
  const url = bench.status;
  expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/);
  expect((await askJson(`${url}/v1/members`)).members).toHaveLength(2);
  expect((await ask(`${url}/v1/events/deploy`, { method: "POST" })).status).toBe(204);
  expect(bench.log).toEqual([]);
  await bench.stop();
  await expect(ask(url)).rejects.toThrow("ECONNREFUSED");
});

test("the dashboard plugin uses the agent's RPC key, and makes a token that only the agent's owner can ask for", async () => {
  const bench = await start({}, "k");
  onTestFinished(() => bench.stop());
  const post = async (token: unknown) =>
    (await ask(`${bench.status}/v1/events/a`, { method: "POST", headers: { Authorization: `Bearer ${token}` } }))
      .status;
  expect([await post(""), await post(await bench.action("token"))]).toEqual([401, 204]);
  expect(Object.values(plugin.actions!).filter((action) => "open" in action)).toEqual([]);
  expect(bench.log).toEqual([]);
});

test("the dashboard plugin enforces its token and read_only options", async () => {
  const bench = await start({ token: "t", read_only: true }, "k");
  onTestFinished(() => bench.stop());
  const headers = { Authorization: "Bearer t" };
  expect((await ask(`${bench.status}/v1/members`)).status).toBe(401);
  expect((await ask(`${bench.status}/v1/members`, { headers })).status).toBe(200);
  expect((await ask(`${bench.status}/v1/events/deploy`, { method: "POST", headers })).status).toBe(403);
  expect(bench.log).toEqual([]);
});

test.each([
  [{ listen: "7380" }, 'Cannot listen on "7380": use an IP address and a port, such as 127.0.0.1:7380.'],
  [{ listen: "0.0.0.0:7380" }, "Set a token and a TLS certificate with its key, or use 127.0.0.1."],
  [{ listen: "0.0.0.0:7380", token: "t" }, "Set a TLS certificate with its key, or use 127.0.0.1."],
  [{ tls_cert: "/cert.pem" }, "Set both tls_cert and tls_key, or neither."],
  [{ tls_cert: "cert.pem", tls_key: "/key.pem" }, "must be an absolute path, is cert.pem"],
])("the dashboard plugin rejects the options %j", (fileOptions, message) => {
  expect(() => createPluginBench(plugin, { fileOptions })).toThrow(message);
});
