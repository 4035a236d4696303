/** The queued broadcasts that were sent equally often, sorted by length and then by id. */

interface Ranked {
  readonly bytes: number;
  /** Newer entries have higher ids. */
  readonly id: number;
}

const chunkLengthMax = 256;

/**
 * Keeps its entries in short arrays. One push/pull can queue an update for every member, and with a single array, each
 * update would move all the others.
 */
export class BroadcastTier<Entry extends Ranked> {
  /** There is always a chunk. It is empty only if it is the only one. */
  private readonly chunks: Entry[][] = [[]];

  list(): Entry[] {
    return this.chunks.flat();
  }

  insert(entry: Entry): void {
    const place = this.findChunk(entry.bytes, entry.id);
    const chunk = this.chunks[place]!;
    chunk.splice(countUpTo(chunk, entry.bytes, entry.id), 0, entry);
    if (chunk.length > chunkLengthMax) this.chunks.splice(place + 1, 0, chunk.splice(chunkLengthMax / 2));
  }

  /** Removes the last entry that is shorter than `bytes`, or as long and not newer than `id`. */
  takeLastUpTo(bytes: number, id: number): Entry | undefined {
    const place = this.findChunk(bytes, id);
    return this.takeAt(place, countUpTo(this.chunks[place]!, bytes, id) - 1);
  }

  takeFirst(): Entry | undefined {
    return this.takeAt(0, 0);
  }

  private takeAt(place: number, index: number): Entry | undefined {
    const chunk = this.chunks[place]!;
    if (index < 0 || index >= chunk.length) return undefined;
    // The entry is often the last one, and unlike `splice`, `pop` allocates nothing.
    const entry = index === chunk.length - 1 ? chunk.pop() : chunk.splice(index, 1)[0];
    if (chunk.length === 0 && this.chunks.length > 1) this.chunks.splice(place, 1);
    return entry;
  }

  /** Returns the index of the last chunk whose first entry passes `isUpTo`, or 0. */
  private findChunk(bytes: number, id: number): number {
    let low = 1;
    let high = this.chunks.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (isUpTo(this.chunks[middle]![0]!, bytes, id)) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}

function countUpTo(chunk: readonly Ranked[], bytes: number, id: number): number {
  let low = 0;
  let high = chunk.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isUpTo(chunk[middle]!, bytes, id)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Whether the entry is shorter than `bytes`, or as long and not newer than `id`. */
function isUpTo(entry: Ranked, bytes: number, id: number): boolean {
  return entry.bytes < bytes || (entry.bytes === bytes && entry.id <= id);
}
