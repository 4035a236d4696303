/** A real event handler script that keeps a record of each of its calls, to be read back exactly. */

import { readdirSync, readFileSync, statSync } from "node:fs";
import { chmod, writeFile } from "node:fs/promises";
import { join } from "node:path";

export interface HandlerCall {
  /** The variables whose names begin with SERF_. */
  readonly environment: Readonly<Record<string, string>>;
  readonly stdin: string;
}

interface FinishedCall extends HandlerCall {
  readonly pid: number;
  readonly endedAtNs: bigint;
}

/** What stands between the environment and the input in a record, and at its end: a script may still write there. */
const inputBegins = "== input\n";
const end = "== end\n";

export class Handler {
  /** What goes into `-event-handler`, alone or behind a filter. */
  readonly script: string;
  private readonly folder: string;
  /** By file name. Tests ask for the calls many times a second. */
  private readonly finished = new Map<string, FinishedCall>();

  private constructor(folder: string) {
    this.folder = folder;
    this.script = join(folder, "handler.sh");
  }

  /** Writes the script into an empty folder. What `says` holds is the script's output. */
  static async create(folder: string, says = ""): Promise<Handler> {
    const handler = new Handler(folder);
    // It starts few programs, since some tests call it hundreds of times.
    const lines = [
      "#!/bin/sh",
      `{ env; printf '${inputBegins.trim()}\\n'; cat; printf '${end.trim()}\\n'; } >'${folder}/'call.$$`,
      says === "" ? "" : `echo '${says}'`,
    ];
    await writeFile(handler.script, `${lines.join("\n")}\n`);
    await chmod(handler.script, 0o755);
    return handler;
  }

  /** Its calls so far, oldest first. */
  async calls(): Promise<readonly HandlerCall[]> {
    for (const name of readdirSync(this.folder)) if (name.startsWith("call.")) this.read(name);
    const inOrder = [...this.finished.values()].sort((a, b) => Number(a.endedAtNs - b.endedAtNs) || a.pid - b.pid);
    return inOrder.map(({ environment, stdin }) => ({ environment, stdin }));
  }

  async callsOf(event: string): Promise<readonly HandlerCall[]> {
    return (await this.calls()).filter((call) => call.environment["SERF_EVENT"] === event);
  }

  private read(name: string): void {
    if (this.finished.has(name)) return;
    const path = join(this.folder, name);
    const record = readFileSync(path, "utf8");
    if (!record.endsWith(end)) return;
    const inputAt = record.indexOf(`\n${inputBegins}`) + 1;
    const environment: Record<string, string> = {};
    for (const [, variable = "", value = ""] of record.slice(0, inputAt).matchAll(/^(SERF_[^=]*)=(.*)$/gm))
      environment[variable] = value;
    const stdin = record.slice(inputAt + inputBegins.length, -end.length);
    const pid = Number(name.slice("call.".length));
    this.finished.set(name, { environment, stdin, pid, endedAtNs: statSync(path, { bigint: true }).mtimeNs });
  }
}
