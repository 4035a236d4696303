/** The largest time of the clock. HashiCorp Serf counts to 2^64. No real cluster reaches either limit. */
const lamportTimeMax = Number.MAX_SAFE_INTEGER - 1;

/**
 * A logical clock (Lamport 1978). It orders dependent messages, and needs no synchronized time. Serf has three such
 * clocks: for members, user events and queries. Each starts at 1, so that time 0 means "unknown".
 */
export class LamportClock {
  private now = 1;

  get time(): number {
    return this.now;
  }

  /**
   * Moves the clock beyond the time of a message. A node sends a message with the present time of the clock, and then
   * calls this for its own message, too.
   */
  witness(time: number): void {
    // The clock stops at `lamportTimeMax`, because larger numbers are not exact. Only a forged message gets that far.
    if (time >= this.now) this.now = Math.min(time + 1, lamportTimeMax);
  }
}
