import { EventEmitter } from "node:events";
import { describe, expect, test } from "vitest";
import { EarlySignals, type SignalTarget } from "./early-signals.ts";
import type { AgentSignal } from "./supervisor.ts";

/** A fake process that ends on a signal without a listener. */
class FakeProcess extends EventEmitter implements SignalTarget {
  readonly pid = 7;
  readonly endedBy: AgentSignal[] = [];

  kill(pid: number, signal: AgentSignal): void {
    expect(pid).toBe(this.pid);
    if (!this.emit(signal, signal)) this.endedBy.push(signal);
  }
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

describe("signals during agent startup", () => {
  test("signals received during startup are queued and forwarded in order, before later signals", async () => {
    const target = new FakeProcess();
    const signals = new EarlySignals(target);
    for (const signal of ["SIGHUP", "SIGTERM"] as const) target.kill(7, signal);
    const received: AgentSignal[] = [];
    signals.forwardTo((signal) => void received.push(signal));
    expect(received, "not before whoever takes over has finished setting up").toEqual([]);
    await nextTurn();
    target.kill(7, "SIGINT");
    expect(received).toEqual(["SIGHUP", "SIGTERM", "SIGINT"]);
    expect(target.endedBy).toEqual([]);
  });

  test("a signal is forwarded once, and ends the process after forwarding has stopped", async () => {
    const target = new FakeProcess();
    const received: AgentSignal[] = [];
    const stop = new EarlySignals(target).forwardTo((signal) => void received.push(signal));
    target.kill(7, "SIGINT");
    await nextTurn();
    expect(received).toEqual(["SIGINT"]);
    stop();
    target.kill(7, "SIGINT");
    expect(target.endedBy).toEqual(["SIGINT"]);
  });

  test("releasing the startup signal handlers lets queued and later signals end the process", () => {
    const target = new FakeProcess();
    const signals = new EarlySignals(target);
    target.kill(7, "SIGTERM");
    expect(target.endedBy).toEqual([]);
    signals.release();
    expect(target.endedBy).toEqual(["SIGTERM"]);
    target.kill(7, "SIGINT");
    expect(target.endedBy).toEqual(["SIGTERM", "SIGINT"]);
  });
});

test("SIGHUP before or during the first join is forwarded to the agent afterwards", async () => {
  const target = new FakeProcess();
  const signals = new EarlySignals(target);
  target.kill(7, "SIGHUP");
  signals.release();
  target.kill(7, "SIGHUP");
  const received: AgentSignal[] = [];
  signals.forwardTo((signal) => void received.push(signal));
  await nextTurn();
  expect([received, target.endedBy]).toEqual([["SIGHUP", "SIGHUP"], []]);
});
