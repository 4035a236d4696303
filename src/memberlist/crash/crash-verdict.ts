import { unreachable } from "../../base/errors.ts";

/** A piece of evidence about a member whose host is up and whose process may have exited. Times are monotonic. */
export type CrashEvidence =
  /**
   * The host refused a connection, so no process listens there. The kernel accepts connections for a slow or stopped
   * process.
   */
  | { readonly kind: "refused"; readonly atMs: number }
  /** The member `by` cannot reach the target either: it sent a nack, or suspects the target. */
  | { readonly kind: "confirmed"; readonly by: string }
  /** This node has announced its suspicion, so that the member can refute. */
  | { readonly kind: "suspected"; readonly atMs: number }
  /** The member showed a sign of life: an ack, an answer over a stream, any packet, or a newer alive message. */
  | { readonly kind: "life" }
  /** A connection was neither refused nor answered: the process may be slow, stopped or out of reach. */
  | { readonly kind: "doubt" };

export interface CrashRules {
  /** A crash verdict needs at least this time between the first and the last refused connection. */
  readonly dwellMs: number;
  /** A crash verdict needs at least this time after the suspicion was announced, so that the member can refute. */
  readonly noticeMs: number;
  /** The number of other members that must confirm; at least 1. */
  readonly confirmations: number;
}

export type CrashVerdict =
  | { readonly kind: "open" }
  /** Other members cannot reach the target either. The caller must announce a suspicion. */
  | { readonly kind: "suspect" }
  | { readonly kind: "crashed"; readonly confirmations: number }
  /** The member is alive, or a crash is not certain. The ordinary probes decide whether it has failed. */
  | { readonly kind: "cleared"; readonly by: "life" | "doubt" };

/**
 * Decides whether a member has crashed. Any "life" or "doubt" evidence gives the verdict "cleared". A crash needs all
 * of these conditions, each of which prevents one kind of false report:
 *
 * - The host must refuse connections, because slow and stopped processes do not.
 * - The host must refuse at the start and the end of `dwellMs`, because the process may be restarting.
 * - Other members must fail to reach the member too, because a firewall may block this node alone.
 * - The member must have had time to refute, because packet loss may have misled the other members.
 */
export function decideCrash(evidence: readonly CrashEvidence[], rules: CrashRules): CrashVerdict {
  let firstRefusedMs: number | undefined;
  let lastRefusedMs = Number.NEGATIVE_INFINITY;
  let suspectedMs: number | undefined;
  const confirmers = new Set<string>();
  for (const item of evidence) {
    switch (item.kind) {
      case "life":
      case "doubt":
        return { kind: "cleared", by: item.kind };
      case "refused":
        firstRefusedMs ??= item.atMs;
        lastRefusedMs = item.atMs;
        break;
      case "confirmed":
        confirmers.add(item.by);
        break;
      case "suspected":
        suspectedMs ??= item.atMs;
        break;
      default:
        unreachable(item);
    }
  }
  if (firstRefusedMs === undefined || confirmers.size < Math.max(1, rules.confirmations)) return { kind: "open" };
  if (suspectedMs === undefined) return { kind: "suspect" };
  const dwelt = lastRefusedMs - firstRefusedMs >= rules.dwellMs;
  const noticed = lastRefusedMs - suspectedMs >= rules.noticeMs;
  return dwelt && noticed ? { kind: "crashed", confirmations: confirmers.size } : { kind: "open" };
}
