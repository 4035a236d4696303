/** HAProxy as a child in master-worker mode. The master process survives every reload. */

import type { PluginContext } from "../plugin.ts";
import { ChildProgram } from "../shared/child-program.ts";
import type { HaproxyProcess } from "./haproxy.ts";
import { askMaster, explain, hasWorker, reloadMaster } from "./master.ts";

/** The files and sockets of a child. */
export interface HaproxyPlace {
  readonly program: string;
  /** The configuration files, in the order in which HAProxy reads them. */
  readonly files: readonly string[];
  readonly masterSocket: string;
  readonly socket: string;
}

/** Runs HAProxy. */
export class HaproxyChild extends ChildProgram implements HaproxyProcess {
  readonly socket: string;
  readonly masterSocket: string;
  private readonly place: HaproxyPlace;

  /** Calls `ended` when HAProxy ends without a request. */
  constructor(
    place: HaproxyPlace,
    { processes, logger }: Pick<PluginContext, "processes" | "logger">,
    ended: (why: string) => void,
  ) {
    const log = (line: string): void => {
      if (line.startsWith("[ALERT]")) logger.warn(line);
      else if (line.startsWith("[WARNING]")) logger.info(line);
      else logger.debug(line);
    };
    super({ title: "HAProxy", stopSignal: "SIGUSR1", explain, log, ended }, processes);
    this.place = place;
    this.socket = place.socket;
    this.masterSocket = place.masterSocket;
  }

  async load(): Promise<void> {
    const { program, files, masterSocket, socket } = this.place;
    if (this.runs) {
      this.forget();
      return reloadMaster(masterSocket, () => this.complaint);
    }
    // If the agent was killed, its HAProxy may still run. It then passes its ports to the new one, and ends after its
    // last client.
    const former = await askMaster(masterSocket);
    const takeover = former === undefined ? [] : ["-x", socket, "-sf", String(former.pid)];
    const command = [program, "-W", "-S", `${masterSocket},mode,600`, ...takeover] as const;
    await this.start([...command, ...files.flatMap((file) => ["-f", file])], async (pid) => {
      const state = await askMaster(masterSocket);
      return state?.pid === pid && (await hasWorker(masterSocket, state));
    });
  }
}
