/** Keeps this node or a service out of its pools before its turn in a run, but only while the run's caller keeps asking for it. */

import type { Host, Timer } from "../../base/host.ts";
import type { OwnTags } from "../services/own-tags.ts";

interface DrainDeps {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly tags: Pick<OwnTags, "announce" | "beginDrain" | "endDrain">;
}

interface Drain {
  /** Infinity until the members have been told. */
  sinceMs: number;
  timer?: Timer;
}

export class HeldDrains {
  private readonly host: DrainDeps["host"];
  private readonly tags: DrainDeps["tags"];
  private readonly drains = new Map<string, Drain>();

  constructor({ host, tags }: DrainDeps) {
    this.host = host;
    this.tags = tags;
  }

  has(id: string): boolean {
    return this.drains.has(id);
  }

  lastedMs(id: string): number {
    return Math.max(0, this.host.clock.monotonicMs() - (this.drains.get(id)?.sinceMs ?? Infinity));
  }

  /** Does nothing if it has begun. Rejects if the tags have no room, or cannot be sent. */
  async begin(id: string, leaseMs: number, service?: string): Promise<void> {
    if (this.has(id)) return;
    this.tags.beginDrain(id, service);
    const drain: Drain = { sinceMs: Infinity };
    this.drains.set(id, drain);
    this.extend(id, leaseMs);
    await this.tags.announce().catch((error: unknown) => {
      this.end(id);
      throw error;
    });
    drain.sinceMs = this.host.clock.monotonicMs();
  }

  /** Does nothing if it has ended. */
  extend(id: string, leaseMs: number): void {
    const drain = this.drains.get(id);
    drain?.timer?.cancel();
    if (drain !== undefined) drain.timer = this.host.timers.after(leaseMs, () => this.end(id));
  }

  end(id: string): void {
    if (!this.handOver(id)) return;
    this.tags.endDrain(id);
    // After a timeout, the node has the tags and continues to send them.
    this.tags.announce().catch(() => undefined);
  }

  /** Leaves the drain to the run that starts now. Returns false if there is none. */
  handOver(id: string): boolean {
    this.drains.get(id)?.timer?.cancel();
    return this.drains.delete(id);
  }

  stop(): void {
    for (const id of [...this.drains.keys()]) this.handOver(id);
  }
}
