/** The process plugin on the bench, with programs that really run. */

import { readFileSync } from "node:fs";
import { readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, test, vi } from "vitest";
import { plugin } from "../../../src/plugins/built-in/process/index.ts";
import { createPluginBench, type PluginBench } from "../../../src/plugins/runtime/bench.ts";
import { listenAtRefusedPort } from "../../support/network/refused-port.ts";
import { waitFor } from "../../support/wait-for.ts";

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  vi.unstubAllEnvs();
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

interface View {
  readonly name: string;
  readonly state: string;
  readonly pid?: number;
  readonly starts: number;
}

function benchOf(...programs: readonly object[]): PluginBench {
  const bench = createPluginBench(plugin, { fileOptions: { programs }, time: "real" });
  cleanups.push(() => bench.stop());
  return bench;
}

/** Health checks have to reach any port: this one is refused by Node's fetch. */
async function startServer(status = () => 200): Promise<{ readonly port: number; readonly asked: string[] }> {
  const asked: string[] = [];
  const server = createServer((request, response) => {
    asked.push(request.url ?? "");
    response.writeHead(status()).end();
  });
  const port = await listenAtRefusedPort(server);
  cleanups.push(() => {
    server.close();
    server.closeAllConnections();
  });
  return { port, asked };
}

const statusOf = (bench: PluginBench) => bench.action("status") as Promise<readonly View[]>;

async function until(bench: PluginBench, state: string): Promise<readonly View[]> {
  return waitFor(
    async () => {
      const views = await statusOf(bench);
      expect(views.map((view) => view.state).join(" ")).toBe(state);
      return views;
    },
    { what: `the programs to be ${state}`, witnesses: [{ describe: () => bench.log.join("\n") }] },
  );
}

const sleeper = { command: ["sleep", "1000"], check: "true", restart_min: "10ms" };

describe("process plugin", () => {
  test("the process plugin starts each program once the previous is ready, and stops them in reverse order", async () => {
    const gate = join(tmpdir(), `serf-ts-gate-${process.pid}`);
    cleanups.push(() => rm(gate, { force: true }));
    const trap = (name: string) => ["sh", "-c", `trap 'echo ${name} ends; exit 0' TERM; while :; do sleep 0.05; done`];
    const bench = benchOf(
      { ...sleeper, name: "db", command: trap("db"), check: `test -e ${gate}`, check_every: "100ms" },
      { ...sleeper, name: "web", command: trap("web") },
    );
    await bench.start();
    await until(bench, "starting waiting");
    expect([bench.tags, bench.status]).toEqual([{ ready: "false" }, "db starting, web waiting"]);
    await writeFile(gate, "");
    await until(bench, "ready ready");
    expect([bench.tags, bench.status]).toEqual([{ ready: "true" }, "db, web ready"]);
    await bench.stop();
    expect(bench.log.filter((line) => line.endsWith("ends"))).toEqual(["INFO web: web ends", "INFO db: db ends"]);
    expect(bench.tags).toEqual({});
  });

  test("the process plugin restarts a program that dies, and the ready tag is false meanwhile", async () => {
    const bench = await benchOf({ ...sleeper, name: "web", restart_min: "200ms" }).start();
    const [{ pid } = { pid: 0 }] = await until(bench, "ready");
    process.kill(pid!, "SIGKILL");
    await until(bench, "ended");
    expect([bench.tags, bench.problem]).toEqual([{ ready: "false" }, "web: ended with SIGKILL"]);
    await until(bench, "ready");
    expect([bench.tags, bench.problem]).toEqual([{ ready: "true" }, undefined]);
    expect((await bench.action("restart", "web")) as string).toBe("web is started again");
    expect(await until(bench, "ready")).toMatchObject([{ name: "web", starts: 3 }]);
    await expect(bench.action("restart", "wbe")).rejects.toThrow('there is no program "wbe"; there are: web');
  });

  test("a restart fails if the program cannot be started", async () => {
    const file = join(tmpdir(), `serf-ts-program-${process.pid}`);
    await writeFile(file, "#!/bin/sh\nexec sleep 1000\n", { mode: 0o755 });
    const bench = await benchOf({ name: "web", command: [file] }).start();
    await until(bench, "ready");
    await rm(file);
    await expect(bench.action("restart", "web")).rejects.toThrow(/^web: cannot start .*no such program/);
  });

  test("the agent leaves the cluster when a program with on_exit=leave exits", async () => {
    const bench = await benchOf({ name: "job", command: ["sh", "-c", "echo done; exit 3"], on_exit: "leave" }).start();
    await waitFor(() => bench.hasLeft, { what: "the agent to be asked to leave" });
    expect(bench.log).toEqual(
      expect.arrayContaining(["INFO job: done", "INFO job ended with 3: this node leaves the cluster"]),
    );
  });

  test("stopping the process plugin also ends the child processes of its programs", async () => {
    const script = "sleep 1000 & echo child $!; wait";
    const bench = await benchOf({ ...sleeper, name: "web", command: ["sh", "-c", script] }).start();
    const child = await waitFor(() => /child (\d+)/.exec(bench.log.join("\n")) ?? false, { what: "the child" });
    await bench.stop();
    await waitFor(() => !isRunning(Number(child[1])), { what: "the child to be gone" });
  });

  /** A shell that ends at the first signal, as `npm start` does, and a Node program as its child. */
  async function startWrapped(source: string, options = {}) {
    const script = `${source}; console.log("child", process.pid); setTimeout(() => {}, 60_000)`;
    const command = ["sh", "-c", '"$0" -e "$1"; true', process.execPath, script];
    const bench = await benchOf({ ...sleeper, name: "web", command, env: { FORCE_COLOR: "0" }, ...options }).start();
    const child = await waitFor(() => /child (\d+)/.exec(bench.log.join("\n")) ?? false, { what: "the child" });
    return { bench, child: Number(child[1]) };
  }

  const endings = {
    restart: (bench: PluginBench) => bench.action("restart", "web"),
    stop: (bench: PluginBench) => bench.stop(),
    crash: async (bench: PluginBench) => {
      process.kill((await statusOf(bench))[0]!.pid!, "SIGKILL");
      await waitFor(async () => (await statusOf(bench))[0]!.starts === 2, { what: "the second start" });
    },
  };

  test.each([
    ["restart", "SIGTERM"],
    ["restart", "SIGQUIT"],
    ["stop", "SIGTERM"],
    ["crash", "SIGTERM"],
  ] as const)("at a %s, the child of a wrapper gets one %s, and time to end", async (ending, signal) => {
    const save = `process.once("${signal}", () => setTimeout(() => process.exit(console.log("saved")), 900))`;
    const { bench, child } = await startWrapped(save, { stop_signal: signal, cwd: tmpdir() });
    await endings[ending](bench);
    expect(bench.log).toContain("INFO web: saved");
    expect(isRunning(child)).toBe(false);
  });

  test.each(["SIGINT", "SIGQUIT"])("a script's background job, which ignores %s, gets SIGTERM", async (signal) => {
    const job = "trap 'echo saved; exit' TERM; echo up; while :; do sleep 0.05; done";
    const command = ["sh", "-c", 'ulimit -c 0; sh -c "$0" & exec sleep 100', job];
    const bench = await benchOf({ ...sleeper, name: "web", command, stop_signal: signal }).start();
    await waitFor(() => bench.log.includes("INFO web: up"), { what: "the job" });
    await bench.stop();
    expect(bench.log).toContain("INFO web: saved");
  });

  test("a restart kills the child of a wrapper after stop_timeout", async () => {
    const { bench, child } = await startWrapped('process.on("SIGTERM", () => {})', { stop_timeout: "700ms" });
    await bench.action("restart", "web");
    expect(bench.log).toContain("WARN web: has not ended 700ms after SIGTERM: SIGKILL");
    expect(isRunning(child)).toBe(false);
  });

  test("a restart fails while another process has the port and passes the check, and succeeds afterwards", async () => {
    const other = createServer((_, response) => response.end());
    const port = await listenAtRefusedPort(other);
    cleanups.push(() => other.close());
    const command = [process.execPath, "-e", `net.createServer().listen(${port}, "127.0.0.1")`];
    const bench = await benchOf({ name: "web", command, check_tcp: String(port), restart_min: "1m" }).start();
    await until(bench, "ended");
    await expect(bench.action("restart", "web")).rejects.toThrow("web: ended with 1 again");
    other.close();
    expect(await bench.action("restart", "web")).toBe("web is started again");
  });

  test("the process plugin forwards signals, and passes arguments without shell expansion", async () => {
    const output = join(tmpdir(), `serf-ts-output-${process.pid}`);
    cleanups.push(() => rm(output, { force: true }));
    const script = "trap 'echo \"got $1\"' USR2; echo up; while :; do sleep 0.02; done";
    const command = ["sh", "-c", script, "sh", "$(id); `id` 'x' \"y\""];
    const bench = await benchOf({ ...sleeper, name: "web", command, output, signals: { SIGHUP: "SIGUSR2" } }).start();
    const lines = async () => (await readFile(output, "utf8")).split("\n");
    await waitFor(async () => (await lines()).includes("up"), { what: "the program to be up" });
    bench.signal("SIGHUP");
    await waitFor(async () => expect(await lines()).toContain("got $(id); `id` 'x' \"y\""), { what: "the signal" });
  });

  test("the process plugin checks programs over TCP and HTTP", async () => {
    let status = 503;
    const { port } = await startServer(() => status);
    const { check: _, ...rest } = sleeper;
    const bench = benchOf(
      { ...rest, name: "tcp", check_tcp: String(port) },
      { ...rest, name: "http", check_http: `http://127.0.0.1:${port}/health`, check_every: "100ms", check_failures: 1 },
    );
    await bench.start();
    await waitFor(() => expect(bench.problem).toBe("http: the check failed: HTTP 503"), { what: "the check to fail" });
    status = 302;
    await until(bench, "ready ready");
    status = 404;
    await until(bench, "ready unwell");
  });

  test("the HTTP checks of the process plugin ignore http_proxy", async () => {
    const { port, asked } = await startServer();
    vi.stubEnv("http_proxy", `http://127.0.0.1:${port}`);
    const { check: _, ...rest } = sleeper;
    const bench = await benchOf({ ...rest, name: "web", check_http: "http://web.invalid/" }).start();
    await waitFor(() => expect(bench.problem).toContain("web.invalid"), { what: "the name to be looked up" });
    expect(asked).toEqual([]);
  });

  test("the process plugin fails to start if a program does not exist", async () => {
    await expect(benchOf({ name: "web", command: ["/nowhere/web"] }).start()).rejects.toThrow("no such program");
  });
});

/** One that has ended and that nobody has reaped yet does not run. */
function isRunning(pid: number): boolean {
  try {
    return !/^\d+ \(.*\) Z/s.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    return false;
  }
}
