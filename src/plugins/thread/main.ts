/**
 * The entry point of a plugin's thread. It loads the plugin, and later starts and stops it when the agent requests
 * that.
 */

import { parentPort, workerData } from "node:worker_threads";
import { assert } from "../../base/errors.ts";
import { realTimers } from "../runtime/scheduler.ts";
import type { FromThread, ThreadSetup, ToThread } from "./messages.ts";
import { PluginThread } from "./plugin-thread.ts";
import { redirectOutput } from "./redirect-output.ts";

assert(parentPort !== null, "this file runs as a thread of an agent");
const port = parentPort;
const thread = new PluginThread(
  workerData as ThreadSetup,
  (message: FromThread) => port.postMessage(message),
  realTimers,
);
redirectOutput((line) => thread.log(line));
// An uncaught error at any time is a failure of the plugin. Report it while the thread can still send messages.
process.on("uncaughtException", (error) => thread.fail(error));
process.on("unhandledRejection", (error) => thread.fail(error));
port.on("message", (message: ToThread) => thread.receive(message));
void thread.load();
