/** Runs processes in a control group of their own, in which the kernel limits their memory or their number. */

import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const root = "/sys/fs/cgroup";
let groups = 0;

export interface ControlGroup {
  /** What goes before a command to run it there. It does not fork: the process keeps its id. */
  readonly exec: readonly string[];
  /** Removes the group, once its processes have ended. */
  close(): Promise<void>;
}

export function whyNoMemoryGroups(): string | undefined {
  const group = createMemoryGroup(64 << 20);
  void group?.close();
  return group === undefined ? "control groups cannot be made here" : undefined;
}

export function whyNoTaskGroups(): string | undefined {
  const group = createTaskGroup(64);
  void group?.close();
  return group === undefined ? "control groups cannot be made here" : undefined;
}

/** The kernel ends a process beyond the limit. Undefined where this machine or its rights do not allow the group. */
export function createMemoryGroup(limitBytes: number): ControlGroup | undefined {
  return createGroup("memory", "memory.limit_in_bytes", limitBytes);
}

/** Threads and processes count as tasks. Undefined where this machine or its rights do not allow the group. */
export function createTaskGroup(tasksMax: number): ControlGroup | undefined {
  return createGroup("pids", "pids.max", tasksMax);
}

function createGroup(controller: string, fileOfFirstVersion: string, limit: number): ControlGroup | undefined {
  const isFirstVersion = existsSync(join(root, controller, "tasks"));
  const folder = join(root, isFirstVersion ? controller : "", `serf-ts-${process.pid}-${++groups}`);
  try {
    if (!isFirstVersion && !readFileSync(join(root, "cgroup.subtree_control"), "utf8").includes(controller))
      return undefined;
    mkdirSync(folder);
    writeFileSync(join(folder, isFirstVersion ? fileOfFirstVersion : `${controller}.max`), String(limit));
  } catch {
    return undefined;
  }
  return {
    exec: ["sh", "-c", `echo $$ > ${join(folder, "cgroup.procs")} && exec "$@"`, "sh"],
    close: async () => rmdirSync(folder),
  };
}
