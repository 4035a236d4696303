/**
 * The handlers that rolling runs have reserved on this node. It is no lock of the cluster: each target decides for
 * itself. A hold lapses unless its caller renews it.
 */

import { runHoldMs } from "../../rpc/runs.ts";
import type { StoredRun } from "./run-records.ts";

/** Lapsed holds stay for a caller that comes back, until there are this many holds. */
const holdsMax = 256;

export interface Hold {
  readonly id: string;
  readonly name: string;
  readonly user: string;
  readonly from: string;
  readonly targets: number;
  readonly deploy?: StoredRun["deploy"];
  /** The secret that proves the caller of the run. */
  readonly nonce: string;
  /** In milliseconds since 1970. */
  readonly sinceMs: number;
  signer: string;
  /** Whether it keeps other runs out. For a handler with signers that needs a signature, or any member could block it. */
  blocks: boolean;
  /** This process has made the nonce, and no signed order has used it. */
  takesOrder: boolean;
}

export class Holds {
  private readonly nowMs: () => number;
  /** By the ID of the run, least recently renewed first. */
  private readonly holds = new Map<string, { readonly hold: Hold; readonly untilMs: number }>();

  /** The clock is monotonic. */
  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  /** Also returns a hold that has lapsed. */
  get(id: string): Hold | undefined {
    return this.holds.get(id)?.hold;
  }

  /** Returns the holds that keep other runs out now. */
  live(): Hold[] {
    return [...this.holds.values()].flatMap(({ hold, untilMs }) => (hold.blocks && this.nowMs() < untilMs ? hold : []));
  }

  isLive(id: string): boolean {
    return this.live().some((hold) => hold.id === id);
  }

  /** Adds or renews a hold. */
  keep(hold: Hold): void {
    this.holds.delete(hold.id);
    this.holds.set(hold.id, { hold, untilMs: this.nowMs() + runHoldMs });
    if (this.holds.size <= holdsMax) return;
    const live = new Set(this.live());
    const all = [...this.holds.values()].map((entry) => entry.hold);
    this.holds.delete((all.find((one) => !live.has(one)) ?? all[0]!).id);
  }

  release(id: string): void {
    this.holds.delete(id);
  }
}
