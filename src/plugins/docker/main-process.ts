import { readFileSync } from "node:fs";

/**
 * Whether this process is a live one of that container. False also where the agent cannot see it: in a container of its
 * own, or on another system than Linux.
 */
export function runsInContainer(pid: number, id: string): boolean {
  try {
    return readFileSync(`/proc/${pid}/cgroup`, "utf8").includes(id);
  } catch {
    return false;
  }
}
