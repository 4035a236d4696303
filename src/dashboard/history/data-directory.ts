import { join } from "node:path";
import { RecordFile } from "./record-file.ts";

/** The files in which the dashboard saves its state. If they cannot be written, it keeps the state only in memory. */
export class DataDirectory {
  private readonly path: string;
  private readonly files: RecordFile[] = [];

  constructor(path: string) {
    this.path = path;
  }

  /** Why one of the files cannot be saved. Undefined if all are saved. */
  get problem(): string | undefined {
    return this.files.find(({ problem }) => problem !== undefined)?.problem;
  }

  open(name: string, snapshot: () => readonly string[]): RecordFile {
    const file = new RecordFile(join(this.path, `${name}.ndjson`), snapshot);
    this.files.push(file);
    return file;
  }

  /** Tries again to write each file whose last write failed. */
  repair(): void {
    for (const file of this.files) if (file.problem !== undefined) file.rewrite();
  }
}
