import type { PluginProcesses, ProcessResult, RunOptions, StartedProcess } from "../plugin.ts";
import { system } from "../system.ts";
import type { PluginLink } from "./link.ts";

type Ending = Awaited<StartedProcess["ended"]>;

interface Child {
  onLine(line: string): void;
  end(ending: Ending): void;
}

/** The programs of a plugin, as its thread sees them. The agent's process runs them. */
export class ChildProcesses implements PluginProcesses {
  private readonly link: PluginLink;
  private readonly log: (line: string) => void;
  private readonly fail: (error: unknown) => void;
  private readonly children = new Map<number, Child>();
  private lastId = 0;

  constructor(link: PluginLink, log: (line: string) => void, fail: (error: unknown) => void) {
    this.link = link;
    this.log = log;
    this.fail = fail;
  }

  run(command: readonly [string, ...string[]], options: RunOptions = {}): Promise<ProcessResult> {
    return this.link.request("run", { command, options });
  }

  shell(line: string, options: RunOptions = {}): Promise<ProcessResult> {
    return this.run(system.shell(line), options);
  }

  async start(
    command: readonly [string, ...string[]],
    options: Parameters<PluginProcesses["start"]>[1] = {},
  ): Promise<StartedProcess> {
    const { onLine = (line: string) => this.log(line), ...runOptions } = options;
    this.lastId += 1;
    const id = this.lastId;
    // Register the child before the request: a program may end before the confirmation of its start arrives.
    const ended = new Promise<Ending>((resolve) => this.children.set(id, { onLine, end: resolve }));
    try {
      const { pid } = await this.link.request("start-process", { id, command, options: runOptions });
      return {
        pid,
        ended,
        kill: (signal = "SIGTERM") => {
          if (this.children.has(id)) this.link.request("signal-process", { id, signal }).catch(this.fail);
        },
      };
    } catch (error) {
      this.children.delete(id);
      throw error;
    }
  }

  receiveLines(id: number, lines: readonly string[]): void {
    try {
      for (const line of lines) this.children.get(id)?.onLine(line);
    } catch (error) {
      this.fail(error);
    }
  }

  receiveEnd(id: number, ending: Ending): void {
    this.children.get(id)?.end(ending);
    this.children.delete(id);
  }
}
