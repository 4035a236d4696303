import { bytesEqual, readUint32, writeUint32 } from "../base/bytes.ts";
import type { Timer } from "../base/host.ts";
import type { ChannelFailure } from "../memberlist/channels/channel.ts";
import { CallClient } from "../serf/calls/call-client.ts";
import { CallServer } from "../serf/calls/call-server.ts";
import type { Failure } from "../serf/calls/failures.ts";
import type { Checker, MadeCall } from "./checkers/checker.ts";
import type { SimulatedNode } from "./simulated-node.ts";

const name = "echo";
/** The length of the number at the start of each payload, by which the callee finds the call in `calls`. */
const numberBytes = 4;

/** Makes calls between simulated nodes with the real `CallClient` and `CallServer`. The callee echoes the payload. */
export class EchoCalls {
  private readonly notify: (action: (checker: Checker) => void) => void;
  private readonly calls: MadeCall[] = [];
  private readonly clients = new WeakMap<SimulatedNode, CallClient>();

  constructor(notify: (action: (checker: Checker) => void) => void) {
    this.notify = notify;
  }

  serve(node: SimulatedNode): void {
    const { host, serf } = node;
    const { clock, metrics, timers } = host;
    const deps = { serf, clock, metrics, timers, soon: (flush: () => void) => void timers.after(0, flush) };
    const client = new CallClient(deps);
    const { dispatcher } = new CallServer(deps);
    const handlers = new Set<Timer>();
    this.clients.set(node, client);
    dispatcher.add(name, (job) => {
      const { payload } = job;
      const call = this.calls[readUint32(payload, 0)]!;
      this.notify((checker) => checker.callServed?.(call, node));
      const timer = timers.after(call.handlerMs ?? 0, () => {
        handlers.delete(timer);
        dispatcher.finish(job, payload);
      });
      handlers.add(timer);
    });
    node.stopCalls = () => {
      client.stop();
      dispatcher.stop();
      for (const timer of handlers) timer.cancel();
    };
  }

  /** Starts a call. Does nothing if the callee is not in the caller's member list. */
  make(call: MadeCall, bytes: Uint8Array): void {
    const { callee, caller, giveUpMs } = call;
    if (caller.serf.member(callee.name) === undefined) return;
    const payload = new Uint8Array(numberBytes + bytes.length);
    writeUint32(payload, 0, this.calls.push(call) - 1);
    payload.set(bytes, numberBytes);
    const report = (failure: ChannelFailure | undefined, isAnswered: boolean): void =>
      this.notify((checker) => checker.callEnded?.(call, failure, isAnswered));
    const done = (outcome: Uint8Array | Failure): void => {
      limit?.cancel();
      if ("code" in outcome) report(failureOfChannel(outcome), false);
      else report(undefined, bytesEqual(outcome, payload));
    };
    const endWait = (): void => {
      giveUp();
      report({ kind: "aborted", detail: "given up" }, false);
    };
    this.notify((checker) => checker.callMade?.(call));
    const limit = giveUpMs === undefined ? undefined : caller.host.timers.after(giveUpMs, endWait);
    const giveUp = this.clients.get(caller)!.send(callee.name, { name, payload }, done);
  }
}

function failureOfChannel({ code, reason: detail }: Failure): ChannelFailure {
  return { kind: code === "CALL_RESULT_UNKNOWN" || code === "CALL_FAILED" ? "lost" : "refused", detail };
}
