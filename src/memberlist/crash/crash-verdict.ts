import { unreachable } from "../../base/errors.ts";

/** A piece of evidence about a member whose host is up and whose process may be gone. Times are monotonic. */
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
  /** The minimum time between the first and the last refusal. */
  readonly dwellMs: number;
  /** The minimum time that the member had to refute. */
  readonly noticeMs: number;
  /** The number of other members that must confirm; at least 1. */
  readonly confirmations: number;
}

export type CrashVerdict =
  | { readonly kind: "open" }
  /** Other members cannot reach the target either. The caller must announce a suspicion. */
  | { readonly kind: "suspect" }
  | { readonly kind: "crashed"; readonly confirmations: number }
  /** The member is alive, or a crash is not certain. The ordinary probes decide about it. */
  | { readonly kind: "cleared"; readonly by: "life" | "doubt" };

/**
 * Decides whether a member has crashed. One sign of life, or one doubt, clears it. Each rule prevents one kind of false
 * report:
 *
 * - The host must refuse connections, since slow and stopped processes do not.
 * - It must do so at the start and the end of the dwell time, since the process may be restarting.
 * - Other members must confirm it, since a firewall may block this node alone.
 * - The member must have had time to refute, since the others may be wrong because of packet loss.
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
