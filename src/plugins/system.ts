/** Plugins import from `src/host` only through this file. */

export { replaceFile } from "../host/files/replace-file.ts";
export { forEachLimited } from "../host/for-each-limited.ts";
export { isLoopback } from "../host/network/advertised-address.ts";
export { readBodyStart, readHttp, requestHttp } from "../host/network/http-request.ts";
export { delegateLookups, lookUpName, lookup } from "../host/network/lookup.ts";
export { areOwnPortsClosed, ownPortsMax } from "../host/network/own-ports.ts";
export { readConnections } from "../host/network/socket-user.ts";
export { ChildProcesses } from "../host/processes/child-processes.ts";
export { LineReader } from "../host/processes/line-reader.ts";
export { shareOpenFiles } from "../host/processes/open-files.ts";
export {
  bootIdentity,
  endSession,
  findProcess,
  isRunning,
  listProcesses,
  readOfProcess,
  signalProcess,
} from "../host/processes/processes.ts";
export { SerialQueue } from "../host/serial-queue.ts";
export { sleepUnlessAborted } from "../host/sleep.ts";
export { system } from "../host/system.ts";
export { setTimeLimit } from "../host/time-limit.ts";
export { waitAtMost } from "../host/wait-at-most.ts";
