/** Node's pool of threads, of which half can look up names. Node reads its size once, at the pool's first use. */

import { access } from "node:fs";

const variable = "UV_THREADPOOL_SIZE";
let poolSize = Number(process.env[variable]) || 4;

/** Returns how many lookups serf-ts may run at a time. One thread is left to a program that embeds a node. */
export function countLookupThreads(): number {
  return Math.max(1, Math.ceil(poolSize / 2) - 1);
}

/** Starts the pool with eight threads, unless the user has set its size. Child processes do not inherit this. */
export function startWideThreadPool(): void {
  if (process.env[variable] !== undefined) return;
  poolSize = 8;
  process.env[variable] = String(poolSize);
  access("/", () => undefined);
  delete process.env[variable];
}
