/** The variable VERSION in the file `.env` of a Compose project. */

import { accessSync, constants, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { describeFileFailure } from "../../host/files/file-failure.ts";
import { replaceFile } from "../../host/files/replace-file.ts";

const versionLine = /^((?:\xef\xbb\xbf)?[ \t]*(?:export[ \t]+)?VERSION[ \t]*[=:])[^\r\n]*/gm;

/** Keeps all other bytes. `text` has one character for each byte. */
export function withVersion(text: string, version: string): string {
  if (text.search(versionLine) >= 0) return text.replace(versionLine, (_, start: string) => start + version);
  const lineEnd = text.includes("\r\n") ? "\r\n" : "\n";
  return `${text}${text === "" || text.endsWith("\n") ? "" : lineEnd}VERSION=${version}${lineEnd}`;
}

export class EnvFile {
  private readonly path: string;

  /** Throws if the file could not be replaced. */
  constructor(folder: string) {
    this.path = join(folder, ".env");
    try {
      accessSync(folder, constants.W_OK);
    } catch (error) {
      throw new Error(`cannot save the version: ${describeFileFailure(error)}. Let the agent's user write ${folder}`);
    }
  }

  saveVersion(version: string): Promise<void> {
    return this.write(withVersion(this.read(), version));
  }

  /** The file has the version only while `work` runs. */
  async whileVersion(version: string, work: () => Promise<void>): Promise<void> {
    const before = this.read();
    await this.saveVersion(version);
    await work().finally(() => this.write(before));
  }

  private read(): string {
    return statSync(this.path, { throwIfNoEntry: false }) ? readFileSync(this.path, "latin1") : "";
  }

  /** The file can have secrets, so it keeps its mode and, as far as this user may, its owner and group. */
  private async write(text: string): Promise<void> {
    const before = statSync(this.path, { throwIfNoEntry: false });
    await replaceFile(this.path, {
      content: Buffer.from(text, "latin1"),
      mode: before ? 0o600 : 0o644,
      temporaryFor: (target) => `${target}.tmp`,
      async prepare(handle) {
        if (before === undefined) return;
        const keepGroup = () => handle.chown(-1, before.gid);
        await handle
          .chown(before.uid, before.gid)
          .catch(keepGroup)
          .catch(() => undefined);
        await handle.chmod(before.mode & 0o777);
      },
    });
  }
}
