import type { Delegates } from "../../src/memberlist/delegates.ts";
import { Memberlist } from "../../src/memberlist/memberlist.ts";
import { Directory } from "../../src/memberlist/members/directory.ts";
import type { MemberTable } from "../../src/memberlist/members/member-table.ts";
import type { MemberlistOptions } from "../../src/memberlist/options.ts";
import { type SimulatedHost, SimulatedNetwork, type SimulatedNetworkOptions } from "../../src/simulator/index.ts";

export interface ClusterNode {
  readonly name: string;
  readonly host: SimulatedHost;
  readonly memberlist: Memberlist;
}

export interface ClusterOptions extends Partial<SimulatedNetworkOptions> {
  readonly memberlist?: Partial<MemberlistOptions>;
  /** Of all nodes that are given none. */
  readonly delegates?: Delegates;
  /** All nodes keep names and addresses here. Default: each has its own. */
  readonly directory?: Directory;
}

const joinAgainMs = 1_000;

/** Memberlists on simulated hosts: "n1" at 10.0.0.1, "n2" at 10.0.0.2, and so on. */
export class Cluster {
  readonly network: SimulatedNetwork;
  readonly nodes: ClusterNode[] = [];
  /** Called when a node marks a member as failed, unless the node has a delegate for members. */
  onFailure: ((observer: string, member: string) => void) | undefined;
  private readonly defaults: Partial<MemberlistOptions>;
  private readonly delegates: Delegates;
  private readonly directory: Directory | undefined;

  constructor(options: ClusterOptions = {}) {
    const { memberlist = {}, delegates = {}, directory, ...network } = options;
    this.network = new SimulatedNetwork({ seed: 1, ...network });
    this.defaults = memberlist;
    this.delegates = delegates;
    this.directory = directory;
  }

  /** A cluster that needs little memory, because its nodes keep no logs and share one directory. */
  static large(seed: number, memberlist: Partial<MemberlistOptions> = {}): Cluster {
    return new Cluster({ seed, memberlist, logLinesMax: 0, directory: new Directory() });
  }

  /** Adds a node and starts it. */
  add(
    options: Partial<MemberlistOptions> = {},
    delegates: Delegates = this.delegates,
    address = addressOf(this.nodes.length + 1),
  ): ClusterNode {
    const name = options.nodeName ?? `n${this.nodes.length + 1}`;
    const host = this.network.createHost({ name, address });
    const members: Delegates["members"] = {
      memberJoined: () => undefined,
      memberUpdated: () => undefined,
      memberLeft: (member) => {
        if (member.state === "dead") this.onFailure?.(name, member.name);
      },
    };
    const all = { ...this.defaults, ...options, nodeName: name };
    const memberlist = new Memberlist(all, host, { members, ...delegates }, this.directory);
    const node = { name, host, memberlist };
    this.nodes.push(node);
    memberlist.start();
    return node;
  }

  /** Adds a node that tries to join the first until it succeeds. */
  addJoining(): void {
    const { host, memberlist } = this.add();
    const join = () =>
      memberlist.join([addressOf(1)], ({ joined }) => {
        if (joined === 0) host.timers.after(joinAgainMs, join);
      });
    if (this.nodes.length > 1) join();
  }

  /** Adds nodes up to this number, gives each the complete member list, and runs until their announcements have ended. */
  acquaint(count: number): void {
    while (this.nodes.length < count) this.add();
    const selves = this.nodes.map(({ memberlist }) => memberlist.localMember);
    for (const { memberlist } of this.nodes) {
      const table = memberlist.inspect().table as MemberTable;
      for (const self of selves) if (table.find(self.name) < 0) table.insert(self, self.incarnation, "alive", 0);
    }
    this.run(30_000);
    if (!this.isComplete) throw new Error("nodes that knew each other have lost each other");
  }

  /** Adds so many nodes, joins all of them to the first, and runs until every node sees every other. */
  grow(count: number): void {
    for (let added = 0; added < count; added += 1) {
      const node = this.add();
      if (this.nodes.length > 1) node.memberlist.join(["10.0.0.1"], () => {});
    }
    if (!this.runUntil(() => this.isComplete, 60_000)) {
      throw new Error(`after a minute the nodes see ${this.nodes.map((node) => node.memberlist.aliveCount)}`);
    }
  }

  /** Every node lists all nodes as alive. */
  get isComplete(): boolean {
    return this.nodes.every(({ memberlist }) => memberlist.aliveCount === this.nodes.length);
  }

  /** Runs in steps until the cluster is complete, and returns the time. Returns undefined after the limit. */
  complete(limitMs: number, stepMs = 250): number | undefined {
    const deadlineMs = this.network.nowMs + limitMs;
    while (!this.isComplete) {
      if (this.network.nowMs >= deadlineMs) return undefined;
      this.run(stepMs);
    }
    return this.network.nowMs;
  }

  run(ms: number): void {
    this.network.run(ms);
  }

  runUntil(condition: () => boolean, limitMs: number): boolean {
    return this.network.runUntil(condition, limitMs);
  }

  /** How the node at `index` (0 is the first) sees a member; undefined if it does not know it. */
  seen(index: number, name: string): string | undefined {
    return this.nodes[index]?.memberlist.member(name)?.state;
  }
}

function addressOf(number: number): string {
  return `10.0.${number >> 8}.${number & 255}`;
}

/** The log lines of a node that contain a text. */
export function linesWith(node: ClusterNode, text: string): readonly string[] {
  return node.host.logger.lines.filter((line) => line.message.includes(text)).map((line) => line.message);
}
