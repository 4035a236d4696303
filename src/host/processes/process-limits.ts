/** The resource limits and the resource usage of this process. */

import { openSync, readdirSync, readFileSync, readSync } from "node:fs";
import { totalmem } from "node:os";
import { join } from "node:path";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

export interface Usage {
  readonly used: number;
  readonly limit: number;
}

/**
 * The descriptor of /proc/self/limits. It stays open after the first read. Reopening would fail if the open-file limit
 * were lowered below the number of open files.
 */
let limitsFile: number | undefined;
/** Enough for /proc/self/limits, which has about 1,300 bytes. */
const limitsBytesMax = 4_096;

/** Returns the limit for open files and sockets, or undefined if there is none or it is unknown, as outside Linux. */
export function readOpenFilesLimit(): number | undefined {
  try {
    limitsFile ??= openSync("/proc/self/limits", "r");
    const table = Buffer.alloc(limitsBytesMax);
    const bytes = readSync(limitsFile, table, 0, limitsBytesMax, 0);
    const [, soft] = /^Max open files\s+(\d+)/m.exec(table.toString("latin1", 0, bytes)) ?? [];
    return soft === undefined ? undefined : Number(soft);
  } catch {
    return undefined;
  }
}

/**
 * Returns the number of open files, or undefined if it is unknown. Counting opens one file itself. If that fails
 * because the open-file limit is reached, it returns `limit`.
 */
export function countOpenFiles(limit: number): number | undefined {
  try {
    return readdirSync("/proc/self/fd").length;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EMFILE" ? limit : undefined;
  }
}

/** Returns the resident memory in bytes, or undefined if it cannot be read, as at the open-file limit. */
export function readResidentBytes(): number | undefined {
  try {
    return process.memoryUsage.rss();
  } catch {
    return undefined;
  }
}

/**
 * Returns the part of the resident memory that the kernel cannot reclaim, in bytes. It excludes pages of the program
 * file. Only works on Linux.
 */
export function readAnonymousBytes(): number | undefined {
  try {
    const [, kib] = /^RssAnon:\s+(\d+) kB/m.exec(readFileSync("/proc/self/status", "utf8")) ?? [];
    return kib === undefined ? undefined : Number(kib) * 1_024;
  } catch {
    return undefined;
  }
}

/** Returns the memory limit of the container or service in bytes, or undefined if it may use the machine's total. */
export function readMemoryLimit(): number | undefined {
  const limit = process.constrainedMemory();
  return limit > 0 && limit < totalmem() ? limit : undefined;
}

/**
 * Returns how many threads and processes the container or service may have, as set by `--pids-limit` or `TasksMax`.
 * That is the lowest limit of its control group and of the groups above it. Returns Infinity if none is known.
 */
export function readTaskLimit(read = readIfPossible): number {
  const groups = read("/proc/self/cgroup");
  const groupOfV1 = /^\d+:pids:(.*)$/m.exec(groups)?.[1];
  const root = groupOfV1 === undefined ? "/sys/fs/cgroup" : "/sys/fs/cgroup/pids";
  const names = (groupOfV1 ?? /^0::(.*)$/m.exec(groups)?.[1] ?? "").split("/");
  // The first folder is the root. A container can have its own group mounted there, and lack the other folders.
  const folders = names.map((_, depth) => join(root, ...names.slice(0, depth + 1)));
  return Math.min(...folders.map((folder) => Number(read(join(folder, "pids.max"))) || Number.POSITIVE_INFINITY));
}

function readIfPossible(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/** Returns the used size and the limit of V8's heap, in bytes. */
export function readHeapUsage(): Usage {
  const { used_heap_size, heap_size_limit } = getHeapStatistics();
  return { used: used_heap_size, limit: heap_size_limit };
}

/** Returns the memory of this thread's JavaScript in bytes, including buffers and garbage that is not collected yet. */
export function readHeldBytes(): number {
  const { total_physical_size, external_memory } = getHeapStatistics();
  return total_physical_size + external_memory;
}

/**
 * Runs a full garbage collection, which can take several hundred milliseconds. V8 collects garbage only when memory is
 * allocated. A process that sheds load allocates little, so its unused memory would stay occupied for minutes.
 */
export function collectGarbage(): void {
  setFlagsFromString("--expose-gc");
  const collect: unknown = runInNewContext("globalThis.gc");
  if (typeof collect === "function") collect();
}

/** False if the child has no pipes because the open-file limit is reached. Node's types do not include this case. */
export function hasPipes({ stdin }: { readonly stdin: unknown }): boolean {
  return stdin !== undefined;
}
