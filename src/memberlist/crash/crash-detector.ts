import type { Endpoint } from "../../base/address.ts";
import { understandsStreamPing } from "../../wire/versions.ts";
import type { MemberDeps } from "../members/membership.ts";
import { isGone } from "../members/transitions.ts";
import { CrashProbe } from "./crash-probe.ts";
import { ringNeighbours } from "./watch-ring.ts";
import { WatchedPeer } from "./watched-peer.ts";

/**
 * The limit for crash probes at the same time. If more members crash at once, the ordinary timers detect the others.
 */
const probesMax = 64;
/** Crash detection needs three live members: this node, the crashed member, and a third that confirms the crash. */
const livingMin = 3;

/**
 * Detects crashed members faster than the ordinary probes. If a process has exited and its host is up, the host refuses
 * connections within a millisecond. Slow, stopped and overloaded processes cause no refusals.
 *
 * Each node watches its neighbours on a ring: see `WatchedPeer`. If one of them refuses a connection, or a member that
 * did not answer an ordinary probe does, a `CrashProbe` finds out whether it has crashed. The ordinary probes do not
 * depend on any of this. HashiCorp's agents take part without knowing it: they relay pings, and believe a death that is
 * gossiped. A deviation: see docs/reference/DIFFERENCES.md; off with `fastFailure: false`.
 */
export class CrashDetector {
  private readonly deps: MemberDeps;
  private readonly watched = new Map<string, WatchedPeer>();
  private readonly probes = new Map<string, CrashProbe>();
  private enabled: boolean;
  /** The table's `changeCount` when the neighbours were chosen. */
  private changeCount = -1;

  constructor(deps: MemberDeps) {
    this.deps = deps;
    this.enabled = deps.options.fastFailure;
  }

  /** Switches crash detection on or off while the node runs. */
  set isEnabled(enabled: boolean) {
    this.enabled = enabled;
    if (!enabled) this.stop();
  }

  stop(): void {
    for (const one of [...this.watched.values(), ...this.probes.values()]) one.stop();
    this.watched.clear();
    this.probes.clear();
    this.changeCount = -1;
  }

  /**
   * Chooses the neighbours again if a member has changed. Called with each turn of the prober, since a timer of its own
   * would wake an idle node.
   */
  review(): void {
    const { membership, options, table } = this.deps;
    const canWatch = options.fastFailureStreams || options.fastFailureIntervalMs > 0;
    if (!this.enabled || !options.streamPings || !canWatch) return;
    if (table.changeCount === this.changeCount) return;
    this.changeCount = table.changeCount;
    const count = membership.livingCount < livingMin ? 0 : options.fastFailureWatchers;
    const neighbours = ringNeighbours(table, options.nodeName, count).map((row) => table.view(row));
    for (const [name, peer] of this.watched) {
      if (neighbours.some((member) => member.name === name && peer.isAt(member))) continue;
      peer.stop();
      this.watched.delete(name);
    }
    for (const member of neighbours) {
      const { name, versions } = member;
      if (this.watched.has(name) || !understandsStreamPing(versions)) continue;
      this.watched.set(name, new WatchedPeer(this.deps, member, () => this.recordRefused(name)));
    }
  }

  /** Ends the crash probes of the member at `from`. A packet came from that address, so the member has not crashed. */
  heardFrom(from: Endpoint): void {
    if (this.probes.size === 0) return;
    for (const probe of [...this.probes.values()]) if (probe.isAbout(from)) probe.heard();
  }

  /** Called when the member's host refused a connection. Starts a `CrashProbe` if crash detection applies to it. */
  recordRefused(name: string): void {
    const { crashBackoff, membership, options } = this.deps;
    if (!this.enabled || !options.streamPings || membership.hasLeft) return;
    if (this.probes.has(name) || this.probes.size >= probesMax || crashBackoff.has(name)) return;
    const member = membership.find(name);
    if (member === undefined || isGone(member.state) || !understandsStreamPing(member.versions)) return;
    if (membership.livingCount < livingMin) return;
    const confirmations = Math.min(options.fastFailureConfirmations, membership.livingCount - 2);
    this.probes.set(name, new CrashProbe(this.deps, member, confirmations, () => this.probes.delete(name)));
  }
}
