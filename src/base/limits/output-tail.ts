/** Counts the bytes of an output, and keeps only its last `bytesMax` bytes. */
export class OutputTail {
  totalBytes = 0;
  private readonly bytesMax: number;
  /** Grows to twice the limit, so that the kept bytes are rarely moved. */
  private buffer = new Uint8Array(0);
  private length = 0;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  get isCut(): boolean {
    return this.totalBytes > this.bytesMax;
  }

  append(chunk: Uint8Array): void {
    this.totalBytes += chunk.length;
    const added = chunk.subarray(Math.max(0, chunk.length - this.bytesMax));
    if (this.length + added.length > this.buffer.length) {
      const kept = this.last(this.bytesMax - added.length);
      const size = 2 * (kept.length + added.length);
      if (size > this.buffer.length) this.buffer = new Uint8Array(size);
      this.buffer.set(kept);
      this.length = kept.length;
    }
    this.buffer.set(added, this.length);
    this.length += added.length;
  }

  /** Returns a copy of the last `bytesMax` bytes of the output. */
  bytes(): Uint8Array {
    return this.last(this.bytesMax).slice();
  }

  private last(count: number): Uint8Array {
    return this.buffer.subarray(Math.max(0, this.length - count), this.length);
  }
}
