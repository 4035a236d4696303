/** Waits for and ends processes that outlive their group's leader, as a server outlives `npm start` after SIGTERM. */

import type { ChildProcess } from "node:child_process";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { system } from "../system.ts";
import { listProcesses, readOfProcess, signalProcess } from "./processes.ts";

const pollMs = 100;

/** Resolves to whether the group has ended within `timeoutMs`. Call it after the group's leader has exited. */
export async function groupEndsIn({ pid }: ChildProcess, timeoutMs: number): Promise<boolean> {
  if (pid === undefined || !system.isUnix) return true;
  const untilMs = performance.now() + timeoutMs;
  while (hasProcesses(pid)) {
    if (performance.now() >= untilMs) return false;
    await sleep(pollMs);
  }
  return true;
}

/** Sends SIGTERM to the group's processes that ignore `signal`. A shell's background jobs ignore SIGINT. */
export function terminateIgnoring(leader: ChildProcess, signal: NodeJS.Signals): void {
  const all = listProcesses();
  // Only Linux shows which signals a process ignores. Elsewhere, any process of the group may be a background job.
  if (all.length === 0 && (signal === "SIGINT" || signal === "SIGQUIT")) system.signalGroup(leader, "SIGTERM");
  const signalBit = 1n << BigInt(constants.signals[signal] - 1);
  for (const { pid } of all.filter(({ group }) => group === leader.pid)) {
    const [, ignored = "0"] = /^SigIgn:\t([\da-f]+)$/m.exec(readOfProcess(pid, "status")) ?? [];
    if ((BigInt(`0x${ignored}`) & signalBit) !== 0n) signalProcess(pid, "SIGTERM");
  }
}

function hasProcesses(group: number): boolean {
  if (!signalProcess(-group, 0)) return false;
  // Signal 0 also succeeds for zombies, which remain in a container without an init process. `listProcesses` omits
  // zombies, but is empty on systems other than Linux.
  const all = listProcesses();
  return all.length === 0 || all.some((one) => one.group === group);
}
