import type { SimulatedNode } from "../simulated-node.ts";
import type { CheckedWorld, Checker, CheckerFactory, Report } from "./checker.ts";

/** Traffic is counted in windows of this many probe intervals. */
const windowProbes = 10;
/**
 * This many busy windows in a row are a violation. Fewer are allowed, because the two sides of a former partition can
 * merge at any time, which causes traffic for a while.
 */
const busyWindowsMax = 9;
/** The factor by which packets may exceed the expected number: seed pings are random, and some gossip may be left. */
const packetsMargin = 1.5;
/** The new connections allowed per node and window: one push/pull, and one reconnect or newly watched neighbour. */
const connectionsPerNode = 2;
/** The number of members that ping a seed each second, on average. */
const sendersMax = 5;

interface Window {
  readonly beganMs: number;
  readonly counts: ReadonlyMap<SimulatedNode, { readonly packets: number; readonly connections: number }>;
}

/** Checks that packets and connections return to the level of an idle cluster soon after the last fault or command. */
class Idle implements Checker {
  readonly name = "idle";
  private readonly world: CheckedWorld;
  private readonly report: Report;
  private window: Window | undefined;
  private busyWindows = 0;
  private wasIdle = false;

  constructor(world: CheckedWorld, report: Report) {
    this.world = world;
    this.report = report;
  }

  turned(node: SimulatedNode): void {
    const { faultsEndedMs, nowMs } = this.world;
    if (nowMs < faultsEndedMs) return;
    if (this.window === undefined || this.window.beganMs < faultsEndedMs) this.restart();
    else if (nowMs - this.window.beganMs >= windowProbes * node.serf.memberlist.options.probeIntervalMs)
      this.checkWindow(this.window);
  }

  eventSent(): void {
    this.restart();
  }

  /**
   * Restarts the traffic count: in a burst, an event waits in a queue and is sent only when it is accepted. The checker
   * `user-events` reports an event that is never sent.
   */
  eventAccepted(): void {
    this.restart();
  }

  queryAsked(): void {
    this.restart();
  }

  callMade(): void {
    this.restart();
  }

  isWatching(): boolean {
    const { faultsEndedMs, nowMs, running } = this.world;
    const isProbing = running.some(({ serf }) => serf.memberlist.options.probeIntervalMs > 0);
    const hasSeenIdle = this.wasIdle && this.window !== undefined && this.window.beganMs >= faultsEndedMs;
    return faultsEndedMs <= nowMs && isProbing && !hasSeenIdle;
  }

  private restart(): void {
    this.busyWindows = 0;
    this.wasIdle = false;
    this.beginWindow();
  }

  private beginWindow(): void {
    const { nowMs, running } = this.world;
    this.window = { beganMs: nowMs, counts: new Map(running.map((node) => [node, { ...node.host.transport.counts }])) };
  }

  private checkWindow(window: Window): void {
    const { nowMs, running } = this.world;
    if (running.length === 0 || nowMs === window.beganMs) return;
    const excess = this.findExcess(window);
    this.beginWindow();
    this.wasIdle = excess === undefined;
    this.busyWindows = this.wasIdle ? 0 : this.busyWindows + 1;
    if (this.busyWindows === busyWindowsMax)
      this.report(`${excess}, ${Math.round((nowMs - this.world.faultsEndedMs) / 1000)} s after the last fault`);
  }

  private findExcess({ beganMs, counts }: Window): string | undefined {
    const { nowMs, running } = this.world;
    const { fastFailureWatchers, probeIntervalMs } = running[0]!.serf.memberlist.options;
    const seconds = (nowMs - beganMs) / 1000;
    const probes = (running.length * (nowMs - beganMs)) / probeIntervalMs;
    const senders = running.filter(({ seed }) => seed !== undefined);
    const isMissing = ({ seed }: SimulatedNode) => !running.some(({ endpoint }) => endpoint === seed);
    const seedPings = (nodes: readonly SimulatedNode[]) => Math.min(nodes.length, sendersMax) * seconds * packetsMargin;
    const sum = (of: (node: SimulatedNode) => number) => running.reduce((total, node) => total + of(node), 0);
    const added = (kind: "packets" | "connections") =>
      sum((node) => node.host.transport.counts[kind] - (counts.get(node)?.[kind] ?? 0));
    const levels: [string, number, number][] = [
      [`packets in ${Math.round(seconds)} s`, added("packets"), 2 * (probes * packetsMargin + seedPings(senders))],
      [
        `new connections in ${Math.round(seconds)} s`,
        added("connections"),
        running.length * connectionsPerNode + seedPings(senders.filter(isMissing)) + sum(countSearches),
      ],
      [
        "open connections",
        sum(({ host }) => host.transport.streamCount) / 2,
        running.length * (fastFailureWatchers + 1),
      ],
      ["streams in place of UDP", sum(({ serf }) => serf.memberlist.tcpFallback.members().length), 0],
    ];
    const [what, count, max] = levels.find(([, count, max]) => count > max) ?? [];
    return what && `the cluster has ${Math.round(count!)} ${what}, an idle one at most ${Math.round(max!)}`;
  }
}

/** A restarted node that is still alone tries up to eight of its former members, at most twice in a window. */
function countSearches({ serf: { joining } }: SimulatedNode): number {
  return joining.hasJoined ? 0 : 2 * Math.min(joining.missingFormerMembers.length, 8);
}

export const idle: CheckerFactory = { name: "idle", create: (world, report) => new Idle(world, report) };
