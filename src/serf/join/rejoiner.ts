import type { Host } from "../../base/host.ts";
import { shuffle } from "../../memberlist/members/random-choice.ts";
import type { JoinResult } from "../../memberlist/sync/joiner.ts";
import type { SerfDeps } from "../deps.ts";
import type { PreviousMember, Snapshot } from "../snapshots/snapshot.ts";

export interface RejoinerDeps extends SerfDeps {
  readonly snapshot: Snapshot;
  join(address: string, done: (result: JoinResult) => void): void;
}

/**
 * Brings a restarted node back to its cluster. It tries all former members until one answers. Former members that are
 * unknown afterwards may be the other half of a split cluster, so it tries one of them from time to time.
 */
export class Rejoiner {
  private readonly deps: RejoinerDeps;
  private readonly host: Host;
  /** Members for the first round that were not tried yet. */
  private readonly waiting: PreviousMember[];
  private readonly wereAlive: ReadonlySet<PreviousMember>;
  private missing: readonly PreviousMember[];
  private startedAtMs = 0;
  private attempts = 0;
  private isStopped = false;

  constructor(deps: RejoinerDeps, host: Host) {
    this.deps = deps;
    this.host = host;
    const isOther = ({ name }: PreviousMember) => name !== deps.options.nodeName;
    const alive = deps.snapshot.formerAlive.filter(isOther);
    this.wereAlive = new Set(alive);
    this.waiting = [...this.shuffled(alive), ...this.shuffled(deps.snapshot.formerFailed.filter(isOther))];
    this.missing = [...this.waiting];
  }

  /** Whether it still tries a member that was alive when this node stopped. */
  get missesAlive(): boolean {
    return this.missing.some((member) => this.wereAlive.has(member));
  }

  /** Calls `tried` once, when a former member has answered or none did, and not after `stop`. */
  start(tried: () => void): void {
    this.startedAtMs = this.host.clock.monotonicMs();
    if (this.waiting.length > 0) this.tryNext(tried);
    else tried();
  }

  stop(): void {
    this.isStopped = true;
  }

  /** Tries one of the members that are still missing, after the first round. */
  handleRetry(): void {
    if (this.attempts > 0 || this.isStopped) return;
    const isTooLate = this.host.clock.monotonicMs() - this.startedAtMs > this.deps.options.reconnectTimeoutMs;
    this.missing = this.missing.filter(({ name }) => this.isStillMissing(name, isTooLate));
    if (this.missing.length === 0) return;
    const target = this.missing[this.host.random.below(this.missing.length)]!;
    this.join(target, () => undefined);
  }

  private isStillMissing(name: string, isTooLate: boolean): boolean {
    const { membership, snapshot } = this.deps;
    // `Upkeep` reconnects to known members that have failed.
    if (membership.member(name) !== undefined) return false;
    if (!isTooLate && !membership.hasHeardOfLeave(name)) return true;
    snapshot.forget(name);
    return false;
  }

  private tryNext(tried: () => void): void {
    if (this.isStopped) return;
    const target = this.waiting.shift();
    if (target === undefined) {
      this.log("WARN", "Failed to re-join any previously known node");
      tried();
      return;
    }
    this.join(target, (isJoined) => {
      if (!isJoined) this.tryNext(tried);
      else if (!this.isStopped) tried();
    });
  }

  private join(target: PreviousMember, done: (isJoined: boolean) => void): void {
    const { name, address } = target;
    this.log("INFO", `Attempting re-join to previously known node: ${name}: ${address}`);
    this.attempts++;
    this.deps.join(name === "" ? address : `${name}/${address}`, ({ joined }) => {
      this.attempts--;
      if (joined > 0) this.log("INFO", `Re-joined to previously known node: ${name}: ${address}`);
      done(joined > 0);
    });
  }

  /** In random order, so that not all nodes of a restarted cluster contact the same member first. */
  private shuffled(members: readonly PreviousMember[]): PreviousMember[] {
    const order = [...members];
    shuffle(order, this.host.random);
    return order;
  }

  private log(level: "INFO" | "WARN", text: string): void {
    this.host.logger.log(level, `serf: ${text}`);
  }
}
