import { formatEndpoint } from "../../base/address.ts";
import type { Host } from "../../base/host.ts";
import { mark } from "../../base/marks.ts";
import { shuffle } from "../../memberlist/members/random-choice.ts";
import type { Search } from "../../memberlist/sync/joiner.ts";
import type { SerfDeps } from "../deps.ts";
import type { PreviousMember, Snapshot } from "../snapshots/snapshot.ts";
import { isClosed } from "./knock-rule.ts";

/** The number of members that a node which is still alone tries in each retry. */
const triesAloneMax = 8;

export interface RejoinerDeps extends SerfDeps {
  readonly snapshot: Snapshot;
  join(addresses: readonly string[], search: Search, done: () => void): void;
}

/**
 * Brings a restarted node back to its cluster. It tries all former members until one answers. Former members that are
 * unknown afterwards may be the other half of a split cluster, so it tries one of them from time to time.
 */
export class Rejoiner {
  private readonly deps: RejoinerDeps;
  private readonly host: Host;
  private readonly formerNames: ReadonlySet<string>;
  private readonly wereAlive: ReadonlySet<PreviousMember>;
  private missing: readonly PreviousMember[];
  private startedAtMs = 0;

  constructor(deps: RejoinerDeps, host: Host) {
    this.deps = deps;
    this.host = host;
    const isOther = ({ name }: PreviousMember) => name !== deps.options.nodeName;
    const alive = deps.snapshot.formerAlive.filter(isOther);
    this.wereAlive = new Set(alive);
    this.missing = [...this.shuffled(alive), ...this.shuffled(deps.snapshot.formerFailed.filter(isOther))];
    this.formerNames = new Set(this.missing.map(({ name }) => name));
  }

  /** Whether it still tries a member that was alive when this node stopped. */
  get missesAlive(): boolean {
    return this.missing.some((member) => this.wereAlive.has(member));
  }

  /** The former members of which this node has not heard since its start. */
  get unmet(): readonly PreviousMember[] {
    const { membership } = this.deps;
    return this.missing.filter(
      ({ name }) => membership.member(name) === undefined && !membership.hasHeardOfLeave(name),
    );
  }

  /** Calls `tried` once, when a former member has answered or none did, and not after the node has stopped. */
  start(tried: () => void): void {
    const { joining, memberlist, snapshot } = this.deps;
    this.startedAtMs = this.host.clock.monotonicMs();
    const [first] = this.missing;
    if (first === undefined) {
      tried();
      return;
    }
    // If this node has another address now, a former member may have got its old one.
    const self = memberlist().localMember;
    const left = snapshot.formerAlive.find(
      ({ name, address }) => name === self.name && address !== formatEndpoint(self),
    );
    this.join(left ? [...this.missing, { name: first.name, address: left.address }] : this.missing, () => {
      if (!joining().hasJoined) this.log("WARN", "Failed to re-join any previously known node");
      tried();
    });
  }

  /** Tries some of the members that are still missing. */
  handleRetry(): void {
    if (this.missing.length === 0) return;
    const { joining, membership, options } = this.deps;
    const isTooLate = this.host.clock.monotonicMs() - this.startedAtMs > options.reconnectTimeoutMs;
    const taken = new Set(membership.withStatus("alive").map(formatEndpoint));
    this.missing = this.missing.filter((member) => this.isStillMissing(member, isTooLate || taken.has(member.address)));
    const targets = this.shuffled(this.missing).slice(0, joining().hasJoined ? 1 : triesAloneMax);
    if (targets.length > 0) this.join(targets, () => undefined);
  }

  private isStillMissing({ name }: PreviousMember, isHopeless: boolean): boolean {
    const { membership, snapshot } = this.deps;
    // `Upkeep` reconnects to known members that have failed.
    if (membership.member(name) !== undefined) return false;
    if (!isHopeless && !membership.hasHeardOfLeave(name)) return true;
    mark("a node gives up a member of its snapshot");
    snapshot.forget(name);
    return false;
  }

  private join(targets: readonly PreviousMember[], done: () => void): void {
    const describe = (index: number) => `previously known node: ${targets[index]!.name}: ${targets[index]!.address}`;
    const search: Search = {
      accepts: (name) => this.belongsToCluster(name),
      trying: (index) => this.log("INFO", `Attempting re-join to ${describe(index)}`),
      reached: (index) => this.log("INFO", `Re-joined to ${describe(index)}`),
    };
    const addresses = targets.map(({ name, address }) => (name === "" ? address : `${name}/${address}`));
    this.deps.join(addresses, search, done);
  }

  private belongsToCluster(name: string): boolean {
    const memberlist = this.deps.memberlist();
    return name !== memberlist.options.nodeName && (isClosed(memberlist) || this.formerNames.has(name));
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
