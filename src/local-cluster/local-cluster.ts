import { resolveNetwork } from "../agent/addresses.ts";
import type { Agent } from "../agent/agent.ts";
import type { AgentLogs, SharedParts } from "../agent/agent-deps.ts";
import { type AgentConfig, loadConfig } from "../agent/config/config.ts";
import { AgentLog } from "../agent/log/agent-log.ts";
import { LogBuffer } from "../agent/log/log-buffer.ts";
import { startAgent } from "../agent/start-agent.ts";
import { type Endpoint, formatEndpoint } from "../base/address.ts";
import { utf8Encode } from "../base/bytes.ts";
import { SerfError } from "../base/errors.ts";
import { isAtLeast } from "../base/log-level.ts";
import { forEachLimited } from "../host/for-each-limited.ts";
import { silentMetrics } from "../host/loggers.ts";
import { Directory } from "../memberlist/members/directory.ts";
import type { MemberlistProfile } from "../memberlist/options.ts";
import type { JoinResult } from "../memberlist/sync/joiner.ts";
import type { Tags } from "../serf/members/member.ts";
import { type Census, CensusTaker, type CountedNode } from "./census.ts";
import { Partition, PartitionedTransport } from "./partition.ts";

export interface LocalClusterOptions {
  readonly nodes: number;
  /** How many nodes listen for RPC, counted from the first node. */
  readonly rpcNodes: number;
  /** The address of the first node. The others use the next free ports. Port 0 chooses free ports. */
  readonly bind: Endpoint;
  readonly rpc: Endpoint;
  readonly profile: MemberlistProfile;
  readonly tags: Tags;
  readonly encryptKey: string;
}

export interface LocalNode extends CountedNode {
  readonly endpoint: Endpoint;
}

/** How fast a user event reached the nodes. */
export interface EventSpread {
  /** The time until the last node received the event. */
  readonly ms: number;
  /** Nodes that did not receive the event within a minute. */
  readonly missing: number;
}

const eventLimitMs = 60_000;

/**
 * Only clusters of up to this many nodes use fast failure detection. It keeps eight TCP sockets open per node, and here
 * all nodes share one CPU core and one limit of open files.
 */
const fastFailureNodesMax = 250;

/** The most joins that run at once. Each is a push/pull with another node, which answers up to 128 at a time. */
const joinsAtOnce = 16;

/** The maximum number of hubs. The hubs are the nodes that start first, and every other node joins one of them. */
const hubsMax = 16;

/** The interval at which `repair` looks for nodes with an empty broadcast queue. */
const quietCheckMs = 1_000;

/** The number of occupied ports in a row after which the start fails. */
const portTriesMax = 1_000;

/** HashiCorp Serf's resource metrics describe a whole process, which all nodes share here. */
const sharedTelemetry = { metrics: silentMetrics, render: () => "", totals: () => [], close: async () => undefined };

/**
 * A cluster of real agents in this process. Each agent has its own UDP and TCP sockets and its own member list. Unlike
 * with `serf agent`, the agents share the process, its metrics and one `Directory` of member names and descriptors.
 */
export class LocalCluster {
  private readonly options: LocalClusterOptions;
  private readonly directory = new Directory();
  private readonly partition = new Partition();
  /** The nodes that were not killed. */
  private running: LocalNode[] = [];
  /** The running nodes, grouped by side of the partition. */
  private groups: readonly (readonly LocalNode[])[] = [];
  private readonly censusTaker = new CensusTaker();
  private nextPort: number;
  private nextRpcPort: number;
  private isStopping = false;
  /** The log lines at level WARN and above of the nodes without RPC. A node with RPC has its own log. */
  readonly warnings = new LogBuffer(64);

  constructor(options: LocalClusterOptions) {
    this.options = options;
    this.nextPort = options.bind.port;
    this.nextRpcPort = options.rpc.port;
  }

  get nodes(): readonly LocalNode[] {
    return this.running;
  }

  get isPartitioned(): boolean {
    return !this.partition.isWhole;
  }

  /** Starts all nodes. Rejects with the first error. Nodes that already run then continue until `stop`. */
  async start(): Promise<void> {
    for (let index = 0; index < this.options.nodes && !this.isStopping; index++) {
      const node = await this.startNode(index);
      if (this.isStopping) await node.agent.shutdown();
      else this.running.push(node);
    }
    this.groups = [this.running];
  }

  /**
   * Joins all nodes. Each node joins one of the first nodes (hubs) and later synchronizes with a hub once more. The
   * hubs synchronize with each other in between, so they know every node.
   *
   * Broadcasts stay off until these steps are done. If all member lists are then complete, the queued broadcasts are
   * dropped. With broadcasts, 1,000 nodes would each announce 1,000 joins, which keeps one process busy for minutes.
   *
   * Rejects with JOIN_FAILED.
   */
  async join(): Promise<void> {
    await this.forEachRunning(this.running.slice(1), (node, index) => {
      const contacts = Math.min(index + 1, hubsMax);
      return this.joinOne(node, this.running[Math.floor(Math.random() * contacts)]!);
    });
    const [first, ...hubs] = this.running.slice(0, hubsMax);
    for (const hub of [...hubs, ...hubs]) await this.syncWith(hub, first!);
    await this.forEachRunning(this.running.slice(hubsMax), (node) => this.syncWith(node, this.pickHub()));
    const { complete, nodes } = this.census();
    for (const { agent } of this.running) {
      if (agent.serf.state !== "alive") continue;
      if (complete === nodes) agent.serf.memberlist.forgetNews();
      agent.serf.memberlist.disseminate("eager");
    }
  }

  /**
   * Lets nodes with an incomplete member list synchronize again when their broadcast queue is empty, until all lists
   * are complete.
   */
  async repair(): Promise<void> {
    let waiting = this.running.slice(1);
    while (waiting.length > 0 && !this.isStopping) {
      waiting = waiting.filter((node) => this.running.includes(node) && !this.hasCompleteList(node));
      const ready = waiting.filter(hasEmptyQueue).slice(0, joinsAtOnce);
      await Promise.all(ready.map((node) => this.syncWith(node, this.pickHub())));
      if (ready.length === 0) await new Promise((resolve) => setTimeout(resolve, quietCheckMs).unref());
    }
  }

  /** Compares the current member lists with the actual state. */
  census(): Census {
    return this.censusTaker.take(this.groups);
  }

  /** Sends a user event from a random node. Resolves when every running node has received it, or after a minute. */
  async event(name: string, payload: string): Promise<EventSpread> {
    const startedMs = performance.now();
    const missing = new Map<Agent, () => void>(this.running.map(({ agent }) => [agent, () => undefined]));
    const { agent: sender } = this.pickRandomNodes(1)[0]!;
    await new Promise<void>((resolve) => {
      const limit = setTimeout(resolve, eventLimitMs).unref();
      const done = (agent: Agent): void => {
        missing.get(agent)?.();
        missing.delete(agent);
        if (missing.size > 0) return;
        clearTimeout(limit);
        resolve();
      };
      for (const agent of [...missing.keys()]) {
        missing.set(
          agent,
          agent.onEvent((event) => event.kind === "user" && event.name === name && done(agent)),
        );
        void agent.ended.then(() => done(agent));
      }
      void sender.userEvent(name, utf8Encode(payload), { coalesce: false }).catch(() => undefined);
    });
    for (const stop of missing.values()) stop();
    return { ms: performance.now() - startedMs, missing: missing.size };
  }

  /** Ends random nodes without a leave, like `kill -9`, and returns them. At least one node stays. */
  kill(count: number): readonly LocalNode[] {
    const killed = this.pickRandomNodes(Math.min(count, this.running.length - 1));
    const stays = (node: LocalNode): boolean => !killed.includes(node);
    this.running = this.running.filter(stays);
    this.groups = this.groups.map((group) => group.filter(stays));
    for (const { agent } of killed) void agent.shutdown();
    return killed;
  }

  /** Splits the network in two. The first side has about the given share (0 to 1) of the nodes. */
  cut(share: number): void {
    const first = Math.min(this.running.length - 1, Math.max(1, Math.round(this.running.length * share)));
    this.groups = [this.running.slice(0, first), this.running.slice(first)];
    this.partition.cut(this.groups.map((group) => group.map(({ endpoint }) => endpoint)));
  }

  heal(): void {
    this.partition.heal();
    this.groups = [this.running];
  }

  /** Stops all nodes at once, without a leave. */
  async stop(): Promise<void> {
    this.isStopping = true;
    await Promise.all(this.running.map(({ agent }) => agent.shutdown()));
    this.running = [];
  }

  private async startNode(index: number): Promise<LocalNode> {
    const name = `node-${String(index + 1).padStart(String(this.options.nodes).length, "0")}`;
    const servesRpc = index < this.options.rpcNodes;
    for (let tries = 1; ; tries++) {
      const port = this.nextPort === 0 ? 0 : this.nextPort++;
      const rpcPort = !servesRpc || this.nextRpcPort === 0 ? 0 : this.nextRpcPort++;
      try {
        const agent = await this.startAgentAt(name, port, rpcPort, servesRpc);
        // `join` turns broadcasts on when all nodes have joined.
        agent.serf.memberlist.disseminate("none");
        // A node that has never tried to join an address acts as a seed: it joins each unknown member that probes it,
        // and announces that join to all members. Setting this flag prevents that.
        agent.serf.joining.hasTriedAddresses = true;
        return { agent, name, endpoint: agent.bound };
      } catch (error) {
        const isTaken = error instanceof SerfError && error.code === "ADDRESS_IN_USE" && this.nextPort !== 0;
        if (!isTaken || tries === portTriesMax) throw error;
      }
    }
  }

  private async startAgentAt(name: string, port: number, rpcPort: number, servesRpc: boolean): Promise<Agent> {
    const { bind, rpc, profile, tags, encryptKey } = this.options;
    const { config } = loadConfig(
      {
        nodeName: name,
        bind: formatEndpoint({ address: bind.address, port }),
        rpcAddress: formatEndpoint({ address: rpc.address, port: rpcPort }),
        profile,
        tags,
        encryptKey,
        // Loopback has enough bandwidth without compression.
        compression: false,
        fastFailure: this.options.nodes <= fastFailureNodesMax,
      },
      name,
    );
    const shared: SharedParts = {
      directory: this.directory,
      telemetry: sharedTelemetry,
      wrapHost: (host) => ({ ...host, transport: new PartitionedTransport(host.transport, this.partition) }),
      servesRpc,
    };
    return startAgent(config, await resolveNetwork(config), this.logsOf(config, servesRpc), shared);
  }

  /** Returns the log of a node. Only nodes with RPC can show their whole log, so the others keep only warnings. */
  private logsOf(config: AgentConfig, servesRpc: boolean): AgentLogs {
    if (servesRpc) {
      const log = new AgentLog({ level: config.logLevel, print: () => undefined });
      log.release();
      return log;
    }
    return {
      buffer: this.warnings,
      enabled: (level) => isAtLeast(level, "WARN"),
      log: (level, message) => {
        if (isAtLeast(level, "WARN")) this.warnings.append(level, `[${level}] ${config.nodeName}: ${message}`);
      },
    };
  }

  private async joinOne(node: LocalNode, contact: LocalNode): Promise<void> {
    const result = await this.syncWith(node, contact);
    if (result === undefined || result.joined > 0 || this.isStopping) return;
    const reason = result.failures[0]?.reason ?? "stopped";
    throw new SerfError("JOIN_FAILED", `${node.name} could not join ${contact.name}: ${reason}`);
  }

  /**
   * Synchronizes the member lists of two nodes by a memberlist join. A Serf join would also make each node broadcast
   * its join, without any new information. Resolves to undefined if the node has ended.
   */
  private syncWith({ agent }: LocalNode, { name, endpoint }: LocalNode): Promise<JoinResult | undefined> {
    return new Promise((resolve) => {
      void agent.ended.then(() => resolve(undefined));
      if (agent.serf.state === "alive")
        agent.serf.memberlist.join([`${name}/${formatEndpoint(endpoint)}`], (result) => resolve(result));
      else resolve(undefined);
    });
  }

  private hasCompleteList({ agent }: LocalNode): boolean {
    return agent.serf.memberlist.inspect().table.countIn("alive") >= this.running.length;
  }

  private pickHub(): LocalNode {
    return this.running[Math.floor(Math.random() * Math.min(this.running.length, hubsMax))]!;
  }

  /** Calls `act` for all nodes that still run, with a limited number of calls at a time. */
  private forEachRunning(nodes: readonly LocalNode[], act: (node: LocalNode, index: number) => Promise<unknown>) {
    return forEachLimited(nodes, joinsAtOnce, async (node, index) => {
      if (!this.isStopping && this.running.includes(node)) await act(node, index);
    });
  }

  private pickRandomNodes(count: number): LocalNode[] {
    const pool = [...this.running];
    const picked: LocalNode[] = [];
    while (picked.length < count) picked.push(...pool.splice(Math.floor(Math.random() * pool.length), 1));
    return picked;
  }
}

function hasEmptyQueue({ agent }: LocalNode): boolean {
  return agent.serf.memberlist.inspect().broadcasts.length === 0;
}
