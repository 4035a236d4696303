/** The entry point of a plugin's thread. Loads the plugin, and later starts and stops it at the agent's request. */

import { parentPort, workerData } from "node:worker_threads";
import { assert } from "../../base/errors.ts";
import { realTimers } from "../runtime/scheduler.ts";
import { delegateLookups, LineReader } from "../system.ts";
import type { FromThread, ThreadSetup, ToThread } from "./messages.ts";
import { PluginThread } from "./plugin-thread.ts";

assert(parentPort !== null, "this file runs as a thread of an agent");
const port = parentPort;
const thread = new PluginThread(
  workerData as ThreadSetup,
  (message: FromThread) => port.postMessage(message),
  realTimers,
);
redirectOutput((line) => thread.log(line));
delegateLookups((name, hints) => thread.link.request("look-up", { name, hints }));
// An uncaught error at any time is a failure of the plugin. Report it while the thread can still send messages.
process.on("uncaughtException", (error) => thread.fail(error));
process.on("unhandledRejection", (error) => thread.fail(error));
port.on("message", (message: ToThread) => thread.receive(message));
void thread.load();

/** Turns everything that a plugin prints into log lines. The agent's output must contain only log lines. */
function redirectOutput(log: (line: string) => void): void {
  for (const stream of [process.stdout, process.stderr]) {
    const reader = new LineReader();
    stream.write = (chunk: Uint8Array | string, ...rest: unknown[]): boolean => {
      for (const line of reader.push(Buffer.from(chunk as Uint8Array))) log(line);
      const done = rest.at(-1);
      if (typeof done === "function") queueMicrotask(() => done());
      return true;
    };
  }
}
