/** nginx as a load balancer. It reloads for every change, because it has no other way. No request fails. */

import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findBlocked, noteRefusal } from "../balancer/blocked-binds.ts";
import {
  type BalancerProcess,
  type BalancerProgram,
  type Content,
  type FormerContent,
  NotApplied,
} from "../balancer/program.ts";
import { quoteForNginx } from "../balancer/quote.ts";
import type { PluginContext } from "../plugin.ts";
import { describeFailure, runOn } from "../shared/file-commands.ts";
import type { NoteFolder } from "../shared/notes.ts";
import { listensOf, withUpstreamsOf } from "./config-text.ts";
import type { NginxOptions } from "./options.ts";
import { explain } from "./workers.ts";

/** The longest wait between attempts. Another site of this nginx can get a blocked address, and only a reload shows that. */
const holdMsMax = 5 * 60_000;

/** An nginx that the plugin or another program runs. */
export interface NginxProcess extends BalancerProcess {
  /** The folder for the files of a child. Empty for a service. */
  readonly folder: string;
  /**
   * Starts nginx, or makes it read its files again. `errorLog` has the arguments that send errors to standard error.
   */
  load(errorLog: readonly string[]): Promise<void>;
}

/** nginx for the common code of load balancers. */
export class Nginx implements BalancerProgram {
  readonly title = "nginx";
  readonly process: NginxProcess;
  private readonly options: NginxOptions;
  private readonly processes: PluginContext["processes"];
  private readonly notes: NoteFolder;
  /** A new process tries at once, because an operator may have mended the cause. */
  private refused: { readonly atMs: number; readonly message: string } | undefined;
  private errorLog: readonly string[] | undefined;

  constructor(
    process: NginxProcess,
    { dataDirectory, options, processes }: Pick<PluginContext<NginxOptions>, "dataDirectory" | "options" | "processes">,
  ) {
    this.process = process;
    this.options = options;
    this.processes = processes;
    this.notes = { dataDirectory };
  }

  async apply({ text, withFormerPools = "" }: Content, isNew: boolean, former?: FormerContent): Promise<void> {
    if (!isNew && this.process.runs) return;
    if (former === undefined || (this.process.isChild && !this.process.runs)) return this.load();
    const binds = { wanted: listensOf(text), open: listensOf(former.text) };
    const refusal = (message: string) => {
      const running = withUpstreamsOf(withFormerPools, former.text);
      // If only the servers differ, nginx has just refused that content.
      return new NotApplied(message, running === text ? undefined : running);
    };
    const { refused } = this;
    if (refused && performance.now() - refused.atMs < holdMsMax && (await findBlocked(this.notes, binds)))
      throw refusal(refused.message);
    await this.load().catch(async (error: unknown) => {
      if (!(error instanceof NotApplied)) throw error;
      this.refused = { atMs: performance.now(), message: error.message };
      await noteRefusal(this.notes, binds);
      throw refusal(error.message);
    });
  }

  applyRestored(): Promise<void> {
    return this.load();
  }

  private async load(): Promise<void> {
    await this.process.load(await this.findErrorLog());
  }

  async check(path: string): Promise<string | undefined> {
    const { check, config } = this.options;
    if (check !== "") return runOn(path, check, this.processes);
    const { folder } = this.process;
    const problem = folder === "" ? await this.testIncluded(path) : await this.test(path, folder);
    // The operator does not know the temporary file.
    return problem?.replaceAll(path, config || "nginx.conf");
  }

  /**
   * Tests a file for the section `http` without the other files of the service, which the agent may not be able to
   * read.
   */
  private async testIncluded(path: string): Promise<string | undefined> {
    const folder = await mkdtemp(join(tmpdir(), "serf-nginx-"));
    try {
      const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
        (name) => `${name}_temp_path ${name};`,
      );
      const http = ["access_log off;", ...temporary, `include ${quoteForNginx(path)};`].join(" ");
      const file = join(folder, "nginx.conf");
      await writeFile(file, `pid nginx.pid; error_log stderr; events { } http { ${http} }\n`);
      return await this.test(file, folder);
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }

  private async test(path: string, folder: string): Promise<string | undefined> {
    const command = [this.options.program, "-t", "-p", folder, ...(await this.findErrorLog()), "-c", path] as const;
    const result = await this.processes.run(command);
    const problem = describeFailure(result);
    const words = explain(result.stderr.split("\n"));
    // After the syntax, nginx tests ports and logs. The agent may lack permissions that the service has.
    const isOnlyRights = / syntax is ok$/m.test(result.stderr) && /^[^;]*\(13: Permission denied\)$/.test(words);
    return problem === undefined || (isOnlyRights && !this.process.isChild) ? undefined : words || problem;
  }

  /** nginx before 1.19.5 has no `-e`. */
  private async findErrorLog(): Promise<readonly string[]> {
    if (this.errorLog === undefined) {
      const { stdout, stderr } = await this.processes.run([this.options.program, "-h"]);
      this.errorLog = /^\s*-e /m.test(stdout + stderr) ? ["-e", "stderr"] : [];
    }
    return this.errorLog;
  }
}
