import { existsSync, readdirSync, readFileSync } from "node:fs";
import { waitFor } from "../wait-for.ts";

/**
 * Waits until no thread of a process has work, or the process has ended. HashiCorp's agent prints its start message
 * before it catches signals, and only its rest shows that it has got that far. Without /proc, this returns at once.
 */
export async function untilIdle(pid: number): Promise<void> {
  const isIdle = () => {
    if (!existsSync(`/proc/${pid}`)) return true;
    // A thread can wake another one during a look. The counts of their switches then differ in the next look.
    const threads = readThreads(pid);
    return !/State:\s[RD]/.test(threads) && threads === readThreads(pid);
  };
  await waitFor(isIdle, { what: `process ${pid} to be idle`, intervalMs: 5 });
}

function readThreads(pid: number): string {
  return readdirSync(`/proc/${pid}/task`)
    .flatMap((id) => readFileSync(`/proc/${pid}/task/${id}/status`, "utf8").match(/^(State|\w+_switches):.*/gm))
    .join("\n");
}
