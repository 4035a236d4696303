/** What a reader remembers of a service between two reviews, so that no status hides an outage for long. Pure. */

import type { ObservedService } from "./observed-service.ts";
import type { Previous, ServiceStatus } from "./status.ts";

/** A longer start is an outage, even after planned work. A first start has no limit. */
const startMsMax = 600_000;

export interface ServiceMemory {
  previous: Previous;
  hasServed?: boolean;
  startingSinceMs?: number | undefined;
  /** The number of instances that were paused while another was active. Their pause makes no outage a planned one. */
  spares?: number;
}

/** Call it before the status is computed. An outage is planned only if one more instance is paused. */
export function rememberInstances(memory: ServiceMemory, { instances }: ObservedService): void {
  const paused = instances.filter(({ pause }) => pause !== undefined).length;
  const hasActive = paused < instances.length;
  memory.spares = hasActive || paused <= (memory.spares ?? 0) ? paused : 0;
  if (!hasActive && memory.spares > 0) memory.previous = "lost";
  else if (memory.previous === "lost") memory.previous = "down";
  memory.hasServed ||= instances.some(({ serving }) => serving);
}

export function rememberStatus(memory: ServiceMemory, status: ServiceStatus | undefined, nowMs: number): void {
  memory.startingSinceMs = status?.code === "starting" ? (memory.startingSinceMs ?? nowMs) : undefined;
  const hangs = memory.hasServed && nowMs - (memory.startingSinceMs ?? nowMs) >= startMsMax;
  memory.previous = hangs ? "down" : nextPrevious(status, memory.previous);
}

function nextPrevious(found: ServiceStatus | undefined, previous: Previous): Previous {
  if (found === undefined) return "retired";
  const { code, status } = found;
  // An instance is back, so its next absence is not a retirement.
  if (status === "unknown") return isWithdrawn(previous) || previous === "left" ? "unknown" : previous;
  if (status === "maintenance") return code === "maintenance" ? "maintenance" : "drained";
  if (status !== "down") return "up";
  if (previous === "lost") return previous;
  return code === "left" ? "left" : "down";
}

/** Whether an operator has taken the service out, so that its absence is not an outage. */
export function isWithdrawn(previous: Previous): boolean {
  return previous === "maintenance" || previous === "retired";
}
