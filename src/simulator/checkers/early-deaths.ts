import { isSameEndpoint } from "../../base/address.ts";
import { isGone } from "../../memberlist/members/transitions.ts";
import type { SimulatedNode } from "../simulated-node.ts";
import type { CheckedWorld, Checker, CheckerFactory, MemberChange, Report } from "./checker.ts";

/** For this long after a node has stopped, late messages about it can affect the next node with the same name. */
const lateMessageMs = 180_000;

/** When the suspicion of a running member started, for one incarnation. */
interface Suspicion {
  readonly sinceMs: number;
  readonly isExcused: boolean;
}

/**
 * Checks that no running process is marked as failed before the shortest suspicion timeout of HashiCorp Serf. This
 * includes processes that are paused, slow, or behind a lossy link or a rejecting firewall. The fast failure detection
 * uses refused connections, but a refusal alone must not count as a failure.
 *
 * Some cases look exactly like a failure and are allowed:
 * - A firewall rejects so many nodes that they confirm each other's failure reports.
 * - A firewall rejects some nodes, and the others cannot reach the process for other reasons.
 */
class EarlyDeaths implements Checker {
  readonly name = "early-deaths";
  private readonly world: CheckedWorld;
  private readonly report: Report;
  /** The first suspicion of each running process, by process and incarnation. */
  private readonly suspicions = new Map<SimulatedNode, Map<number, Suspicion>>();
  private readonly endedMs = new Map<string, number>();

  constructor(world: CheckedWorld, report: Report) {
    this.world = world;
    this.report = report;
  }

  nodeEnded(node: SimulatedNode): void {
    this.suspicions.delete(node);
    this.endedMs.set(node.name, this.world.nowMs);
  }

  memberChanged({ observer, before, after }: MemberChange): void {
    if (after === undefined || (after.state !== "suspect" && after.state !== "dead") || after.state === before?.state)
      return;
    const target = this.findProcess(after.name);
    // Skip entries with the old address of a node that has moved: no process runs there, so the failure is real.
    if (target === undefined || target === observer || !isSameEndpoint(after.descriptor, target.host)) return;
    if (after.state === "suspect") this.recordSuspicion(observer, target, after.incarnation);
    else if (before !== undefined && !isGone(before.state) && !this.isLateMessage(after.name))
      this.checkDeath(observer, target, after.incarnation);
  }

  private recordSuspicion(observer: SimulatedNode, target: SimulatedNode, incarnation: number): void {
    const known = this.suspicions.get(target) ?? new Map<number, Suspicion>();
    this.suspicions.set(target, known);
    if (!known.has(incarnation))
      known.set(incarnation, { sinceMs: this.world.nowMs, isExcused: this.isExcused(observer, target) });
  }

  private checkDeath(observer: SimulatedNode, target: SimulatedNode, incarnation: number): void {
    const suspicion = this.suspicions.get(target)?.get(incarnation);
    if (suspicion?.isExcused || this.isExcused(observer, target)) return;
    const { suspicionMult, probeIntervalMs } = observer.serf.memberlist.options;
    // A fast clock shortens timeouts, on this node or on the nodes whose reports it accepts.
    const fastestRate = Math.max(...this.world.lives.map(({ host }) => host.clock.fastestRate));
    const shortestMs = (suspicionMult * probeIntervalMs) / fastestRate;
    const afterMs = suspicion === undefined ? 0 : this.world.nowMs - suspicion.sinceMs;
    if (afterMs >= shortestMs - 1) return;
    const after = `${Math.round(afterMs)} ms after the first suspicion`;
    this.report(`lists ${target.name} as failed ${after}, but it is alive`, observer);
  }

  /** True if messages about the name can refer to a process that has stopped. */
  private isLateMessage(name: string): boolean {
    const ended = this.endedMs.get(name);
    return ended !== undefined && this.world.nowMs - ended < lateMessageMs;
  }

  /** Returns the running process with that name, or undefined if several run: a message could mean any of them. */
  private findProcess(name: string): SimulatedNode | undefined {
    // The newest process of a name is not always the only one that is running.
    const lives = this.world.lives.filter((node) => node.name === name && node.endedMs === undefined);
    return lives.length === 1 && lives[0]!.isUp ? lives[0] : undefined;
  }

  private isExcused(observer: SimulatedNode, { host, name }: SimulatedNode): boolean {
    const { isPaused, process, address } = host;
    const { memberlist } = observer.serf;
    const turnedAway = this.world.rejectedFrom(address);
    if (turnedAway.size === 0) return false;
    if (isPaused || process.isStalled || process.processor.isSlowed || !this.world.isNetworkFair) return true;
    const rejected = this.world.running.filter((node) => turnedAway.has(node.host.address)).length;
    // A false failure is excused if the firewall rejects enough nodes: the reporter plus the confirmations it needs, or
    // all other members if there are fewer. One rejected node is never enough.
    const others = memberlist.members().filter((member) => member.name !== name).length;
    return rejected >= Math.max(2, Math.min(1 + memberlist.options.fastFailureConfirmations, others));
  }
}

export const earlyDeaths: CheckerFactory = {
  name: "early-deaths",
  create: (world, report) => new EarlyDeaths(world, report),
};
