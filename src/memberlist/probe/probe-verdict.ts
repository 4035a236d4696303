import { unreachable } from "../../base/errors.ts";

/** One thing learnt while probing a member. */
export type Evidence =
  /** The member answered a packet, directly or through a relay. */
  | { readonly kind: "ack"; readonly atMs: number }
  /** A relay (a member that was asked to ping the target) reported that it got no ack either. */
  | { readonly kind: "nack" }
  /** The member answered a ping over TCP, after the UDP ping had failed. */
  | { readonly kind: "stream-ack" }
  /** The ping did not even leave this host. */
  | { readonly kind: "unsent" }
  /** The time for the whole probe is up. */
  | { readonly kind: "timeout" };

export type ProbeVerdict =
  /** Not decided yet. */
  | { readonly kind: "open" }
  /** `healthDelta` is what the probe says about this node's own health: see `Awareness`. */
  | { readonly kind: "alive"; readonly by: "packet" | "stream"; readonly healthDelta: number }
  | { readonly kind: "suspect"; readonly healthDelta: number };

/**
 * Decides whether a probed member is alive or suspect. An ack by packet ends the probe at once. An answer over a stream
 * counts only when the time is up, because until then an ack by packet may still arrive.
 *
 * The health deltas are Lifeguard's. A successful probe improves this node's score by one. After a failed probe, each
 * relay that did not send its nack makes the score worse, because this node did not reach that relay either. If no
 * nacks were expected, the failed probe worsens the score by one.
 */
export function decideProbe(evidence: readonly Evidence[], nacksExpected: number): ProbeVerdict {
  let sent = true;
  let nacks = 0;
  let streamAnswered = false;
  let timeUp = false;
  for (const item of evidence) {
    switch (item.kind) {
      case "ack":
        return { kind: "alive", by: "packet", healthDelta: sent ? -1 : 0 };
      case "nack":
        nacks += 1;
        break;
      case "stream-ack":
        streamAnswered = true;
        break;
      case "unsent":
        sent = false;
        break;
      case "timeout":
        timeUp = true;
        break;
      default:
        unreachable(item);
    }
  }
  if (!timeUp) return { kind: "open" };
  if (streamAnswered) return { kind: "alive", by: "stream", healthDelta: sent ? -1 : 0 };
  return { kind: "suspect", healthDelta: nacksExpected > 0 ? Math.max(0, nacksExpected - nacks) : 1 };
}
