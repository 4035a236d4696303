import { readOfProcess } from "./processes.ts";

/** Returns whether another process group has the foreground of this process's terminal. False if that is unknown. */
export function isBackgroundJob(): boolean {
  const [, own, foreground] = /.*\) \S \d+ (\d+) \d+ \S+ (\S+)/s.exec(readOfProcess("self", "stat")) ?? askPs() ?? [];
  return Number(foreground) > 0 && foreground !== own;
}

/** For systems without /proc. Importing node:child_process would slow the start of every command. */
function askPs(): RegExpExecArray | null {
  const { spawnSync } = process.getBuiltinModule("node:child_process");
  const { stdout } = spawnSync("/bin/ps", ["-o", "pgid=", "-o", "tpgid=", "-p", String(process.pid)]);
  return /(\d+) +(\S+)/.exec(String(stdout));
}
