import type { Host, Timer } from "../../base/host.ts";
import { mark } from "../../base/marks.ts";

/** The shortest time between two syncs. The events of a burst share a sync. */
const syncIntervalMs = 20;
/** A disk that hangs must not stop the events, so they wait no longer than this. */
const syncWaitMsMax = 1_000;

/**
 * Holds back the reports of user events until the snapshot on disk lists those events. Otherwise an event whose handler
 * ends the process or reboots the machine would look missed after the restart, and run again.
 */
export class SyncGate {
  private readonly sync: (done: () => void) => void;
  private readonly host: Host;
  private readonly waiting: (() => void)[] = [];
  /** "stalled": a sync takes too long, and reports pass without one until it ends. */
  private state: "idle" | "due" | "syncing" | "stalled" | "stopped" = "idle";
  private timer: Timer | undefined;
  private syncedAtMs = Number.NEGATIVE_INFINITY;

  /** `sync` writes the waiting lines durably. It calls `done` once, even after a failure. */
  constructor(sync: (done: () => void) => void, host: Host) {
    this.sync = sync;
    this.host = host;
  }

  /** Calls `report` after the next sync. Reports keep their order. */
  pass(report: () => void): void {
    this.waiting.push(report);
    if (this.state === "stalled" || this.state === "stopped") this.release();
    else this.scheduleSync();
  }

  /** Releases all reports, because the node shuts down. */
  stop(): void {
    this.timer?.cancel();
    this.state = "stopped";
    this.release();
  }

  private scheduleSync(): void {
    if (this.state !== "idle" || this.waiting.length === 0) return;
    this.state = "due";
    const { clock, timers } = this.host;
    this.timer = timers.after(Math.max(0, this.syncedAtMs + syncIntervalMs - clock.monotonicMs()), () => this.begin());
  }

  private begin(): void {
    const count = this.waiting.length;
    this.state = "syncing";
    this.syncedAtMs = this.host.clock.monotonicMs();
    this.timer = this.host.timers.after(syncWaitMsMax, () => {
      mark("events do not wait for a stalled disk");
      this.state = "stalled";
      this.release();
    });
    this.sync(() => {
      if (this.state === "stopped") return;
      this.timer?.cancel();
      this.state = "idle";
      this.release(count);
      this.scheduleSync();
    });
  }

  private release(count = this.waiting.length): void {
    for (let left = count; left > 0; left--) this.waiting.shift()?.();
  }
}
