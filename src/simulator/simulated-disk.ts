import { concatBytes, emptyBytes } from "../base/bytes.ts";

interface FileContent {
  bytes: Uint8Array;
  /** The number of bytes that survive a power failure. */
  syncedBytes: number;
}

/**
 * The files of one machine, in memory. A scenario can set faults. When a process crashes, its unfinished writes are
 * lost. Only `tornBytes` bytes of the first unfinished write reach the disk.
 */
export class SimulatedDisk {
  /** The total capacity for all files. A write that exceeds it fails, but the part that fits is written. */
  capacityBytes = Number.POSITIVE_INFINITY;
  /** While true, every write fails and no file can be opened. */
  isReadOnly = false;
  /** The duration of a write in milliseconds. Change it only while there are no unfinished writes. */
  latencyMs = 1;
  /** The number of bytes of an unfinished append that reach the disk in a crash. */
  tornBytes = 0;
  private readonly files = new Map<string, FileContent>();

  /** Returns the current content of a file. */
  read(path: string): Uint8Array | undefined {
    return this.files.get(path)?.bytes;
  }

  /** Replaces the content of a file, like an operator with an editor. Disk faults do not affect this write. */
  write(path: string, bytes: Uint8Array): void {
    this.files.set(path, { bytes: bytes.slice(), syncedBytes: bytes.length });
  }

  /** Removes a file if it exists. */
  remove(path: string): void {
    this.files.delete(path);
  }

  /**
   * Discards all data that was not synced, except for `keptBytes` of each file. The caller must also crash the
   * processes of the machine.
   */
  losePower(keptBytes = 0): void {
    for (const file of this.files.values())
      file.bytes = file.bytes.slice(0, Math.min(file.bytes.length, file.syncedBytes + keptBytes));
  }

  /** @internal Removes a line feed at the end of a file. */
  cutLastLine(path: string): void {
    const file = this.files.get(path);
    if (file?.bytes.at(-1) === 0x0a && !this.isReadOnly) file.bytes = file.bytes.slice(0, -1);
  }

  /** Appends bytes to a file, which is created if necessary. Returns an error message or undefined. */
  append(path: string, bytes: Uint8Array): string | undefined {
    if (this.isReadOnly) return `open ${path}: read-only file system`;
    const file = this.files.get(path) ?? { bytes: emptyBytes, syncedBytes: 0 };
    const freeBytes = Math.max(0, this.capacityBytes - this.usedBytes());
    file.bytes = concatBytes(file.bytes, bytes.subarray(0, Math.min(bytes.length, freeBytes)));
    this.files.set(path, file);
    return bytes.length > freeBytes ? `write ${path}: no space left on device` : undefined;
  }

  /** Makes the content of a file survive a power failure. Returns an error message or undefined. */
  sync(path: string): string | undefined {
    const file = this.files.get(path);
    if (file === undefined) return `open ${path}: no such file or directory`;
    file.syncedBytes = file.bytes.length;
    return undefined;
  }

  /** Replaces the content of a file. The disk needs space for the old and the new content at the same time. */
  replace(path: string, bytes: Uint8Array): string | undefined {
    if (this.isReadOnly) return `open ${path}: read-only file system`;
    if (this.usedBytes() + bytes.length > this.capacityBytes) return `write ${path}: no space left on device`;
    this.write(path, bytes);
    return undefined;
  }

  private usedBytes(): number {
    let used = 0;
    for (const file of this.files.values()) used += file.bytes.length;
    return used;
  }
}
