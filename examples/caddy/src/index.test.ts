/** Runs the plugin on a bench, against a real Caddy. It needs the program `caddy`. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, get, type IncomingMessage, type RequestListener, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createPluginBench } from "serf-ts/plugins";
import { plugin } from "./index.ts";

async function serve(listener?: RequestListener) {
  const server = createServer(listener).listen(0, "127.0.0.1").unref();
  await once(server, "listening");
  return { server, port: (server.address() as AddressInfo).port };
}

async function freePort(): Promise<number> {
  const { port, server } = await serve();
  await once(server.close(), "close");
  return port;
}

async function ask(port: number, path = "/"): Promise<string> {
  const [response] = (await once(get({ host: "127.0.0.1", port, path, agent: false }), "response")) as [
    IncomingMessage,
  ];
  return `${response.statusCode} ${await text(response)}`;
}

/** Resolves to a function that stops Caddy. */
async function startCaddy(context: TestContext, adminPort: number) {
  const home = mkdtempSync(join(tmpdir(), "caddy-"));
  const env = { PATH: process.env["PATH"], HOME: home };
  const caddy = spawn("caddy", ["run", "--config", "-"], { env, stdio: ["pipe", "ignore", "ignore"] });
  caddy.stdin.end(JSON.stringify({ admin: { listen: `127.0.0.1:${adminPort}` } }));
  const ended = once(caddy, "exit");
  const stop = async () => {
    caddy.kill("SIGKILL");
    await ended;
    rmSync(home, { recursive: true, force: true });
  };
  context.after(stop);
  while (!(await ask(adminPort, "/config/").catch(() => caddy.exitCode !== null))) await sleep(50);
  return stop;
}

async function setUp(context: TestContext) {
  const [adminPort, front] = [await freePort(), await freePort()];
  const stopCaddy = await startCaddy(context, adminPort);
  const held: ServerResponse[] = [];
  const web = await serve(({ url }, response) => (url === "/slow" ? held.push(response) : response.end("shop")));
  const member = { name: "web-1", address: "127.0.0.1", services: [{ name: "shop", port: web.port }] };
  const options = { service: "shop", listen: `127.0.0.1:${front}`, admin: `http://127.0.0.1:${adminPort}` };
  const bench = await createPluginBench(plugin, { options, members: [member] }).start();
  context.after(() => bench.stop());
  return { adminPort, bench, front, held, stopCaddy, web };
}

test("a removed instance gets no new request, and is reported until its last one has ended", async (context) => {
  const { bench, front, held, web } = await setUp(context);
  const server = { service: "shop", address: "127.0.0.1", port: web.port };
  assert.deepEqual([bench.status, bench.problem], ["1 server in 1 pool", undefined]);
  const slow = ask(front, "/slow");
  await once(web.server, "request");
  assert.deepEqual(await bench.servers(), [{ ...server, takesRequests: true, inFlight: 1 }]);
  bench.setMember({ name: "web-1", status: "left" });
  assert.deepEqual(await bench.servers(), [{ ...server, takesRequests: false, inFlight: 1 }]);
  assert.equal(await ask(front), "503 ");
  held[0]!.end("late");
  assert.equal(await slow, "200 late");
  assert.deepEqual(await bench.servers(), [{ ...server, takesRequests: false, inFlight: 0 }]);
});

test("a Caddy that has restarted gets its servers back", async (context) => {
  const { adminPort, bench, front, stopCaddy } = await setUp(context);
  await stopCaddy();
  assert.equal(await bench.servers(), "stopped");
  await startCaddy(context, adminPort);
  await bench.advance(2_000);
  assert.equal(await ask(front), "200 shop");
});
