import type { EventEmitter } from "node:events";
import type { AgentSignal } from "./supervisor.ts";

/** The parts of `process` that receive and send signals. */
export interface SignalTarget extends Pick<EventEmitter, "on" | "off"> {
  readonly pid: number;
  kill(pid: number, signal: AgentSignal): unknown;
}

/**
 * Holds back signals while the agent starts. Its RPC server may answer already, and then a signal must make it leave
 * instead of ending the process.
 */
export class EarlySignals {
  private readonly target: SignalTarget;
  private readonly held: AgentSignal[] = [];
  private unsubscribe: () => void;

  constructor(target: SignalTarget = process) {
    this.target = target;
    this.unsubscribe = subscribeSignals(target, (signal) => void this.held.push(signal));
  }

  /** Passes the held signals and all later ones to `receive`. Returns a function that stops this. */
  forwardTo(receive: (signal: AgentSignal) => void): () => void {
    const stop = subscribeSignals(this.target, receive);
    this.unsubscribe();
    setImmediate(() => {
      for (const signal of this.held.splice(0)) receive(signal);
    });
    return stop;
  }

  /** Restores the default effect of SIGINT and SIGTERM, and sends the held ones again. SIGHUP stays held. */
  release(): void {
    const stop = this.unsubscribe;
    this.unsubscribe = subscribeSignals(this.target, (signal) => void this.held.push(signal), ["SIGHUP"]);
    stop();
    for (const signal of this.held.splice(0)) {
      if (signal === "SIGHUP") this.held.push(signal);
      else this.target.kill(this.target.pid, signal);
    }
  }
}

function subscribeSignals(
  target: SignalTarget,
  receive: (signal: AgentSignal) => void,
  signals: readonly AgentSignal[] = ["SIGINT", "SIGTERM", "SIGHUP"],
): () => void {
  for (const signal of signals) target.on(signal, receive);
  return () => {
    for (const signal of signals) target.off(signal, receive);
  };
}
