/** Node's pool of threads, of which half can look up names. Node reads its size once, at the pool's first use. */

import { access, existsSync, readdirSync } from "node:fs";
import { readTaskLimit } from "../processes/process-limits.ts";

const variable = "UV_THREADPOOL_SIZE";
const wideSize = 16;
/**
 * The lowest limit of tasks under which the agent widens its pool. Node aborts without a message if it cannot start a
 * thread of the pool, and handlers and plugins need tasks too.
 */
const tasksForWidePoolMin = 64;
/** A program may have set the variable after the pool's start, so only the agent command trusts it. */
let poolSize = 4;

/** Returns how many lookups serf-ts may run at a time. One thread is left to a program that embeds a node. */
export function countLookupThreads(): number {
  return Math.max(1, Math.ceil(poolSize / 2) - 1);
}

/**
 * Starts the pool with more threads, unless the user has set its size or a low limit of tasks. Child processes do not
 * inherit the size.
 */
export function startWideThreadPool(): void {
  poolSize = Number(process.env[variable]) || poolSize;
  if (process.env[variable] !== undefined || readTaskLimit() < tasksForWidePoolMin) return;
  const before = countThreads();
  process.env[variable] = String(wideSize);
  access("/", () => undefined);
  delete process.env[variable];
  // With `node --import`, the pool has started before, and keeps its size.
  if (before === undefined || countThreads()! > before) poolSize = wideSize;
}

function countThreads(): number | undefined {
  return existsSync("/proc/self/task") ? readdirSync("/proc/self/task").length : undefined;
}
