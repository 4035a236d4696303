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

describe("signals that come while an agent starts", () => {
  test("are kept, and handed in order to whoever takes over, before later ones", async () => {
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

  test("are told once, and no more when it is stopped", async () => {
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

  test("end the process after all where they are let go, those that came meanwhile as well", () => {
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

test("SIGHUP before or during the first join reloads the agent afterwards", async () => {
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
