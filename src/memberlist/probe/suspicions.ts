import { assert } from "../../base/errors.ts";
import type { Deps } from "../deps.ts";
import { confirmationsWanted, suspicionTimeoutMs } from "../scaling.ts";
import { type Accuser, Suspicion } from "./suspicion.ts";

/** A suspected member. Times are in milliseconds since 1970. */
export interface SuspectedMember {
  readonly name: string;
  /** When this node began to suspect the member. */
  readonly sinceMs: number;
  /** The nodes that suspect the member, each with the time when this node learnt of its suspicion. Earliest first. */
  readonly accusers: readonly Accuser[];
}

/** The suspected members. If a member does not refute in time, the callback `expired` is called. */
export class Suspicions {
  private readonly deps: Deps;
  private readonly expired: (name: string) => void;
  private readonly running = new Map<string, Suspicion>();

  constructor(deps: Deps, expired: (name: string) => void) {
    this.deps = deps;
    this.expired = expired;
  }

  get size(): number {
    return this.running.size;
  }

  find(name: string): Suspicion | undefined {
    return this.running.get(name);
  }

  /** The oldest suspicion first. */
  list(): readonly SuspectedMember[] {
    const { clock } = this.deps;
    const offsetMs = clock.wallMs() - clock.monotonicMs();
    const toWall = (monotonicMs: number) => Math.round(monotonicMs + offsetMs);
    return [...this.running].map(([name, { startedMs, accusers }]) => ({
      name,
      sinceMs: toWall(startedMs),
      accusers: accusers.map((accuser) => ({ name: accuser.name, sinceMs: toWall(accuser.sinceMs) })),
    }));
  }

  begin(name: string, from: string): void {
    const { clock, options, peers, table, timers } = this.deps;
    assert(name !== options.nodeName, "a node refutes a suspicion of itself");
    const nodeCount = table.length;
    // If the suspect is an agent, count only agents as confirmers. Its attached programs may have failed too.
    const isProgram = peers.isProgram(table.descriptorOf(table.find(name)));
    const witnessCount = isProgram ? nodeCount : peers.countAgents(options.suspicionMult);
    const wanted = confirmationsWanted(options.suspicionMult, witnessCount);
    const minMs = suspicionTimeoutMs(options.suspicionMult, nodeCount, options.probeIntervalMs);
    const maxMs = options.suspicionMaxTimeoutMult * minMs;
    const expired = (confirmations: number): void => this.handleExpired(name, confirmations, wanted);
    const isOverload = () => this.deps.overload.isOverload;
    this.running.set(name, new Suspicion({ clock, timers, from, wanted, minMs, maxMs, isOverload, expired }));
  }

  /** Returns true if the caller should gossip the confirmation: see `Suspicion.confirm`. */
  confirm(name: string, from: string): boolean {
    return this.running.get(name)?.confirm(from) ?? false;
  }

  end(name: string): void {
    this.running.get(name)?.cancel();
    this.running.delete(name);
  }

  stop(): void {
    for (const name of [...this.running.keys()]) this.end(name);
  }

  private handleExpired(name: string, confirmations: number, wanted: number): void {
    const { logger, metrics } = this.deps;
    if (confirmations < wanted) metrics.increment("memberlist.degraded.timeout");
    const reason = `suspect timeout reached (${confirmations} peer confirmations)`;
    logger.log("INFO", `memberlist: Marking ${name} as failed, ${reason}`);
    this.expired(name);
  }
}
