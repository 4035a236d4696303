/**
 * The moving median of the round-trip times to each node. It ignores a single slow answer, which usually comes from a
 * busy machine.
 */
export class LatencyFilter {
  /** The samples by node, newest last. */
  private readonly samples = new Map<string, number[]>();
  private readonly window: number;

  /** `window` is the number of samples for each node, at least 1. */
  constructor(window: number) {
    this.window = window;
  }

  /**
   * Adds a round-trip time to the node's samples and returns their median. For an even number of samples, the median is
   * the larger of the two middle values, as in HashiCorp Serf.
   */
  filter(node: string, seconds: number): number {
    const kept = this.samples.get(node) ?? [];
    if (kept.length === 0) this.samples.set(node, kept);
    kept.push(seconds);
    if (kept.length > this.window) kept.shift();
    return kept.toSorted((a, b) => a - b)[Math.floor(kept.length / 2)]!;
  }

  forget(node: string): void {
    this.samples.delete(node);
  }
}
