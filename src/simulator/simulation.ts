import { type Endpoint, memberPortDefault } from "../base/address.ts";
import { utf8Decode, utf8Encode } from "../base/bytes.ts";
import { messageOf } from "../base/errors.ts";
import { runToEnd } from "../base/limits/work-slice.ts";
import { Directory } from "../memberlist/members/directory.ts";
import { type MemberlistProfile, memberlistProfiles } from "../memberlist/options.ts";
import type { SerfEvent } from "../serf/events/events.ts";
import type { Tags } from "../serf/members/member.ts";
import type { SerfOptions } from "../serf/options.ts";
import type { CheckedWorld, Checker, CheckerFactory, MadeCall, MemberChange } from "./checkers/checker.ts";
import { hasHostFault, pairsOf } from "./checkers/healthy-pairs.ts";
import { EchoCalls } from "./echo-calls.ts";
import { findIsolatedNodes, giveSeed } from "./joins.ts";
import { MemberWatch } from "./member-watch.ts";
import { SimulatedNetwork, type SimulatedNetworkOptions } from "./simulated-network.ts";
import { type NodeWatcher, SimulatedNode } from "./simulated-node.ts";
import type { TurnCause } from "./simulated-process.ts";
import { TraceHash } from "./trace-hash.ts";

/** The path of the snapshot on the disk of each node. */
export const snapshotPath = "snapshot";
/** The time until a node notices its new address. A real node checks its machine's addresses every 2 seconds. */
const noticeMoveMs = 1_000;
const turnCauses: readonly TurnCause[] = ["packet", "stream", "timer"];
/** The limit on recorded violations. Further ones hardly help to find the cause. */
const violationsMax = 10;

/** A violation that a checker reported. */
export interface Violation {
  readonly checker: string;
  readonly atMs: number;
  /** The name of the affected node, if there is one. */
  readonly node: string | undefined;
  readonly problem: string;
}

/** The settings of all nodes in a simulation. */
export interface SimulationOptions extends SimulatedNetworkOptions {
  readonly profile?: MemberlistProfile;
  /** True if nodes keep snapshots, and so restore their members and clocks after a restart. Default: false. */
  readonly snapshots?: boolean;
  /** False if nodes join without asking for past user events. Default: true. */
  readonly replay?: boolean;
  /** True if nodes keep their seed address after they have joined, like agents with `-retry-join`. Default: false. */
  readonly keepSeeds?: boolean;
  /**
   * The number of hosts. Nodes are assigned to them in turn, each with its own port. By default, each node has its own
   * host.
   */
  readonly hosts?: number | undefined;
  /** Options of every node that differ from the profile. */
  readonly serf?: Partial<SerfOptions>;
  readonly checkers?: readonly CheckerFactory[];
}

/** A Serf cluster in virtual time, watched by checkers. The caller decides what happens in it. See `runScenario`. */
export class Simulation implements CheckedWorld, NodeWatcher {
  readonly network: SimulatedNetwork;
  readonly violations: Violation[] = [];
  readonly lives: SimulatedNode[] = [];
  readonly checkers: readonly Checker[];
  /** See `CheckedWorld`. Only the caller knows when the faults end, so it sets this field and `calmSinceMs`. */
  faultsEndedMs = Number.POSITIVE_INFINITY;
  calmSinceMs = Number.POSITIVE_INFINITY;
  private readonly pairs = pairsOf(this);
  private readonly calls = new EchoCalls((action) => this.notifyCheckers(action));
  private readonly options: SimulationOptions;
  private readonly directory = new Directory();
  private readonly current = new Map<string, SimulatedNode>();
  /** The checkers that run each time a node has handled a packet, stream data or a timer. */
  private readonly turnCheckers: readonly Checker[];
  /** The watcher of each node's member table, by node id. */
  private readonly watches: MemberWatch[] = [];
  private readonly trace = new TraceHash();
  private placesUsed = 0;
  private queriesSent = 0;

  constructor(options: SimulationOptions) {
    this.options = options;
    this.network = new SimulatedNetwork({ logLinesMax: 0, ...options });
    this.checkers = (options.checkers ?? []).map(({ name, create }) =>
      create(this, (problem, node) => this.report(name, problem, node)),
    );
    this.turnCheckers = this.checkers.filter(({ turned }) => turned !== undefined);
  }

  get nowMs(): number {
    return this.network.nowMs;
  }

  get isNetworkFair(): boolean {
    return this.network.isFair;
  }

  get isSound(): boolean {
    return this.network.isSound && !this.running.some(hasHostFault);
  }

  passesPackets(from: SimulatedNode, to: SimulatedNode): boolean {
    const isSlow = [from, to].some(({ host }) => host.process.processor.isSlowed && host.process.processor.isBusy);
    return !isSlow && this.network.passesPackets(from.host, to.host);
  }

  rejectedFrom(address: string): ReadonlySet<string> {
    return this.network.rejectedFrom({ address });
  }

  get running(): readonly SimulatedNode[] {
    return [...this.current.values()].filter((node) => node.isUp);
  }

  /** The current node for each name: the newest one, or an older one that kept the name after a conflict. */
  get nodes(): readonly SimulatedNode[] {
    return [...this.current.values()];
  }

  /** A hash of all events so far. It is the same for every run with the same seed and the same method calls. */
  get traceHash(): string {
    return this.trace.digest();
  }

  /** Returns the newest node with this name, or an older one that kept the name after a conflict. */
  node(name: string): SimulatedNode | undefined {
    return this.current.get(name);
  }

  /** Records that a fault begins, so that checkers stop treating the cluster as settled. */
  noteFault(): void {
    this.faultsEndedMs = Number.POSITIVE_INFINITY;
    this.calmSinceMs = Number.POSITIVE_INFINITY;
  }

  /** Returns an address and port that no node has used. */
  newPlace(): Endpoint {
    const index = this.placesUsed++;
    const { hosts = Number.POSITIVE_INFINITY } = this.options;
    const number = 1 + (index % hosts);
    const address = `10.${number >> 16}.${(number >> 8) & 255}.${number & 255}`;
    return { address, port: memberPortDefault + Math.floor(index / hosts) };
  }

  /** Starts a new node, or restarts one. It does not join other nodes. Throws if an option is invalid. */
  start(name: string, { address, port } = this.newPlace(), more: Partial<SerfOptions> = {}): SimulatedNode {
    const { profile = "lan", snapshots = false, serf = {} } = this.options;
    const memberlist = { ...memberlistProfiles[profile], ...serf.memberlist, ...more.memberlist };
    const options = { ...serf, ...more, memberlist, ...(snapshots ? { snapshotPath } : {}) };
    const host = this.network.createHost({ address, port, name });
    const id = this.lives.length;
    let node: SimulatedNode;
    try {
      node = new SimulatedNode({ name, id, startedMs: this.nowMs }, host, options, this.directory, this);
    } catch (error) {
      host.crash();
      throw error;
    }
    node.replays = (this.options.replay ?? true) || node.serf.options.replayOnRejoin;
    const former = this.lives.findLast((one) => one.name === name && one.host.disk === host.disk);
    this.lives.push(node);
    this.calls.serve(node);
    if (this.checkers.some(({ memberChanged }) => memberChanged !== undefined)) this.watch(node);
    this.notifyCheckers((checker) => checker.nodeStarted?.(node, former));
    this.current.set(name, node);
    node.command(() => node.serf.start());
    return node;
  }

  /** Makes `node` join the cluster. Repeats the attempt until it succeeds or the node stops. */
  join(node: SimulatedNode, target: () => SimulatedNode | undefined = () => this.contactFor(node)): void {
    giveSeed(this.network, node, target, this.options.keepSeeds ?? false);
  }

  /** Makes nodes that have lost all contact join again, as an operator would. The protocol cannot reconnect them. */
  joinForgotten(): void {
    for (const node of findIsolatedNodes(this)) this.join(node);
  }

  /** Gives a running node a new address. The node notices the change one second later. */
  move(node: SimulatedNode): void {
    if (!node.isUp) return;
    const { host } = node;
    const place = this.newPlace();
    this.network.moveDisk(host, place);
    host.move(place);
    this.network.after(noticeMoveMs, () => node.isUp && node.command(() => node.isUp && node.serf.move(place)));
  }

  /**
   * Kills a process. With `losesPower`, it kills all processes on the host, and their disks lose data that was not
   * synced.
   */
  crash(node: SimulatedNode, losesPower = false): void {
    if (node.endedMs !== undefined) return;
    const { address } = node.host;
    const hit = losesPower ? this.lives.filter(({ host }) => host.address === address) : [node];
    for (const one of hit) {
      if (one.endedMs !== undefined) continue;
      if (losesPower) one.host.losePower();
      else one.host.crash();
      this.end(one, "down");
    }
  }

  /** Makes a node leave the cluster and shut down. */
  leave(node: SimulatedNode): void {
    if (!node.isUp) return;
    node.command(() => {
      if (!node.isUp) return;
      node.end("leaving");
      node.serf.leave(() => {
        if (node.condition !== "leaving") return;
        node.serf.shutdown();
        this.end(node, "left");
      });
    });
  }

  /** Stops a node in an orderly way, but without a leave. */
  shutdown(node: SimulatedNode): void {
    if (!node.isUp) return;
    node.command(() => {
      if (!node.isUp) return;
      node.end("down");
      node.serf.shutdown();
      this.ended(node);
    });
  }

  /** Sends a user event. `name` should be unique, because checkers identify events by name. */
  sendEvent(sender: SimulatedNode, name: string, payload: Uint8Array, coalesce = false): void {
    sender.command(() => {
      if (!sender.isUp) return;
      const event = { name, sender, atMs: this.nowMs };
      this.pairs.recordEvent(sender, this.current.size);
      this.notifyCheckers((checker) => checker.eventSent?.(event));
      sender.serf.userEvent(name, payload, coalesce, (error) => {
        if (error === undefined) this.notifyCheckers((checker) => checker.eventAccepted?.(event));
        else this.notifyCheckers((checker) => checker.eventRefused?.(event));
      });
    });
  }

  /** Sends a query to all nodes. Simulated nodes answer with the payload and their name. */
  ask(asker: SimulatedNode, requestAck = true): void {
    const query = { asker, payload: `question-${++this.queriesSent}` };
    const { payload } = query;
    asker.command(() => {
      if (!asker.isUp) return;
      this.notifyCheckers((checker) => checker.queryAsked?.(query));
      asker.serf.query(
        payload,
        utf8Encode(payload),
        { requestAck },
        {
          acked: (from) => this.notifyCheckers((checker) => checker.answered?.(query, from, undefined)),
          responded: (from, answer) =>
            this.notifyCheckers((checker) => checker.answered?.(query, from, utf8Decode(answer))),
          ended: () => this.notifyCheckers((checker) => checker.queryEnded?.(query)),
        },
      );
    });
  }

  /** Sends `payload` over a channel to `callee`, which sends the payload back. */
  call(caller: SimulatedNode, callee: SimulatedNode, payload: Uint8Array, times: Partial<MadeCall> = {}): void {
    const call = { ...times, caller, callee };
    caller.command(() => {
      if (!caller.isUp) return;
      this.pairs.recordCall(call, payload.length);
      this.calls.make(call, payload);
    });
  }

  /** Replaces the tags of a node. */
  setTags(node: SimulatedNode, tags: Tags): void {
    if (!node.isUp) return;
    node.command(() => {
      if (!node.isUp) return;
      node.serf.setTags(tags, () => undefined);
      node.tags = tags;
    });
  }

  /** Simulates `ms` milliseconds, or less if a violation is found. */
  run(ms: number): void {
    this.guarded(() => this.network.runUntil(() => this.violations.length > 0, ms));
  }

  /**
   * Simulates in steps until the condition is met, a violation is found, or the limit is reached. Returns whether the
   * condition is met.
   */
  runUntil(condition: () => boolean, limitMs: number, stepMs = 1_000): boolean {
    return runToEnd(this.until(condition, limitMs, stepMs));
  }

  /** Like `runUntil`, but yields after each step. */
  *until(condition: () => boolean, limitMs: number, stepMs: number): Generator<void, boolean, void> {
    const deadlineMs = this.nowMs + limitMs;
    while (!condition()) {
      if (this.violations.length > 0 || this.nowMs >= deadlineMs) return false;
      this.run(Math.min(stepMs, deadlineMs - this.nowMs));
      yield;
    }
    return true;
  }

  /** Returns a condition of a checker that is not met yet. Use it after the last fault. */
  unsettled(): { readonly checker: string; readonly problem: string } | undefined {
    for (const checker of this.checkers) {
      const problem = checker.unsettled?.();
      if (problem !== undefined) return { checker: checker.name, problem };
    }
    return undefined;
  }

  /** Records a violation. Further ones are ignored after the first 10. */
  report(checker: string, problem: string, node?: SimulatedNode): void {
    if (this.violations.length >= violationsMax) return;
    this.violations.push({ checker, atMs: this.nowMs, node: node?.name, problem });
  }

  /** Runs `action` and records an exception as a violation. */
  guarded(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.report("exceptions", error instanceof Error ? (error.stack ?? error.message) : messageOf(error));
    }
  }

  /** Called by a node each time it has handled a packet, stream data or a timer. Runs the checkers. */
  turned(node: SimulatedNode, cause: TurnCause): void {
    this.trace.addNumber(this.nowMs);
    this.trace.addNumber(this.network.traffic.packetBytes);
    this.trace.addWord(node.id * turnCauses.length + turnCauses.indexOf(cause));
    if (node.joinedMs === undefined && node.serf.joining.hasJoined) {
      node.joinedMs = this.nowMs;
      node.joinedEventTime = node.serfInside.events.clock.time;
    }
    this.watches[node.id]?.check();
    for (const checker of this.turnCheckers) checker.turned!(node);
  }

  /** Called by a node for each Serf event that it reports. Passes the event to the checkers, and answers queries. */
  told(node: SimulatedNode, event: SerfEvent): void {
    this.trace.addText(event.kind);
    if ("name" in event) this.trace.addText(event.name);
    else for (const { name } of event.members) this.trace.addText(name);
    this.notifyCheckers((checker) => checker.told?.(node, event));
    if (event.kind === "query") event.respond(utf8Encode(`${utf8Decode(event.payload)} by ${node.name}`));
  }

  /** Called by a node that has stopped by itself, because it lost a name conflict. */
  lostName(node: SimulatedNode): void {
    this.ended(node);
  }

  /** Calls `action` for each checker. */
  notifyCheckers(action: (checker: Checker) => void): void {
    for (const checker of this.checkers) action(checker);
  }

  private watch(node: SimulatedNode): void {
    const changed = (change: MemberChange) => {
      this.pairs.memberChanged(change);
      this.notifyCheckers((checker) => checker.memberChanged?.(change));
    };
    this.watches[node.id] = new MemberWatch(node, changed);
  }

  private end(node: SimulatedNode, condition: "down" | "left"): void {
    node.end(condition);
    this.ended(node);
  }

  /** Notifies the checkers that a node has stopped. Another running node of the same name replaces it in `current`. */
  private ended(node: SimulatedNode): void {
    const other = this.lives.findLast(({ name, isUp }) => name === node.name && isUp);
    if (other !== undefined && this.current.get(node.name) === node) this.current.set(node.name, other);
    this.notifyCheckers((checker) => checker.nodeEnded?.(node));
  }

  /** Returns the oldest other node, so that all new nodes join the same cluster. */
  private contactFor(node: SimulatedNode): SimulatedNode | undefined {
    return this.running.filter((other) => other !== node).sort((a, b) => a.id - b.id)[0];
  }
}
