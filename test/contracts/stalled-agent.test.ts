/** An agent that gets no CPU for a while must not blame the programs that it waits for. */

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, createServer as createSocketServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { failingOnError, probeCommand, probeHttp, probeTcp } from "../../src/checks/probes.ts";
import { Programs } from "../../src/host/programs.ts";
import { system } from "../../src/host/system.ts";
import { askSocket } from "../../src/plugins/haproxy/runtime-socket.ts";

const timeoutMs = 300;

/** Blocks this thread for longer than the time limit, in each turn of the event loop, until `work` has ended. */
function starved<T>(work: () => Promise<T>): Promise<T> {
  let next: NodeJS.Immediate;
  const stall = () => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, timeoutMs + 20);
    next = setImmediate(stall);
  };
  return new Promise<T>((resolve) => {
    setImmediate(() => resolve(work()));
    next = setImmediate(stall);
  }).finally(() => clearImmediate(next));
}

async function startService() {
  const server = createServer((request, response) => request.url === "/hang" || response.end("ok"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

test.each([
  ["passes if the service answers", "/", { level: "passed", text: "HTTP 200" }],
  ["fails if the service hangs", "/hang", { level: "failed", text: "no answer in 300 ms" }],
])("the HTTP check of a starved agent %s", async (_, path, finding) => {
  const url = `http://127.0.0.1:${await startService()}${path}`;
  expect(await starved(failingOnError(() => probeHttp({ url, timeoutMs }, "200")))).toEqual(finding);
});

test("the TCP check of a starved agent passes if the service listens", async () => {
  const port = await startService();
  expect(await starved(() => probeTcp({ host: "127.0.0.1", port }, timeoutMs))).toMatchObject({ level: "passed" });
});

test("the command check of a starved agent passes if the command ends in time", async () => {
  const shell = (line: string, options = {}) => new Programs().run(system.shell(line), options);
  expect(await starved(() => probeCommand({ shell }, "sleep 0.1; echo fine", { timeoutMs }))).toEqual({
    level: "passed",
    text: "exit code 0: fine",
  });
});

test("a starved agent reads the answer of HAProxy's socket", async () => {
  const folder = mkdtempSync(join(tmpdir(), "serf-stall-"));
  const path = join(folder, "admin.sock");
  const server = createSocketServer((socket) => socket.on("error", () => {}).once("data", () => socket.end("done\n")));
  await once(server.listen(path), "listening");
  onTestFinished(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });
  expect(await starved(() => askSocket(path, "show info", timeoutMs))).toBe("done");
});
