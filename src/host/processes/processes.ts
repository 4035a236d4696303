/** Knows other processes by what Linux shows of them, and ends all processes of a script. */

import { closeSync, constants, fstatSync, openSync, readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

export interface ProcessFacts {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  /** In ticks since the boot. With the id, it tells a process from a later one. */
  readonly started: string;
}

/** Linux's O_PATH: a descriptor that refers to a file without opening it. Node has no constant for it. */
export const keepOnly = 0x200000;
const pollMs = 25;
/** A process that waits for a disk dies only when that has answered. */
const killedMs = 2_000;

/** Reads a line of /proc/PID/stat. Returns undefined for another text, and for a process that has ended. */
export function parseProcess(stat: string): ProcessFacts | undefined {
  const [, pid, rest = ""] = /^(\d+) \(.*\) ([^ZX] .*)/s.exec(stat) ?? [];
  const [, parent, group, session, ...others] = rest.split(" ");
  const started = others[15];
  return started === undefined
    ? undefined
    : { pid: Number(pid), parent: Number(parent), group: Number(group), session: Number(session), started };
}

/** Returns "" if the process has ended, or hides that file. */
export function readOfProcess(pid: number | string, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "latin1");
  } catch {
    return "";
  }
}

/** Keeps the pipes that a process prints to open until this process exits, so that it gets no SIGPIPE. Reads nothing. */
export function holdOutputs(pid: number): void {
  for (const output of [1, 2]) {
    try {
      // Opening anything but a pipe, such as a device, could have an effect.
      const file = openSync(`/proc/${pid}/fd/${output}`, keepOnly);
      if (fstatSync(file).isFIFO()) openSync(`/proc/self/fd/${file}`, constants.O_RDONLY | constants.O_NONBLOCK);
      closeSync(file);
    } catch {
      // The process has ended, or has closed or hidden that output.
    }
  }
}

/** Returns undefined if the process has ended, and on other systems than Linux. */
export function findProcess(pid: number | string): ProcessFacts | undefined {
  return parseProcess(readOfProcess(pid, "stat"));
}

export function isRunning({ pid, started }: Pick<ProcessFacts, "pid" | "started">): boolean {
  return findProcess(pid)?.started === started;
}

/** Empty on other systems than Linux. */
export function listProcesses(): ProcessFacts[] {
  if (readOfProcess("self", "stat") === "") return [];
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => findProcess(pid) ?? []);
}

/** Changes when the machine boots, or the container starts anew. Empty if that is not known. */
export function bootIdentity(): string {
  const boot = readOfProcess("sys", "kernel/random/boot_id").trim();
  return boot && `${boot} ${findProcess(1)?.started ?? ""}`;
}

/**
 * Ends the processes of a session on Unix: by `signal`, and by SIGKILL after `graceMs` or when `hurry` fires. Resolves
 * to whether all are dead. Those of another user cannot be ended.
 */
export async function endSession(
  leader: number,
  graceMs: number,
  hurry: AbortSignal,
  signal: NodeJS.Signals = "SIGTERM",
): Promise<boolean> {
  const kill = (): void => void signalSession(leader, "SIGKILL");
  const killMs = performance.now() + graceMs;
  signalSession(leader, signal);
  hurry.addEventListener("abort", kill, { once: true });
  try {
    while (signalSession(leader, performance.now() < killMs ? 0 : "SIGKILL")) {
      if (performance.now() > killMs + killedMs) return false;
      await sleep(pollMs);
    }
    return true;
  } finally {
    hurry.removeEventListener("abort", kill);
  }
}

/** Returns "sh (712), sleep (713)", or "" if it has no processes. Their arguments can be secrets. */
export function describeSession(leader: number): string {
  const own = listProcesses().filter(({ session }) => session === leader);
  const names = own.slice(0, 8).map(({ pid }) => `${readOfProcess(pid, "comm").trim()} (${pid})`);
  return names.join(", ") || (signalSession(leader, 0) ? `process group ${leader}` : "");
}

/** Returns whether it has processes. Programs such as `timeout` leave the process group, but not the session. */
function signalSession(leader: number, signal: NodeJS.Signals | 0): boolean {
  const all = listProcesses();
  const own = all.filter(({ session }) => session === leader);
  // Other systems have no list, and `hidepid` hides the processes of other users.
  if (own.length === 0 && !all.some(({ pid }) => pid === 1)) return signalProcess(-leader, signal);
  return own.map(({ pid }) => signalProcess(pid, signal)).includes(true);
}

/** Returns whether the process exists. */
export function signalProcess(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}
