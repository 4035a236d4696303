import { emptyBytes, utf8Encode } from "../../base/bytes.ts";
import { fnv1a } from "../../base/fnv1a.ts";
import type { RecentEvent } from "../push-pull-message.ts";

/** The number of consecutive Lamport times (a "run") that one checksum covers. */
export const timesPerRun = 32;
/** The limit on checksums in a digest, for 262,144 times. */
const runsMax = 8_192;
const headBytes = 8;
const sumBytes = 4;

/** The hash of an event, as push/pulls and snapshots use it. */
export function hashEvent(time: number, { name, payload }: Pick<RecentEvent, "name" | "payload">): number {
  return fnv1a(payload, fnv1a(utf8Encode(name), 0x811c9dc5 ^ (time % timesPerRun)) ^ payload.length);
}

/**
 * A checksum for each run of Lamport times. In a push/pull, the checksums show which user events a node lacks, without
 * a list of all events. docs/dev/PROTOCOL.md describes the format, under `EventSums`.
 */
export class EventDigest {
  private readonly times: number;
  private readonly runCount: number;
  /** The checksums, in a ring: the key is the run's number modulo `runCount`. */
  private readonly sums = new Map<number, { readonly run: number; sum: number }>();

  /** `times`: for how many Lamport times events are remembered. */
  constructor(times: number) {
    this.times = times;
    // The first and the last run may be incomplete.
    this.runCount = Math.ceil(times / timesPerRun) + 2;
  }

  /** Adds an event to the checksum of its run, or removes it if `sign` is -1. The order of events does not matter. */
  add(time: number, event: Pick<RecentEvent, "name" | "payload">, sign: 1 | -1 = 1): void {
    const run = Math.floor(time / timesPerRun);
    const sum = (this.sumOf(run) + sign * hashEvent(time, event)) >>> 0;
    this.sums.set(run % this.runCount, { run, sum });
  }

  /** The checksums of the times from about `from` to just before `to`. */
  encode(from: number, to: number): Uint8Array {
    const end = Math.ceil(to / timesPerRun);
    const first = Math.max(Math.floor(from / timesPerRun), this.firstRun(to), end - runsMax);
    if (first >= end) return emptyBytes;
    const bytes = new Uint8Array(headBytes + (end - first) * sumBytes);
    const view = new DataView(bytes.buffer);
    view.setFloat64(0, first * timesPerRun);
    for (let run = first; run < end; run++) view.setUint32(headBytes + (run - first) * sumBytes, this.sumOf(run));
    return bytes;
  }

  /**
   * Compares a received digest with this node's digest, up to the Lamport time `to`. Returns the first time of each run
   * that differs, or that comes after the end of the received digest. Undefined if the bytes are not a digest.
   */
  compare(received: Uint8Array, to: number): number[] | undefined {
    const count = Math.floor((received.length - headBytes) / sumBytes);
    if (count < 0 || count > runsMax) return undefined;
    const view = new DataView(received.buffer, received.byteOffset, received.length);
    const first = view.getFloat64(0) / timesPerRun;
    if (!Number.isSafeInteger(first) || first < 0) return undefined;
    const end = Math.ceil(to / timesPerRun);
    const differing: number[] = [];
    for (let run = Math.max(first, this.firstRun(to)); run < end; run++) {
      const index = run - first;
      const isSame = index < count && view.getUint32(headBytes + index * sumBytes) === this.sumOf(run);
      if (!isSame) differing.push(run * timesPerRun);
    }
    return differing;
  }

  /** The number of the oldest run that is still completely in the event buffer when the clock is at `to`. */
  private firstRun(to: number): number {
    return Math.max(0, Math.ceil((to - this.times) / timesPerRun));
  }

  private sumOf(run: number): number {
    const there = this.sums.get(run % this.runCount);
    return there?.run === run ? there.sum : 0;
  }
}
