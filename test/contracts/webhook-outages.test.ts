/** The outages of the webhook plugin, in virtual time and with real HTTP on loopback. */

import { once } from "node:events";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Plugin } from "../../src/plugins/plugin.ts";
import { type BenchMember, createPluginBench, type PluginBench } from "../../src/plugins/runtime/bench.ts";
import { plugin } from "../../src/plugins/webhook/index.ts";

/** Each entry of `urls` gets the path of its name. The path /refuses answers 404. */
async function setUp(...urls: { readonly name: string; readonly [key: string]: unknown }[]) {
  const received: { path: string | undefined; type: string | undefined; text: string }[] = [];
  const server = createServer(async (message, response) => {
    let text = "";
    for await (const chunk of message) text += chunk;
    received.push({ path: message.url, type: message.headers["content-type"], text });
    response.writeHead(message.url === "/refuses" ? 404 : 200).end();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const folder = await mkdtemp(join(tmpdir(), "serf-ts-outages-"));
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(async () => {
    vi.useRealTimers();
    server.close();
    server.closeAllConnections();
    await rm(folder, { recursive: true });
  });
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const fileOptions = { urls: urls.map((entry) => ({ ...entry, url: `${base}/${entry.name}` })) };
  // The bench's own folder does not outlast a restart.
  const lasting: typeof plugin = {
    ...plugin,
    start: (context) => plugin.start({ ...context, dataDirectory: async () => folder }),
  };
  const start = (member: BenchMember) =>
    createPluginBench(lasting as Plugin, { fileOptions, members: [member] }).start();
  return { folder, received, start };
}

async function pass(bench: PluginBench, seconds: number): Promise<void> {
  for (let passed = 0; passed < seconds; passed += 2) {
    vi.setSystemTime(Date.now() + 2000);
    await bench.advance(2000);
  }
}

function web(verdict: "up" | "down", name = "web-1"): BenchMember {
  return { name, instances: [{ service: "shop", id: "shop", port: 80, verdict }] };
}

test("an outage is posted once across a restart, and only to URLs that ask for it", async () => {
  const { folder, received, start } = await setUp({ name: "default" }, { name: "asks", events: ["outage"] });
  const first = await start(web("down"));
  await pass(first, 58);
  expect(received).toEqual([]);
  await pass(first, 4);
  expect(first.status).toBe("2 URLs: 1 sent, 0 waiting, 0 dropped; down: shop");
  await first.stop();
  const second = await start(web("down"));
  await pass(second, 70);
  second.setMember(web("up"));
  await pass(second, 24);
  await second.stop("removed");
  expect(received.map(({ path, text }) => [path, JSON.parse(text)])).toMatchObject([
    ["/asks", { kind: "service-down", service: "shop", cause: "no instance works (check fails on web-1)" }],
    ["/default", { kind: "member-update" }],
    ["/asks", { kind: "service-up", service: "shop", down_seconds: 132 }],
  ]);
  expect(await readdir(folder)).toEqual([]);
});

test("a member's name in an outage notifies nobody", async () => {
  const { received, start } = await setUp({ name: "chat", format: "slack", events: ["outage"] });
  const bench = await start(web("down", "<!channel>"));
  await pass(bench, 62);
  await bench.stop();
  expect(received.map(({ text }) => JSON.parse(text).text)).toEqual([
    "shop is down: no instance works (check fails on &lt;!channel&gt;)",
  ]);
});

test("the action test posts at once, as plain text for ntfy", async () => {
  const { received, start } = await setUp({ name: "phone", format: "ntfy", events: ["outage"] });
  const bench = await start(web("up"));
  expect(await bench.action("test")).toBe("phone: accepted");
  expect(received).toEqual([
    { path: "/phone", type: "text/plain; charset=utf-8", text: "test from self: posts of serf-ts arrive here" },
  ]);
  await bench.stop();
});

test("the action test fails if a URL refuses the post", async () => {
  const { start } = await setUp({ name: "ci" }, { name: "refuses" });
  const bench = await start(web("up"));
  await expect(bench.action("test")).rejects.toThrow("ci: accepted; refuses: HTTP 404");
  await bench.stop();
});
