import { join } from "node:path";
import { RecordFile } from "./record-file.ts";

/** The files of one server. If they cannot be written, the server goes on from memory. */
export class DataDirectory {
  private readonly path: string;
  private readonly files: RecordFile[] = [];

  constructor(path: string) {
    this.path = path;
  }

  /** Why not everything is saved. Undefined if it is. */
  get problem(): string | undefined {
    return this.files.find(({ problem }) => problem !== undefined)?.problem;
  }

  open(name: string, snapshot: () => readonly string[]): RecordFile {
    const file = new RecordFile(join(this.path, `${name}.ndjson`), snapshot);
    this.files.push(file);
    return file;
  }

  /** Tries again to write the files that are behind. */
  repair(): void {
    for (const file of this.files) if (file.problem !== undefined) file.rewrite();
  }
}
