/** An agent that gets no CPU for a while must not blame the programs that it waits for. */

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, createServer as createSocketServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parseEventHandler } from "../../../src/agent/scripts/event-handler.ts";
import { ScriptRunner } from "../../../src/agent/scripts/script-runner.ts";
import { catchAsFailure, probeCommand, probeHttp, probeTcp } from "../../../src/checks/probes.ts";
import { ChildProcesses } from "../../../src/host/processes/child-processes.ts";
import { system } from "../../../src/host/system.ts";
import { AgentServices } from "../../../src/plugin-host/agent-services.ts";
import { Engine } from "../../../src/plugins/built-in/docker/engine.ts";
import { askSocket } from "../../../src/plugins/built-in/haproxy/runtime-socket.ts";
import { RecordingMetrics } from "../../../src/simulator/recorder.ts";
import { serfMember } from "../../support/fakes/members.ts";

const timeoutMs = 300;

/** Blocks this thread for longer than the time limit, in each turn of the event loop, until `work` has ended. */
function starved<T>(work: () => Promise<T>, firstStallMs = timeoutMs): Promise<T> {
  let next: NodeJS.Immediate;
  const stall = (stallMs = timeoutMs) => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, stallMs + 20);
    next = setImmediate(stall);
  };
  return new Promise<T>((resolve) => {
    setImmediate(() => resolve(work()));
    next = setImmediate(stall, firstStallMs);
  }).finally(() => clearImmediate(next));
}

async function startService() {
  const server = createServer((request, response) => request.url === "/hang" || response.end("ok"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

async function listenOnPath(server: Server) {
  const folder = mkdtempSync(join(tmpdir(), "serf-stall-"));
  const path = join(folder, "socket");
  await once(server.listen(path), "listening");
  onTestFinished(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });
  return path;
}

test.each([
  ["passes if the service answers", "/", { level: "passed", text: "HTTP 200" }],
  ["fails if the service hangs", "/hang", { level: "failed", text: "no answer in 300 ms" }],
])("the HTTP check of a starved agent %s", async (_, path, finding) => {
  const url = `http://127.0.0.1:${await startService()}${path}`;
  expect(await starved(catchAsFailure(() => probeHttp({ url, timeoutMs }, "200")))).toEqual(finding);
});

test("the TCP check of a starved agent passes if the service listens", async () => {
  const port = await startService();
  expect(await starved(() => probeTcp({ host: "127.0.0.1", port }, timeoutMs))).toMatchObject({ level: "passed" });
});

test("the command check of a starved agent passes if the command ends in time", async () => {
  const shell = (line: string, options = {}) => new ChildProcesses().run(system.shell(line), options);
  expect(await starved(() => probeCommand({ shell }, "sleep 0.1; echo fine", { timeoutMs }))).toEqual({
    level: "passed",
    text: "exit code 0",
  });
});

test("a starved agent reads the answer of HAProxy's socket", async () => {
  const server = createSocketServer((socket) => socket.on("error", () => {}).once("data", () => socket.end("done\n")));
  const path = await listenOnPath(server);
  expect(await starved(() => askSocket(path, "show info", timeoutMs))).toBe("done");
});

test("a starved agent reads the answer of the container engine", async () => {
  const path = await listenOnPath(createServer((_, response) => response.end('[{"Id": "a"}]')));
  const engine = new Engine(path, new AbortController().signal);
  expect(await starved(() => engine.list(), 5_000)).toMatchObject([{ Id: "a" }]);
});

test("a starved agent does not take a listening member for a silent one", async () => {
  const input = { address: "127.0.0.1", port: await startService(), timeoutMs };
  const services = new AgentServices({} as never);
  expect(await starved(() => services.serve({ name: "connect", input } as never))).toBe("accepted");
});

test("a starved agent does not report a time limit for a handler that has ended in time", async () => {
  const scripts = parseEventHandler("user=true");
  if ("problem" in scripts) throw new Error(scripts.problem);
  let end: () => void;
  const ended = new Promise<void>((resolve) => {
    end = resolve;
  });
  const runner = new ScriptRunner({
    scripts: scripts.map((script) => ({ ...script, limits: { timeoutMs, concurrency: 1 } })),
    self: () => serfMember("self"),
    logger: { enabled: () => true, log: (_, line) => line.includes("script output") && end() },
    metrics: new RecordingMetrics(),
  });
  await starved(() => {
    runner.handle({ kind: "user", name: "deploy", payload: Buffer.alloc(0), lamportTime: 1, coalesce: false });
    return ended;
  });
  expect([...runner.failures]).toEqual([]);
});
