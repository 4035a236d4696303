/** An nginx that another program runs. The plugin makes it reload its file and verifies that. */

import { open, stat } from "node:fs/promises";
import type { PluginContext } from "../plugin.ts";
import { runOn } from "../shared/file-commands.ts";
import type { NginxProcess } from "./nginx.ts";
import type { NginxOptions } from "./options.ts";
import { confirmReload, explain, findMasters, workersOf } from "./workers.ts";

/** Reloads a running nginx. */
export class NginxService implements NginxProcess {
  readonly isChild = false;
  /** Always true, because the service manager restarts it. */
  readonly runs = true;
  note = "";
  readonly folder = "";
  private readonly options: NginxOptions;
  private readonly processes: PluginContext["processes"];

  constructor(options: NginxOptions, processes: PluginContext["processes"]) {
    this.options = options;
    this.processes = processes;
  }

  async load(): Promise<void> {
    const masters = await findMasters();
    const before = await workersOf(masters);
    const logs = await Promise.all(masters.map(followErrorLog));
    const problem = await runOn(this.options.config, this.options.reload, this.processes);
    if (problem !== undefined) throw new Error(`nginx does not reload: ${problem}`);
    this.note = before === undefined ? "reload not confirmed: the processes of nginx cannot be seen" : "";
    if (before === undefined) return;
    const workers = async () => {
      const now = await findMasters();
      // A new master process counts only after a restart. Otherwise it is another nginx.
      return workersOf(masters.every((pid) => now.includes(pid)) ? masters : now);
    };
    await confirmReload(workers, before, async () => explain((await Promise.all(logs.map((read) => read()))).flat()));
  }

  async stop(): Promise<void> {}
}

/**
 * Returns a function that reads the new lines of the error log, which is the standard error of the master process. Only
 * root can read it.
 */
async function followErrorLog(master: number): Promise<() => Promise<readonly string[]>> {
  const path = `/proc/${master}/fd/2`;
  const before = await stat(path).catch(() => undefined);
  return async () => {
    if (!before?.isFile()) return [];
    const log = await open(path).catch(() => undefined);
    if (log === undefined) return [];
    try {
      const { buffer, bytesRead } = await log.read({ buffer: Buffer.alloc(64 * 1024), position: before.size });
      return buffer.toString("utf8", 0, bytesRead).split("\n");
    } finally {
      await log.close();
    }
  };
}
