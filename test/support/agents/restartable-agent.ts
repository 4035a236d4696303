import { duplexPair } from "node:stream";
import { MemberListEncoder } from "../../../src/agent/rpc/rpc-records.ts";
import { RpcSession } from "../../../src/agent/rpc/rpc-session.ts";
import { SerfError } from "../../../src/base/errors.ts";
import type { Timer, Timers } from "../../../src/base/host.ts";
import type { ByteStream } from "../../../src/client/connection.ts";
import { silentLogger, silentMetrics } from "../../../src/host/loggers.ts";
import { AgentStandIn } from "../fakes/agent-stand-in.ts";

/** Timers that fire when a test says so. */
export class ManualTimers implements Timers {
  private readonly pending = new Map<Timer, { readonly delayMs: number; fire(): void }>();
  private started: () => void = () => undefined;

  after(delayMs: number, fire: () => void): Timer {
    const timer: Timer = { cancel: () => void this.pending.delete(timer) };
    this.pending.set(timer, { delayMs, fire });
    this.started();
    return timer;
  }

  /** The delays of all timers that are still to fire. */
  get delays(): readonly number[] {
    return [...this.pending.values()].map(({ delayMs }) => delayMs);
  }

  /** Fires a timer of that delay, once there is one. */
  async fire(delayMs: number): Promise<void> {
    for (;;) {
      for (const [timer, { delayMs: delay, fire }] of this.pending) {
        if (delay !== delayMs) continue;
        this.pending.delete(timer);
        return fire();
      }
      await new Promise<void>((resolve) => {
        this.started = resolve;
      });
    }
  }
}

/** An agent that a test starts and stops, reached by streams in memory. */
export class RestartableAgent {
  /** Another one after each start. */
  agent = new AgentStandIn();
  authKey = "";
  /** Answers new clients that it takes no more. */
  isFull = false;
  private isRunning = true;
  private readonly connections = new Set<{ destroy(): unknown }>();

  readonly dial = async (address: string): Promise<ByteStream> => {
    if (!this.isRunning) throw new SerfError("CONNECTION_FAILED", `dial tcp ${address}: connect: connection refused`);
    const [clientEnd, agentEnd] = duplexPair();
    this.connections.add(clientEnd).add(agentEnd);
    const session = new RpcSession(agentEnd, "192.0.2.1:50000", {
      agent: this.agent,
      logger: silentLogger,
      metrics: silentMetrics,
      memberList: new MemberListEncoder(),
      isAuthKey: this.authKey === "" ? undefined : (key) => key === this.authKey,
      frameBytesMaxBeforeAuth: 1_024,
      frameBytesMax: 65_536,
      whyNotOwner: async () => undefined,
      refused: this.isFull,
      grew: () => undefined,
      trusted: () => undefined,
    });
    void session.run();
    return clientEnd;
  };

  stop(): void {
    this.isRunning = false;
    for (const connection of this.connections) connection.destroy();
    this.connections.clear();
  }

  start(): void {
    this.agent = new AgentStandIn();
    this.isRunning = true;
  }
}
