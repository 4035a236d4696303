// Runs tests, examples or benchmarks so that nothing of them stays, also after Ctrl-C. Each run has its own temporary
// folder. Its processes inherit the folder's name, and that identifies those that are left at the end.

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { root } from "./clone.mjs";

/** The time from SIGTERM to SIGKILL. A container engine needs it to remove its containers. */
const graceMs = 10_000;

/** Runs Node with these parameters in the clone, and resolves to the exit code. */
export function runContained(...parameters) {
  return contain(async (env, signal) => {
    const child = spawn(process.execPath, parameters, { cwd: root, env, stdio: "inherit" });
    // A terminal sends Ctrl-C to the child too, which may then be saving its results.
    signal.addEventListener("abort", () => setTimeout(() => child.kill(), 2_000).unref());
    const [code] = await once(child, "exit");
    return code ?? 1;
  });
}

/**
 * Calls `work` with the environment for its processes and a signal for interruptions, then cleans up. Resolves to the
 * exit code of `work`, or to that of the interruption.
 */
export async function contain(work) {
  const folder = mkdtempSync(join(tmpdir(), "serf-"));
  // As in /tmp, because some programs continue as another user.
  chmodSync(folder, 0o1777);
  const interruption = new AbortController();
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"])
    process.on(name, () => interruption.abort(128 + constants.signals[name]));
  try {
    const code = await work(environmentFor(folder), interruption.signal);
    return interruption.signal.reason ?? code;
  } finally {
    await endProcesses(folder);
    removeNamespaces();
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

/**
 * Leaves out the settings for the user's own agent, such as SERF_RPC_ADDR. Also leaves out extra certificates, which
 * add 0.1 s to each start of Node.
 */
function environmentFor(folder) {
  const kept = Object.entries(process.env).filter(([name]) => !/^SERF_(?!TS_)|^NODE_EXTRA_CA_CERTS$/.test(name));
  return {
    ...Object.fromEntries(kept),
    TMPDIR: folder,
    CHROME_CONFIG_HOME: folder,
    XDG_DATA_HOME: folder,
    XDG_STATE_HOME: folder,
    XDG_CACHE_HOME: join(root, "out/cache"),
  };
}

async function endProcesses(folder) {
  const killAtMs = performance.now() + graceMs;
  let left = findProcesses(folder, []);
  signalAll(left, "SIGTERM");
  signalAll(left, "SIGCONT");
  while (left.length > 0) {
    if (performance.now() > killAtMs + graceMs) throw new Error(`These processes do not end: ${left.join(", ")}`);
    if (performance.now() > killAtMs) signalAll(left, "SIGKILL");
    await sleep(50);
    left = findProcesses(folder, left);
  }
}

/** The ids of the run's processes, of the `known` ones that still run, and of their descendants. Needs Linux. */
function findProcesses(folder, known) {
  const all = list("/proc")
    .filter((name) => /^\d+$/.test(name))
    .flatMap(readProcess);
  const found = new Set(
    all.filter(({ pid, origin }) => origin.includes(folder) || known.includes(pid)).map(({ pid }) => pid),
  );
  for (const id of found) for (const { pid, parent } of all) if (parent === id) found.add(pid);
  return [...found];
}

function readProcess(pid) {
  const read = (file) => {
    try {
      return readFileSync(`/proc/${pid}/${file}`, "utf8");
    } catch {
      return ""; // it has ended, or belongs to another user
    }
  };
  const [, state = "Z", parent] = /^.*\) (\S) (\d+)/s.exec(read("stat")) ?? [];
  if (state === "Z") return [];
  // nginx overwrites its environment with a title, which names its configuration file.
  const title = read("cmdline");
  const origin = title.startsWith("nginx: ") ? title : (/(?:^|\0)TMPDIR=([^\0]*)/.exec(read("environ"))?.[1] ?? "");
  return [{ pid, parent, origin }];
}

function signalAll(pids, signal) {
  for (const pid of pids) {
    try {
      process.kill(Number(pid), signal);
    } catch {
      // The next search shows whether it has ended.
    }
  }
}

/** Network namespaces of tests have the id of their process in their name: see test/support/network/netns.ts. */
function removeNamespaces() {
  for (const name of list("/run/netns")) {
    const [, pid] = /^serf-ts-(\d+)-/.exec(name) ?? [];
    if (pid !== undefined && !existsSync(`/proc/${pid}`)) spawnSync("ip", ["netns", "delete", name]);
  }
}

function list(folder) {
  return existsSync(folder) ? readdirSync(folder) : [];
}
