/** Runs plugins in worker threads. */

import { Worker } from "node:worker_threads";
import { messageOf } from "../base/errors.ts";
import type { FromThread, ThreadSetup, ToThread } from "../plugins/thread/messages.ts";

export interface ThreadHandle {
  /** Sends a message. Does nothing if the thread has ended. */
  post(message: ToThread): void;
  /** Terminates the thread, whatever it is doing. `ended` is called afterwards. */
  terminate(): void;
}

export interface ThreadListener {
  received(message: FromThread): void;
  /** Called once, when the thread has ended. No message arrives afterwards. */
  ended(why: string): void;
}

export type SpawnThread = (setup: ThreadSetup, listener: ThreadListener) => ThreadHandle;

const heapMbMax = 256;
/** Limits V8's young generation. A busy thread fills it and keeps the memory, so each plugin costs this many MiB. */
const youngMbMax = 4;

/** Returns a function that starts threads with the module at `path`. Each thread has its own heap limit. */
export function workerThreads(path: string | URL): SpawnThread {
  return (setup, listener) => {
    const worker = new Worker(path, {
      workerData: setup,
      name: `plugin ${setup.instance}`,
      resourceLimits: { maxOldGenerationSizeMb: heapMbMax, maxYoungGenerationSizeMb: youngMbMax },
      execArgv: [],
      stdout: true,
      stderr: true,
    });
    // The thread sends its own output as log lines. These streams carry only Node's messages about exhausted memory, so
    // discard their data.
    worker.stdout.resume();
    worker.stderr.resume();
    let why: string | undefined;
    worker.on("message", (message: FromThread) => listener.received(message));
    worker.on("error", (error: NodeJS.ErrnoException) => {
      why ??=
        error.code === "ERR_WORKER_OUT_OF_MEMORY" ? `it uses more than ${heapMbMax} MiB of memory` : messageOf(error);
    });
    worker.on("exit", (code) => listener.ended(why ?? `it ended its thread by process.exit(${code})`));
    return {
      post: (message) => worker.postMessage(message),
      terminate: () => void worker.terminate(),
    };
  };
}
