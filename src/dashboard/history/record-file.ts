import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import * as v from "valibot";
import { describeFileFailure } from "../../host/files/file-failure.ts";
import { makePrivateDirectory, writeFileWhole } from "../../host/files/replace-file.ts";

const header = { format: "serf-dashboard", version: 1 } as const;
const headerSchema = v.object({ format: v.literal(header.format), version: v.literal(header.version) });
/** A smaller file is not worth compacting. */
const compactBytesMin = 262_144;

/**
 * A copy on disk of state that lives in memory: a header with the version, then one JSON record a line. Each change is
 * appended at once, so a killed process loses none. When the file has doubled, and after an error, it is replaced
 * atomically by the current state. No method throws: see `problem`.
 */
export class RecordFile {
  /** Whether `read` has skipped a whole line. A torn last line does not count. */
  wasDamaged = false;
  private readonly path: string;
  private readonly snapshot: () => readonly string[];
  private appendBytesLeft = 0;
  private failure: string | undefined;
  /** A file that could not be read is never replaced. */
  private isRead = false;

  /** `snapshot` returns the records of the current state. */
  constructor(path: string, snapshot: () => readonly string[]) {
    this.path = path;
    this.snapshot = snapshot;
  }

  /** Why the file lacks changes of the state in memory. Undefined if the file is up to date. */
  get problem(): string | undefined {
    return this.failure;
  }

  /** Returns the saved records. Call it once, before anything is written. */
  read<T>(schema: v.GenericSchema<unknown, T>): readonly T[] {
    try {
      const bytes = readFileSync(this.path);
      const records = parseRecords(bytes, schema);
      const lines = bytes.toString().split("\n").slice(1, -1);
      this.wasDamaged = (records?.length ?? 0) < lines.filter((line) => line.trim() !== "").length;
      this.isRead = records !== undefined;
      if (!this.isRead) this.failure = `${this.path} has an unknown format or version. Move it away and restart.`;
      return records ?? [];
    } catch (error) {
      this.isRead = (error as NodeJS.ErrnoException).code === "ENOENT";
      if (!this.isRead) this.failure = describeFileFailure(error);
      return [];
    }
  }

  /** Saves a record. Call it after changing the state. The first call rewrites the file to drop a torn last line. */
  append(record: string): void {
    if (this.failure !== undefined) return;
    this.appendBytesLeft -= Buffer.byteLength(record) + 1;
    try {
      if (this.appendBytesLeft < 0 || !existsSync(this.path)) this.rewrite();
      else appendFileSync(this.path, `${record}\n`);
    } catch (error) {
      this.failure = describeFileFailure(error);
    }
  }

  rewrite(): void {
    if (!this.isRead) return;
    const text = [JSON.stringify(header), ...this.snapshot(), ""].join("\n");
    this.appendBytesLeft = Math.max(compactBytesMin, Buffer.byteLength(text));
    try {
      makePrivateDirectory(dirname(this.path));
      this.failure = writeFileWhole(this.path, text, 0o600);
    } catch (error) {
      this.failure = describeFileFailure(error);
    }
  }
}

/** Returns a file's records, without lines that a crash has damaged. Undefined for another format or version. */
export function parseRecords<T>(bytes: Uint8Array, schema: v.GenericSchema<unknown, T>): T[] | undefined {
  if (bytes.length === 0) return [];
  const [first, ...records] = new TextDecoder().decode(bytes).split("\n").map(parseLine);
  return v.is(headerSchema, first) ? records.filter((record): record is T => v.is(schema, record)) : undefined;
}

function parseLine(line: string): unknown {
  try {
    return line.startsWith("{") ? JSON.parse(line) : undefined;
  } catch {
    return undefined;
  }
}
