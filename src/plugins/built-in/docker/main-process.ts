import { readFileSync } from "node:fs";

/**
 * Whether the process `pid` is running in the container `id`. Also false if the agent cannot see the process, because
 * the agent runs in a container itself, or not on Linux.
 */
export function runsInContainer(pid: number, id: string): boolean {
  try {
    return readFileSync(`/proc/${pid}/cgroup`, "utf8").includes(id);
  } catch {
    return false;
  }
}
