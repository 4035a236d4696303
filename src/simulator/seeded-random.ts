import { Uint32Random } from "../base/random.ts";

/**
 * The generator sfc32 (Small Fast Counting, by Chris Doty-Humphrey). The same seed gives the same numbers on every
 * machine. It is not safe for real keys.
 */
export class SeededRandom extends Uint32Random {
  private a: number;
  private b: number;
  private c: number;
  private counter = 1;

  /** `seed` can be any number. Generators with the same seed and different values of `stream` are independent. */
  constructor(seed: number, stream = 0) {
    super();
    this.a = seed >>> 0;
    this.b = Math.floor(seed / 0x1_0000_0000) >>> 0;
    this.c = stream >>> 0;
    // Discard the first numbers, because they are similar for similar seeds.
    for (let round = 0; round < 20; round++) this.nextUint32();
  }

  fill(target: Uint8Array): Uint8Array {
    let word = 0;
    for (let i = 0; i < target.length; i++) {
      word = i % 4 === 0 ? this.nextUint32() : word >>> 8;
      target[i] = word;
    }
    return target;
  }

  protected nextUint32(): number {
    const result = (((this.a + this.b) | 0) + this.counter) | 0;
    this.counter = (this.counter + 1) | 0;
    this.a = this.b ^ (this.b >>> 9);
    this.b = (this.c + (this.c << 3)) | 0;
    this.c = (((this.c << 21) | (this.c >>> 11)) + result) | 0;
    return result >>> 0;
  }
}
