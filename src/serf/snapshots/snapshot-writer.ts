import { utf8Encode } from "../../base/bytes.ts";
import type { Host, StoredFile, Timer } from "../../base/host.ts";
import { mark } from "../../base/marks.ts";

/** Lines are written together after this time. */
const flushIntervalMs = 20;
/** The time between two attempts after a failure. */
const recoveryIntervalMs = 30_000;
/** A file is never compacted below this size. */
const compactAboveBytes = 128 * 1024;
const bytesPerNode = 128;
/** The limit on lines that wait for the disk. Beyond it, the lines are dropped and the file is rewritten later. */
const pendingCharactersMax = 1024 * 1024;

export interface SnapshotWriterDeps {
  readonly file: StoredFile;
  readonly sizeBytes: number;
  /** True if the last line of the file has no line feed, so the file must be rewritten. */
  readonly isTorn: boolean;
  /** Returns the whole content for a new file. */
  render(): string;
  aliveCount(): number;
}

/**
 * Appends lines to a snapshot file, up to fifty times a second, and rewrites the file when it has become too long. A
 * failed append leaves the content unknown, so the file is then rewritten too, with retries until that succeeds.
 */
export class SnapshotWriter {
  private readonly deps: SnapshotWriterDeps;
  private readonly host: Host;
  private pending = "";
  private sizeBytes: number;
  /** The file's size after the last compaction. The next compaction waits until the size has doubled. */
  private compactedBytes = 0;
  private needsRewrite: boolean;
  private isRecovering = false;
  private isWriting = false;
  private isFinished = false;
  private timer: Timer | undefined;
  private flushedAtMs = Number.NEGATIVE_INFINITY;
  private rewriteNotBeforeMs = Number.NEGATIVE_INFINITY;

  constructor(deps: SnapshotWriterDeps, host: Host) {
    this.deps = deps;
    this.host = host;
    this.sizeBytes = deps.sizeBytes;
    this.needsRewrite = deps.isTorn;
  }

  append(lines: string): void {
    // If a rewrite is due, the lines need not be kept: the rewrite renders the whole state.
    if (!this.needsRewrite) this.pending += lines;
    if (this.pending.length > pendingCharactersMax) this.requireRewrite();
    this.scheduleWrite();
  }

  /** Writes and syncs the remaining lines. Closing the host waits for that. Nothing is written afterwards. */
  finish(): void {
    this.flushNow();
    this.isFinished = true;
  }

  /** Like `flushNow`, but does not try again early after a failure. Calls `done` once, perhaps synchronously. */
  sync(done: () => void): void {
    if (this.isRecovering) done();
    else this.flushNow(done);
  }

  /** Writes the waiting lines now, durably. */
  flushNow(done?: () => void): void {
    this.timer?.cancel();
    this.timer = undefined;
    // A file runs its operations in order, so the following write comes after any write under way.
    if (this.needsRewrite) this.rewrite();
    else if (this.pending !== "") this.appendPending();
    this.deps.file.sync((error) => {
      if (error !== undefined) this.log("ERR", `failed to sync snapshot: ${error}`);
      done?.();
    });
  }

  private scheduleWrite(): void {
    const hasWork = this.needsRewrite || this.pending !== "";
    if (!hasWork || this.isWriting || this.isFinished || this.timer !== undefined) return;
    const { clock, timers } = this.host;
    const dueMs = this.needsRewrite ? this.rewriteNotBeforeMs : this.flushedAtMs + flushIntervalMs;
    this.timer = timers.after(Math.max(0, dueMs - clock.monotonicMs()), () => {
      this.timer = undefined;
      if (this.needsRewrite) this.rewrite();
      else this.appendPending();
    });
  }

  private appendPending(): void {
    const bytes = utf8Encode(this.pending);
    const beganMs = this.host.clock.monotonicMs();
    this.pending = "";
    this.flushedAtMs = beganMs;
    this.isWriting = true;
    this.deps.file.append(bytes, (error) => {
      this.isWriting = false;
      this.sample("appendLine", beganMs);
      if (error !== undefined) this.enterRecovery(error);
      this.sizeBytes += bytes.length;
      if (!this.needsRewrite && this.isTooLong()) this.rewrite();
      this.scheduleWrite();
    });
  }

  private enterRecovery(error: string): void {
    mark("a write to the snapshot fails");
    this.log("ERR", `Failed to update snapshot: ${error}`);
    this.deps.file.cutLastLine?.();
    this.isRecovering = true;
    this.requireRewrite();
  }

  private requireRewrite(): void {
    this.needsRewrite = true;
    this.pending = "";
  }

  private isTooLong(): boolean {
    const sizeBytesMax = Math.max(
      compactAboveBytes,
      2 * bytesPerNode * this.deps.aliveCount(),
      2 * this.compactedBytes,
    );
    return this.sizeBytes > sizeBytesMax && this.host.clock.monotonicMs() >= this.rewriteNotBeforeMs;
  }

  private rewrite(): void {
    if (this.isRecovering) this.log("INFO", "Attempting compaction to recover from error...");
    const beganMs = this.host.clock.monotonicMs();
    const bytes = utf8Encode(this.deps.render());
    const wasNeeded = this.needsRewrite;
    // Waiting lines are part of the new content, too. They are kept in case the compaction fails, and may appear twice.
    this.needsRewrite = false;
    this.isWriting = true;
    this.deps.file.replace(bytes, (error) => {
      this.isWriting = false;
      this.sample("compact", beganMs);
      if (error === undefined) this.applyRewritten(bytes.length);
      else this.postponeRewrite(error, wasNeeded);
      this.scheduleWrite();
    });
  }

  private applyRewritten(sizeBytes: number): void {
    this.sizeBytes = sizeBytes;
    mark("the snapshot is rewritten");
    this.compactedBytes = sizeBytes;
    if (this.isRecovering) this.log("INFO", "Finished compaction, successfully recovered from error state");
    this.isRecovering = false;
  }

  private postponeRewrite(error: string, wasNeeded: boolean): void {
    mark("a compaction of the snapshot fails");
    this.log("ERR", `Compaction failed, will reattempt after ${recoveryIntervalMs / 1000}s: ${error}`);
    this.rewriteNotBeforeMs = this.host.clock.monotonicMs() + recoveryIntervalMs;
    if (!wasNeeded) return;
    this.isRecovering = true;
    this.requireRewrite();
  }

  private sample(what: string, beganMs: number): void {
    this.host.metrics.sample(`serf.snapshot.${what}`, this.host.clock.monotonicMs() - beganMs);
  }

  private log(level: "INFO" | "ERR", text: string): void {
    this.host.logger.log(level, `serf: ${text}`);
  }
}
