import { closeSync, openSync, write } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import type { OpenedFile, Storage, StorageDone, StoredFile } from "../../base/host.ts";
import { SerialQueue } from "../serial-queue.ts";
import { describeFileFailure } from "./file-failure.ts";
import { isDevice } from "./follow-links.ts";
import { readToEnd } from "./read-file.ts";
import { replaceFile, withFile } from "./replace-file.ts";

const fileMode = 0o644;
/** HashiCorp Serf uses the same suffix when it compacts a snapshot. */
const temporarySuffix = ".compact";
/** The time that a file stays open after a write. Reopening it would take most of the time of a short write. */
const keptOpenMs = 1_000;
/** About three times the size of a snapshot with a million members. */
const contentBytesMax = 256 * 1024 * 1024;

export class FileStorage implements Storage {
  private readonly files: SystemFile[] = [];

  open(path: string): OpenedFile | { readonly error: string } {
    try {
      // Open for writing too, so that a file without write access is reported before the node starts.
      const descriptor = openSync(path, "a+", fileMode);
      try {
        const content = readToEnd(descriptor, contentBytesMax);
        if (content === undefined)
          return { error: `read ${path}: the file has more than ${contentBytesMax / 1024 / 1024} MiB` };
        const file = new SystemFile(path);
        this.files.push(file);
        return { file, content };
      } finally {
        closeSync(descriptor);
      }
    } catch (error) {
      return { error: describeFileFailure(error) };
    }
  }

  /** Resolves when all requested operations are done or have failed. */
  async settled(): Promise<void> {
    await Promise.all(this.files.map((file) => file.settled()));
  }
}

/**
 * A file that a write opens, and that is closed again one second later. Because the next write reopens the file, writes
 * recover by themselves after the file was removed, or the disk was full or unavailable.
 */
class SystemFile implements StoredFile {
  private readonly path: string;
  private readonly queue = new SerialQueue({ stopsAtFailure: true });
  private handle: FileHandle | undefined;
  private timer: NodeJS.Timeout | undefined;

  constructor(path: string) {
    this.path = path;
  }

  append(bytes: Uint8Array, done: StorageDone): void {
    this.enqueue(() => this.add(bytes), done);
  }

  cutLastLine(): void {
    const cut = async (handle: FileHandle) => {
      const position = (await handle.stat()).size - 1;
      const { buffer } = await handle.read(Buffer.alloc(1), 0, 1, position);
      if (buffer[0] === 0x0a) await handle.truncate(position);
    };
    this.enqueue(
      () => withFile(this.path, "r+", fileMode, cut),
      () => undefined,
    );
  }

  sync(done: StorageDone): void {
    this.enqueue(() => withFile(this.path, "a", fileMode, (handle) => handle.sync()), done);
  }

  replace(bytes: Uint8Array, done: StorageDone): void {
    const replaceNow = async () => {
      await this.closeHandle();
      await replaceContent(this.path, bytes);
    };
    this.enqueue(replaceNow, done);
  }

  /** Resolves when all requested operations are done and the file is closed. */
  settled(): Promise<void> {
    return this.queue.run(() => this.closeHandle());
  }

  private async add(bytes: Uint8Array): Promise<void> {
    this.handle ??= await open(this.path, "a", fileMode);
    this.timer ??= setTimeout(() => void this.settled(), keptOpenMs).unref();
    try {
      await writeAll(this.handle.fd, bytes);
    } catch (error) {
      await this.closeHandle();
      throw error;
    }
  }

  private async closeHandle(): Promise<void> {
    clearTimeout(this.timer);
    this.timer = undefined;
    const { handle } = this;
    this.handle = undefined;
    // A failure to close is ignored, because the results of all writes have already been reported. Only a network file
    // system can fail here, and its next write then fails too.
    await handle?.close().catch(() => undefined);
  }

  private enqueue(work: () => Promise<void>, done: StorageDone): void {
    void this.queue.run(async () => {
      const error = await work().then(
        () => undefined,
        (problem: unknown) => describeFileFailure(problem),
      );
      // Call `done` outside the queue. If it throws, the error is reported as an uncaught exception and later writes
      // continue.
      setImmediate(done, error);
    });
  }
}

async function replaceContent(path: string, content: Uint8Array): Promise<void> {
  if (isDevice(path)) await withFile(path, "a", fileMode, (handle) => handle.writeFile(content));
  else await replaceFile(path, { content, mode: fileMode, temporaryFor: (target) => target + temporarySuffix });
}

/** Writes all bytes. This takes half the time of `FileHandle.write`, which matters at 50 writes a second. */
function writeAll(descriptor: number, bytes: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    const writeFrom = (offset: number) =>
      write(descriptor, bytes, offset, bytes.length - offset, null, (error, written) => {
        if (error !== null) reject(error);
        else if (offset + written < bytes.length) writeFrom(offset + written);
        else resolve();
      });
    writeFrom(0);
  });
}
