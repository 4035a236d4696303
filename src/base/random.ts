import type { Random } from "./host.ts";

/** Converts uniform 32-bit integers into the numbers that `Random` defines. Subclasses provide the integers. */
export abstract class Uint32Random implements Random {
  /** Returns a uniform integer in [0, 2^32). */
  protected abstract nextUint32(): number;

  abstract fill(target: Uint8Array): Uint8Array;

  below(bound: number): number {
    // Draw again at or above the largest multiple of `bound`, because those numbers would favour small results.
    const limit = 0x1_0000_0000 - (0x1_0000_0000 % bound);
    let drawn = this.nextUint32();
    while (drawn >= limit) drawn = this.nextUint32();
    return drawn % bound;
  }

  fraction(): number {
    // A double has 53 bits of precision. Take 27 bits from one draw and 26 from another, and divide by 2^53.
    const high = this.nextUint32() >>> 5;
    const low = this.nextUint32() >>> 6;
    return (high * 0x400_0000 + low) / 0x20_0000_0000_0000;
  }
}
