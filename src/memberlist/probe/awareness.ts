import type { Metrics } from "../../base/host.ts";

/**
 * This node's own health (Lifeguard's local health multiplier). A slow or badly connected node misses acks through its
 * own fault. With a worse score, the node waits longer before it suspects others.
 *
 * The score is from 0 (healthy) to `multiplierMax - 1`. A `multiplierMax` of 1 turns this part of Lifeguard off.
 */
export class Awareness {
  private readonly scoreMax: number;
  private readonly metrics: Metrics;
  private current = 0;

  constructor(multiplierMax: number, metrics: Metrics) {
    this.scoreMax = multiplierMax - 1;
    this.metrics = metrics;
  }

  get score(): number {
    return this.current;
  }

  /** Worsens the score by a positive `delta`, improves it by a negative one. */
  applyDelta(delta: number): void {
    const score = Math.min(this.scoreMax, Math.max(0, this.current + delta));
    if (score === this.current) return;
    this.current = score;
    this.metrics.gauge("memberlist.health.score", score);
  }

  /** Lengthens a timeout according to the health score: by a factor from 1 (healthy) to `multiplierMax`. */
  scale(timeMs: number): number {
    return timeMs * (this.current + 1);
  }
}
