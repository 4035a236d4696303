/** Keeps the handler reserved on a run's targets, and frees it at the end. */

import { setTimeout as sleep } from "node:timers/promises";
import { type RunRecord, type RunRequest, runHoldMs } from "../../rpc/runs.ts";
import { forEachTarget } from "./for-each-target.ts";
import type { SideLink } from "./side-link.ts";

const renewMs = runHoldMs / 5;
const renewDrainsMs = 500;
/** For one target that drains. With packet loss, a new connection is often quicker than one that waits for a repeat. */
const renewalsAtOnceMax = 8;
/** A larger batch would need too many connections for that. */
const smallBatchMax = 16;
/** A silent target must not delay the end of the command. Its hold lapses by itself. */
const silenceMs = 1_000;

export class Reservations {
  /** The targets whose drain must not lapse before their script starts. */
  readonly draining = new Set<string>();
  private readonly side: SideLink;
  private readonly request: RunRequest;
  private readonly stop: (reason: string) => void;
  private readonly holds = new Map<string, { readonly nonce: string; readonly sinceMs: number }>();
  private readonly renewing = new Map<string, Set<Promise<unknown>>>();
  private readonly timers: NodeJS.Timeout[] = [];
  private isOver = false;

  /** `stop` is called if a target says that the run is cancelled, or that another run has taken its handler. */
  constructor(side: SideLink, request: RunRequest, stop: (reason: string) => void) {
    this.side = side;
    this.request = request;
    this.stop = stop;
  }

  /** Takes the answer to a dry run. Targets of 0.3.0 hold nothing. */
  note(node: string, { Nonce: nonce }: RunRecord): void {
    if (nonce === "" || this.holds.has(node)) return;
    this.holds.set(node, { nonce, sinceMs: performance.now() });
    if (this.timers.length > 0) return;
    this.timers.push(setInterval(() => void this.renew([...this.holds.keys()]), renewMs).unref());
    this.timers.push(setInterval(() => void this.renew([...this.draining]), renewDrainsMs).unref());
  }

  /** The fields that show a target that the request is from the caller of its hold. */
  proofFor(Node: string): Pick<RunRequest, "HeldMs" | "Node" | "Nonce"> {
    const { nonce = "", sinceMs = performance.now() } = this.holds.get(Node) ?? {};
    return { HeldMs: Math.floor(performance.now() - sinceMs), Node, Nonce: nonce };
  }

  /** Resolves when all have answered, or none has for a second. */
  async release(verdictOf: (node: string) => RunRequest["Verdict"]): Promise<void> {
    this.isOver = true;
    for (const timer of this.timers) clearInterval(timer);
    let answers = 0;
    const all = forEachTarget([...this.holds.keys()], async (node) => {
      const Verdict = verdictOf(node);
      // A renewal that arrives later would make the hold anew.
      await Promise.all(this.renewing.get(node) ?? []);
      await this.side.ask({ ...this.request, ...this.proofFor(node), Action: "release", ...(Verdict && { Verdict }) });
      answers += 1;
    }).then(() => true);
    for (let before = -1; before < answers; ) {
      before = answers;
      if (await Promise.race([all, sleep(silenceMs, false, { ref: false })])) return;
    }
  }

  private renew(nodes: readonly string[]): Promise<void> {
    return forEachTarget(nodes, async (node) => {
      const open = this.renewing.get(node) ?? new Set();
      if (
        this.isOver ||
        open.size >= (this.draining.has(node) && nodes.length <= smallBatchMax ? renewalsAtOnceMax : 1)
      )
        return;
      const asked = this.side.ask({ ...this.request, ...this.proofFor(node), Action: "renew" });
      this.renewing.set(node, open.add(asked));
      const { Cancelled, Reason, Status } = await asked;
      open.delete(asked);
      if (Cancelled) this.stop(Status === "refused" ? `stopped, because ${node} is ${Reason}` : Reason);
    });
  }
}
