/** An nginx that another program runs. The plugin makes it reload its file and verifies that. */

import { open, stat } from "node:fs/promises";
import type { PluginContext } from "../plugin.ts";
import { runOn } from "../shared/file-commands.ts";
import type { NginxProcess } from "./nginx.ts";
import type { NginxOptions } from "./options.ts";
import { findOwnMasters } from "./own-master.ts";
import { confirmReload, explain, workersOf } from "./workers.ts";

/** Reloads a running nginx. */
export class NginxService implements NginxProcess {
  readonly isChild = false;
  /** Always true, because the service manager restarts it. */
  readonly runs = true;
  note = "";
  readonly folder = "";
  private readonly options: NginxOptions;
  private readonly processes: PluginContext["processes"];
  private defaultConfig: Promise<string | undefined> | undefined;

  constructor(options: NginxOptions, processes: PluginContext["processes"]) {
    this.options = options;
    this.processes = processes;
  }

  async load(): Promise<void> {
    const defaultConfig = await this.findDefaultConfig();
    const findMasters = () => findOwnMasters(this.options.config, defaultConfig);
    const masters = await findMasters();
    const before = await workersOf(masters);
    const logs = await Promise.all(masters.map(followErrorLog));
    const problem = await runOn(this.options.config, this.options.reload, this.processes);
    // The file stays. A clash with other files can be a step of a change, and the old content may no longer fit them.
    if (problem !== undefined)
      throw new Error(
        `nginx does not reload: ${problem}. It may not be able to start with the new file: run "nginx -t"`,
      );
    this.note =
      before === undefined
        ? "reload not confirmed: the processes of nginx cannot be seen, or none is known to include the file"
        : "";
    if (before === undefined) return;
    const workers = async () => {
      // After a restart, the master process is a new one. There can be none for a moment.
      return (await workersOf(masters)) ?? (await workersOf(await findMasters())) ?? before;
    };
    await confirmReload(workers, before, async () => explain((await Promise.all(logs.map((read) => read()))).flat()));
  }

  async stop(): Promise<void> {}

  private findDefaultConfig(): Promise<string | undefined> {
    this.defaultConfig ??= this.processes.run([this.options.program, "-V"]).then(
      ({ stderr }) => /--conf-path=(\S+)/.exec(stderr)?.[1],
      () => undefined,
    );
    return this.defaultConfig;
  }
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
