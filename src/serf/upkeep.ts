import { type Endpoint, formatEndpoint } from "../base/address.ts";
import type { Host, Timer } from "../base/host.ts";
import { Ticker } from "../base/limits/ticker.ts";
import type { SerfDeps } from "./deps.ts";
import type { Joining } from "./join/joining.ts";
import { decideReconnect } from "./members/reconnector.ts";
import { encodeSerfMessage } from "./messages.ts";

const reconnectsAfterMove = 6;
const reconnectAfterMoveMs = 2_000;

export interface UpkeepDeps extends SerfDeps {
  joining(): Joining;
  /** Sends a join intent, unless the node is leaving. */
  announce(): void;
}

/**
 * The periodic tasks of a node: removing old members, reconnecting to failed members, checking the broadcast queues.
 */
export class Upkeep {
  private readonly deps: UpkeepDeps;
  private readonly host: Host;
  private readonly tickers: readonly Ticker[];
  private moveTimer: Timer | undefined;

  constructor(deps: UpkeepDeps, host: Host) {
    this.deps = deps;
    this.host = host;
    const { reapIntervalMs, reconnectIntervalMs, queueCheckIntervalMs } = deps.options;
    const { timers, random } = host;
    const every = (intervalMs: number, handleTick: () => void) =>
      new Ticker({ timers, random, intervalMs: () => intervalMs, handleTick });
    this.tickers = [
      every(reapIntervalMs, () => this.handleReap()),
      every(reconnectIntervalMs, () => this.handleReconnect()),
      every(queueCheckIntervalMs, () => this.handleQueueCheck()),
    ];
  }

  start(): void {
    for (const ticker of this.tickers) ticker.start();
  }

  stop(): void {
    for (const ticker of this.tickers) ticker.stop();
    this.moveTimer?.cancel();
  }

  /**
   * Announces this node's new address, and then tries several times to reconnect. While the node had no address, it may
   * have marked all members as failed. Those members look for the node only at its old address.
   */
  move(to: Endpoint): void {
    const { joining, memberlist } = this.deps;
    const reconnect = (left: number): void => {
      if (left === reconnectsAfterMove) joining().retryNow();
      // A HashiCorp agent can take the move for a leave with the next Lamport time. So two join intents are sent: the
      // second one is newer than that leave.
      else if (left >= reconnectsAfterMove - 2) this.deps.announce();
      this.handleReconnect();
      if (left > 1) this.moveTimer = this.host.timers.after(reconnectAfterMoveMs, () => reconnect(left - 1));
    };
    this.moveTimer?.cancel();
    this.moveTimer = this.host.timers.after(0, () => reconnect(reconnectsAfterMove));
    memberlist().names.own.move(to);
  }

  private handleReap(): void {
    const { recentIntentTimeoutMs, reconnectTimeoutMs, tombstoneTimeoutMs, overrideReconnectTimeout } =
      this.deps.options;
    const { membership, broadcasts } = this.deps;
    membership.reap({
      intentMs: recentIntentTimeoutMs,
      failedMs: reconnectTimeoutMs,
      leftMs: tombstoneTimeoutMs,
      override: overrideReconnectTimeout,
    });
    for (const intent of membership.overdueLeaves()) broadcasts.intents.queue({ message: encodeSerfMessage(intent) });
  }

  private handleReconnect(): void {
    const { membership, memberlist, joining } = this.deps;
    joining().handleReconnect();
    const failed = membership.latestFailed();
    if (failed.length === 0) return;
    const goneCount = failed.length + membership.withStatus("left").length;
    const target = decideReconnect(failed, membership.size - goneCount, this.host.random);
    if (target === undefined) {
      this.host.logger.log("DEBUG", "serf: forgoing reconnect for random throttling");
      return;
    }
    const address = formatEndpoint(target);
    this.host.logger.log("INFO", `serf: attempting reconnect to ${target.name} ${address}`);
    // Joins through memberlist, not `Serf.join`, so missed user events are reported and no join intent is sent.
    memberlist().join([`${target.name}/${address}`], () => undefined);
  }

  private handleQueueCheck(): void {
    const { options, membership, broadcasts } = this.deps;
    const { queueDepthWarning, queueDepthMax, queueDepthMin } = options;
    const depthMax = queueDepthMin > 0 ? Math.max(queueDepthMin, 2 * membership.size) : queueDepthMax;
    broadcasts.checkDepths(queueDepthWarning, depthMax);
  }
}
