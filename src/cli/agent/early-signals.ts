import type { EventEmitter } from "node:events";
import type { AgentSignal } from "./supervisor.ts";

/** The parts of `process` that receive and send signals. */
export interface SignalTarget extends Pick<EventEmitter, "on" | "off"> {
  readonly pid: number;
  kill(pid: number, signal: AgentSignal): unknown;
}

/**
 * Holds back signals until the agent has started. The agent's RPC server may answer even earlier, so an early signal
 * must make the agent leave the cluster instead of ending the process at once.
 */
export class EarlySignals {
  private readonly target: SignalTarget;
  private readonly held: AgentSignal[] = [];
  private readonly unsubscribe: () => void;
  private isReleased = false;

  constructor(target: SignalTarget = process) {
    this.target = target;
    this.unsubscribe = subscribeSignals(target, (signal) => this.receive(signal));
  }

  /** Passes the held signals and all later ones to `receive`. Returns a function that ends the forwarding. */
  forwardTo(receive: (signal: AgentSignal) => void): () => void {
    const stop = subscribeSignals(this.target, receive);
    this.unsubscribe();
    setImmediate(() => {
      for (const signal of this.held.splice(0)) receive(signal);
    });
    return stop;
  }

  /** Lets SIGINT and SIGTERM end the process, even if they arrived before this call. SIGHUP is still held back. */
  release(): void {
    // Keep the listeners. Without them, Node would drop a signal that has arrived but is not yet delivered.
    this.isReleased = true;
    for (const signal of this.held.splice(0)) this.receive(signal);
  }

  private receive(signal: AgentSignal): void {
    if (this.isReleased && signal !== "SIGHUP") {
      this.unsubscribe();
      this.target.kill(this.target.pid, signal);
    } else this.held.push(signal);
  }
}

function subscribeSignals(target: SignalTarget, receive: (signal: AgentSignal) => void): () => void {
  const signals: readonly AgentSignal[] = ["SIGINT", "SIGTERM", "SIGHUP"];
  for (const signal of signals) target.on(signal, receive);
  return () => {
    for (const signal of signals) target.off(signal, receive);
  };
}
