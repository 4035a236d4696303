import { SerfError } from "../base/errors.ts";
import type { Host } from "../base/host.ts";
import { withoutUndefined } from "../base/without-undefined.ts";
import { SerfNode } from "../embed/serf-node.ts";
import { guardMetrics, singleLineLogger, toLogger } from "../host/loggers.ts";
import type { CreateSerfOptions } from "../index.ts";
import { type SimulatedHost, SimulatedNetwork } from "../simulator/index.ts";
import { createLifeline, createPace, type Pace, type TestTime } from "./pace.ts";

const keyMismatch =
  "the node with agent would never join, because no node of the test cluster has its key. Create the cluster with nodes: [{ memberlist: { keys } }]";

/** The options of `createTestCluster`. */
export interface TestClusterOptions<N extends number | readonly CreateSerfOptions[]> {
  /** The number of nodes, 3 by default, or the options of each node. The default names are node-1, node-2 and so on. */
  readonly nodes?: N;
  /**
   * - "virtual" (default): time passes by itself, as fast as the processor allows.
   * - "manual": time passes only in `advance` and `until`. For tests that check the state at one moment.
   * - "real": time follows the clock, or the fake timers of a test runner. For code that has its own timers, or does
   *   I/O while the cluster waits.
   */
  readonly time?: TestTime;
  /** Any number, 1 by default. The same seed with the same calls gives the same results. */
  readonly seed?: number;
}

/** A tuple with the requested number of nodes, so that `const [a, b] = cluster.nodes` needs no checks or casts. */
export type TestNodes<N, List extends readonly SerfNode[] = readonly []> = N extends readonly unknown[]
  ? { readonly [Index in keyof N]: SerfNode }
  : number extends N
    ? readonly SerfNode[]
    : List["length"] extends N
      ? List
      : TestNodes<N, readonly [...List, SerfNode]>;

/** The default time limit of `until`. */
const limitMsDefault = 300_000;
/** The time limit for the nodes to join, in the cluster's time. */
const joinMsMax = 60_000;

/**
 * Starts nodes in memory, without sockets. Resolves when all nodes see each other. Rejects as `createSerf` does, or
 * with TIMEOUT.
 */
export async function createTestCluster<const N extends number | readonly CreateSerfOptions[] = 3>({
  nodes,
  time = "virtual",
  seed = 1,
}: TestClusterOptions<N> = {}): Promise<TestCluster<TestNodes<N>>> {
  if (!["virtual", "manual", "real"].includes(time))
    throw new SerfError("INVALID_OPTION", `time must be virtual, manual or real, is ${time}`);
  const network = new SimulatedNetwork({ seed });
  const cluster = new TestCluster<TestNodes<N>>(network, createPace(time, network), listOptions(nodes));
  const [first, ...others]: readonly SerfNode[] = cluster.nodes;
  const joins = others.map((node) => node.join([first!.localMember.address]));
  // No other code can listen to these nodes yet, so there is no need to yield to the event loop. One synchronous
  // `runUntil` simulates all the joins, whatever the option `time` is.
  const areJoined = () =>
    cluster.nodes.every((node) => countAlive(node) === cluster.nodes.length && node.catalog.isComplete);
  if (!network.runUntil(areJoined, joinMsMax)) {
    await Promise.allSettled([...joins, cluster.close()]);
    throw new SerfError("TIMEOUT", "the nodes of the test cluster did not join: do they have the same keys and label?");
  }
  await Promise.all(joins);
  return cluster;
}

/** Nodes in memory. The test controls their time, their network and their crashes. */
export class TestCluster<Nodes extends readonly SerfNode[] = readonly SerfNode[]> {
  /** The nodes that the cluster was created with. */
  readonly nodes: Nodes;
  /** Controls latency, packet loss and links that work in one direction only. */
  readonly network: SimulatedNetwork;
  private readonly pace: Pace;
  private readonly hosts = new Map<SerfNode, SimulatedHost>();
  /** The counter for addresses and default names. Failed starts count too, because they use up an address. */
  private startCount = 0;
  /** The primary encryption key that each node started with, or "" for a node without keys. */
  private readonly primaryKeys = new Set<string>();

  constructor(network: SimulatedNetwork, pace: Pace, nodes: readonly CreateSerfOptions[]) {
    this.network = network;
    this.pace = pace;
    this.nodes = nodes.map((options) => this.start(options)) as unknown as Nodes;
  }

  /**
   * Replaces `createSerf` of serf-ts in code that creates its own node: the node runs in this cluster's network. `bind`
   * and `host` have no effect. The node joins the cluster only with the option `agent`, or with `join`, as in `{ join:
   * cluster.addresses }`. The cluster has no agents, so a node with `agent` announces its service instances itself.
   */
  readonly createSerf = async (options: CreateSerfOptions = {}): Promise<SerfNode> => this.start(options);

  /** The addresses of the running nodes, for the option `join`. */
  get addresses(): readonly string[] {
    return [...this.hosts].filter(([, host]) => !host.isCrashed).map(([, { address }]) => address);
  }

  /** Stops a node as `kill -9` does. The other members will mark it as failed. Its pending calls stay pending. */
  crash(node: SerfNode): void {
    this.hostOf(node).crash();
    this.pace.wake();
  }

  /** Cuts the network between `nodes` and the nodes in `from`. By default, `from` is all other nodes. */
  partition(nodes: readonly SerfNode[], from?: readonly SerfNode[]): void {
    const others = from ?? [...this.hosts.keys()].filter((node) => !nodes.includes(node));
    this.network.partition(
      nodes.map((node) => this.hostOf(node)),
      others.map((node) => this.hostOf(node)),
    );
    this.pace.wake();
  }

  /** Removes all partitions. */
  heal(): void {
    this.network.heal();
    this.pace.wake();
  }

  /** Resolves when at least `ms` of the cluster's time have passed. */
  async advance(ms: number): Promise<void> {
    if (!Number.isFinite(ms)) throw new SerfError("INVALID_OPTION", `ms must be a finite number, is ${ms}`);
    const untilMs = this.network.nowMs + ms;
    while (this.network.nowMs < untilMs) await this.pace.step(untilMs - this.network.nowMs);
  }

  /**
   * Lets time pass until the condition holds. Rejects with TIMEOUT if this takes longer than `limitMs` of the cluster's
   * time, 5 minutes by default.
   */
  async until(
    condition: () => boolean | Promise<boolean>,
    { limitMs = limitMsDefault }: { readonly limitMs?: number } = {},
  ): Promise<void> {
    if (typeof limitMs !== "number" || Number.isNaN(limitMs))
      throw new SerfError("INVALID_OPTION", `limitMs must be a number, is ${limitMs}`);
    const untilMs = this.network.nowMs + limitMs;
    while (!(await condition())) {
      const leftMs = untilMs - this.network.nowMs;
      if (leftMs <= 0) throw new SerfError("TIMEOUT", `after ${limitMs} ms this does not hold: ${condition}`);
      await this.pace.step(leftMs);
    }
  }

  /** Shuts down all nodes and stops time. */
  async close(): Promise<void> {
    await Promise.all([...this.hosts.keys()].map((node) => node.shutdown()));
    this.pace.stop();
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  private start(options: CreateSerfOptions): SerfNode {
    const {
      agent,
      bind: _bind,
      host: _host,
      join = [],
      logger,
      metrics,
      memberlist = {},
      ...others
    } = withoutUndefined(options);
    const primaryKey = memberlist.keys?.[0]?.join() ?? "";
    if (agent && this.primaryKeys.size > 0 && !this.primaryKeys.has(primaryKey))
      throw new SerfError("INVALID_OPTION", keyMismatch);
    const seeds = agent ? [...join, ...this.addresses] : join;
    const number = ++this.startCount;
    const host = this.network.createHost({ address: `10.0.${number >> 8}.${number & 255}` });
    const { clock, timers, random, transport, resolver, storage } = host;
    const nodeHost: Host = {
      clock,
      timers,
      random,
      transport,
      resolver,
      storage,
      logger: logger === undefined ? host.logger : singleLineLogger(toLogger(logger)),
      metrics: metrics === undefined ? host.metrics : guardMetrics(metrics),
    };
    const serfOptions = { nodeName: `node-${number}`, ...others, memberlist: withoutUndefined(memberlist) };
    const node = new SerfNode(serfOptions, nodeHost, createLifeline(host, this.pace), seeds);
    this.hosts.set(node, host);
    this.primaryKeys.add(primaryKey);
    this.pace.wake();
    return node;
  }

  private hostOf(node: SerfNode): SimulatedHost {
    const host = this.hosts.get(node);
    if (host === undefined)
      throw new SerfError("INVALID_OPTION", `${node.localMember.name} is not a node of this cluster`);
    return host;
  }
}

function listOptions(nodes: number | readonly CreateSerfOptions[] = 3): readonly CreateSerfOptions[] {
  return typeof nodes === "number" ? Array.from({ length: nodes }, () => ({})) : nodes;
}

function countAlive(node: SerfNode): number {
  return node.members().filter(({ status }) => status === "alive").length;
}
