import type { MemberlistOptions } from "../memberlist/options.ts";
import type { Scenario, Step } from "./scenario.ts";
import { SeededRandom } from "./seeded-random.ts";
import { addSlowness } from "./swarm-slowness.ts";

/** The random number stream for scenarios. */
const swarmStream = 0xa000_0000;
/** Separate streams, so that the number of hosts and slow processors do not affect the rest of the scenario. */
const hostsStream = 0xa800_0000;
const slownessStream = 0xac00_0000;
/** The share of scenarios in which nodes share hosts, and the possible numbers of hosts. */
const sharedHosts = { share: 0.2, counts: [1, 1, 2, 3] } as const;
/** The gossip interval of the LAN profile. */
const tickMs = 200;
/** The distribution of cluster sizes. Small clusters find most corner cases, and large ones take much more time. */
/** Single calls, bursts, calls in several parts, slow handlers, and callers that give up at each stage. */
const callShapes = [
  { payloadBytes: 0 },
  { payloadBytes: 20_000 },
  { payloadBytes: 100, count: 40 },
  { payloadBytes: 100, count: 5, handlerMs: 3_000 },
  { payloadBytes: 70_000, count: 2, handlerMs: 10 },
  { payloadBytes: 100, count: 5, handlerMs: 1_000, giveUpMs: 300 },
  { payloadBytes: 70_000, count: 9, giveUpMs: 4 },
] as const;

const sizes = [
  { share: 0.85, min: 3, max: 10 },
  { share: 0.13, min: 11, max: 24 },
  { share: 0.02, min: 25, max: 64 },
] as const;

/** The settings for random scenarios. */
export interface SwarmOptions {
  /** The duration of the faults, in gossip intervals of 200 ms. */
  readonly ticks: number;
}

/** The steps that start a fault, and those that end it. */
interface Episode {
  readonly begin: readonly Step[];
  readonly end: readonly Step[];
}

type Draw = (swarm: Swarm) => Episode;

/**
 * Creates a random scenario from a seed. It selects a cluster size and the enabled faults. Then it adds episodes, which
 * can overlap. Most faults are disabled in each scenario ("swarm testing", Groce 2012). If all were enabled, some
 * situations would never occur.
 */
export function drawScenario(seed: number, { ticks }: SwarmOptions): Scenario {
  const swarm = new Swarm(new SeededRandom(seed, swarmStream));
  const scenario = swarm.draw(ticks * tickMs);
  const steps = addSlowness(scenario.steps, new SeededRandom(seed, slownessStream));
  return { ...scenario, steps, hosts: drawHosts(new SeededRandom(seed, hostsStream)) };
}

/** Returns undefined if each node has its own host. */
function drawHosts(random: SeededRandom): number | undefined {
  const { share, counts } = sharedHosts;
  return random.fraction() < share ? counts[random.below(counts.length)] : undefined;
}

class Swarm {
  readonly random: SeededRandom;
  readonly names: readonly string[];
  private nameTaken: string | undefined;
  private readonly encrypted: boolean;
  private readonly memberlist: Partial<MemberlistOptions>;

  constructor(random: SeededRandom) {
    this.random = random;
    this.names = Array.from({ length: this.size() }, (_, index) => `n${index + 1}`);
    // Encryption and compression have their own tests. Here they take most of the time of each packet.
    this.encrypted = this.chance(0.15);
    this.memberlist = {
      compression: this.chance(0.25),
      dissemination: this.chance(0.6) ? "eager" : "timer",
      confirmDeaths: this.chance(0.2),
    };
  }

  draw(durationMs: number): Scenario {
    const switchedOn = Object.values(faults).filter(() => this.chance(0.35));
    const steps: Step[] = [
      { kind: "addNodes", count: this.names.length },
      { kind: "wait", ms: this.between(0, 20_000) },
    ];
    let pending: Step[] = [];
    for (let passedMs = 0; passedMs < durationMs; ) {
      const episode = switchedOn.length === 0 ? this.work() : this.pick(switchedOn)(this);
      steps.push(...episode.begin, ...this.work().begin);
      const ms = this.between(100, 30_000);
      steps.push({ kind: "wait", ms });
      passedMs += ms;
      pending.push(...episode.end);
      if (this.chance(0.6)) {
        steps.push(...pending);
        pending = [];
      }
    }
    steps.push({ kind: "calm" }, ...this.proofOfCalm(), { kind: "calm" });
    if (this.encrypted) steps.push({ kind: "rotateKey" }, { kind: "wait", ms: 20_000 }, { kind: "calm" });
    const replay = this.chance(0.35);
    return {
      about: `a swarm of ${this.names.length}`,
      snapshots: this.chance(0.5),
      replay,
      // Seeds would hide a fault of the reconnects.
      keepSeeds: this.chance(0.7),
      encrypted: this.encrypted,
      network: { latency: this.latency() },
      serf: { memberlist: this.memberlist, replayOnRejoin: replay },
      steps,
    };
  }

  chance(share: number): boolean {
    return this.random.fraction() < share;
  }

  between(min: number, max: number): number {
    return Math.round(min + this.random.fraction() * (max - min));
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.random.below(choices.length)]!;
  }

  /** Selects some nodes: at least one, and at most the given share. */
  some(shareMax: number): string[] {
    const wanted = 1 + this.random.below(Math.max(1, Math.floor(this.names.length * shareMax)));
    const chosen = new Set<string>();
    while (chosen.size < wanted) chosen.add(this.pick(this.names));
    return [...chosen];
  }

  /**
   * Returns the same name each time, because conflicts about two names at once may never end. Nodes vote by name on
   * which node keeps a name. With two names and two nodes for each, both pairs can find a majority in a small cluster.
   * The algorithm of HashiCorp Serf has the same limit.
   */
  takenName(): string {
    const drawn = this.pick(this.names);
    this.nameTaken ??= drawn;
    return this.nameTaken;
  }

  /** Returns normal operations: events, queries, calls and tag changes. */
  work(): Episode {
    const steps: Step[] = [];
    if (this.chance(0.4)) steps.push({ kind: "event", node: this.pick(this.names), count: 1 + this.random.below(3) });
    if (this.chance(0.2)) steps.push({ kind: "query", node: this.pick(this.names) });
    if (this.chance(0.2)) steps.push(this.call(this.pick(this.names)));
    if (this.chance(0.1))
      steps.push({ kind: "setTags", nodes: this.some(0.2), tags: { version: `${this.random.below(1000)}` } });
    return { begin: steps, end: [] };
  }

  /** After the faults, every answer is required. A step without a node goes to one that surely runs. */
  private proofOfCalm(): Step[] {
    return [undefined, this.pick(this.names), this.pick(this.names)].flatMap((node): Step[] => [
      { kind: "query", node },
      { kind: "event", node },
      this.call(node),
    ]);
  }

  private call(node: string | undefined): Step {
    return { kind: "call", node, to: this.some(0.3), ...this.pick(callShapes) };
  }

  private size(): number {
    let left = this.random.fraction();
    for (const { share, min, max } of sizes) {
      if (left < share) return this.between(min, max);
      left -= share;
    }
    return sizes[0].min;
  }

  private latency():
    | number
    | { kind: "lognormal"; medianMs: number; sigma: number }
    | { kind: "uniform"; minMs: number; maxMs: number } {
    const shape = this.random.below(3);
    if (shape === 0) return this.pick([0.1, 0.5, 5, 50]);
    if (shape === 1) return { kind: "lognormal", medianMs: this.pick([0.5, 5, 20]), sigma: this.pick([0.3, 0.8]) };
    return { kind: "uniform", minMs: 0.1, maxMs: this.pick([1, 20, 100]) };
  }
}

const faults: Readonly<Record<string, Draw>> = {
  loss: (swarm) => {
    const share = swarm.pick([0.02, 0.1, 0.25, 0.5]);
    return swarm.chance(0.5) ? network({ loss: share, streamLoss: share / 2 }) : link(swarm, { loss: share });
  },
  /** A firewall drops all packets, but lets streams pass. */
  blockedUdp: (swarm) => {
    const nodes = swarm.some(1);
    const sides = swarm.pick([[{ to: nodes }], [{ from: nodes }], [{ to: nodes }, { from: nodes }], [{}]]);
    return {
      begin: sides.map((side): Step => ({ kind: "conditions", conditions: { loss: 1 }, ...side })),
      end: [{ kind: "repair" }],
    };
  },
  duplication: (swarm) => network({ duplication: swarm.pick([0.05, 0.5]) }),
  reordering: (swarm) => network({ reordering: swarm.pick([0.1, 0.5]), reorderingMs: swarm.pick([50, 500, 3_000]) }),
  fragments: (swarm) => network({ mtuBytes: 576, dropsFragments: swarm.chance(0.5), loss: 0.02 }),
  bandwidth: (swarm) => network({ bytesPerSecond: swarm.pick([20_000, 100_000]), queueBytesMax: 65_536 }),
  streams: (swarm) =>
    network({ streamBreaks: swarm.pick([0.1, 0.6]), streamStalls: swarm.pick([0, 0.2]), streamStallMs: 12_000 }),
  partition: (swarm) => {
    const cutOff = swarm.some(0.5);
    const rest = swarm.names.filter((name) => !cutOff.includes(name));
    // Sometimes one node can reach both sides.
    if (swarm.chance(0.3) && rest.length > 1) rest.pop();
    const groups = swarm.chance(0.5) ? [cutOff, rest] : [rest, cutOff];
    return { begin: [{ kind: "partition", groups, oneWay: swarm.chance(0.3) }], end: [{ kind: "heal" }] };
  },
  reject: (swarm) => {
    const to = swarm.some(0.3);
    return { begin: [{ kind: "reject", from: swarm.some(0.5), to }], end: [{ kind: "heal" }] };
  },
  crash: (swarm) => {
    const nodes = swarm.some(0.3);
    const storage = swarm.chance(0.7) ? "kept" : "lost";
    const crash: Step = { kind: "crash", nodes, power: swarm.chance(0.8), tornBytes: swarm.random.below(40) };
    return { begin: [crash], end: swarm.chance(0.8) ? [{ kind: "restart", nodes, storage }] : [] };
  },
  /** With a snapshot, a node may have seeds too. */
  bounce: (swarm) => {
    const seeds = swarm.pick([true, undefined]);
    const restart: Step = { kind: "restart", nodes: swarm.some(0.2), seeds };
    return { begin: [restart, { kind: "wait", ms: swarm.pick([0, 20, 300]) }], end: [] };
  },
  restartElsewhere: (swarm) => ({
    begin: [{ kind: "restart", nodes: [swarm.pick(swarm.names)], address: "new" }],
    end: [],
  }),
  move: (swarm) => ({ begin: [{ kind: "move", nodes: swarm.some(0.2) }], end: [] }),
  /** Beside members that omit the ages of events, a node restarts, and events arrive before its first push/pull. */
  omitAges: (swarm) => {
    const nodes = [swarm.pick(swarm.names)];
    return {
      begin: [
        { kind: "omitAges", nodes: swarm.chance(0.75) ? ["all"] : swarm.some(1) },
        { kind: "conditions", conditions: { streamStalls: 1, streamStallMs: 6_000 }, from: nodes },
        { kind: "restart", nodes, storage: swarm.pick(["kept", "lost"] as const), seeds: false },
        ...[0, 1, 2].flatMap((): Step[] => [
          { kind: "wait", ms: swarm.between(300, 1_000) },
          { kind: "event", node: swarm.pick(swarm.names) },
        ]),
        { kind: "wait", ms: swarm.between(0, 5_000) },
        { kind: "join", nodes },
      ],
      end: [{ kind: "repair" }],
    };
  },
  /** A short job: a node sends just before it stops, and as soon as it has started again. */
  job: (swarm) => {
    const node = swarm.pick(swarm.names);
    const nodes = [node];
    const storage = swarm.pick(["kept", "lost"] as const);
    const address = swarm.chance(0.3) ? "new" : "same";
    const send: Step[] = [
      { kind: "event", node, count: 1 + swarm.random.below(3) },
      { kind: "query", node },
    ];
    return {
      begin: [...send, { kind: "shutdown", nodes }],
      end: [{ kind: "restart", nodes, storage, address }, ...send],
    };
  },
  /** Nodes without seeds and snapshot restart. The others find them, or an operator joins them later. */
  founder: (swarm) => {
    const nodes = swarm.some(0.3);
    const restart: Step = { kind: "restart", nodes, storage: "lost", seeds: false };
    return { begin: [restart, { kind: "wait", ms: swarm.between(0, 45_000) }, { kind: "join", nodes }], end: [] };
  },
  /** The seed of all others restarts and sends an event. An operator joins it later, in case no member has kept it. */
  seed: (swarm) => {
    const nodes = ["n1"];
    const stop = swarm.pick<Step>([
      { kind: "leave", nodes },
      { kind: "crash", nodes, power: swarm.chance(0.5) },
    ]);
    return {
      begin: [
        stop,
        { kind: "wait", ms: swarm.pick([0, 3_000, 10_000, 70_000]) },
        {
          kind: "restart",
          nodes,
          storage: swarm.pick(["kept", "lost"] as const),
          seeds: swarm.pick([false, "own", "remembered"] as const),
        },
        { kind: "event", node: "n1" },
        { kind: "wait", ms: swarm.between(4_000, 20_000) },
        { kind: "join", nodes },
      ],
      end: [],
    };
  },
  /** Members miss an event in a short partition, and an operator joins them again. */
  joinAgain: (swarm) => {
    const nodes = swarm.some(0.4);
    return {
      begin: [
        { kind: "partition", groups: [nodes, swarm.names.filter((name) => !nodes.includes(name))] },
        { kind: "event", node: swarm.pick(swarm.names) },
        { kind: "wait", ms: swarm.between(500, 10_000) },
        { kind: "heal" },
        { kind: "join", nodes },
      ],
      end: [],
    };
  },
  /** The address of a failed member goes to another cluster. The member may return at a new one. */
  takeOver: (swarm) => {
    const nodes = [swarm.pick(swarm.names)];
    return {
      begin: [
        { kind: "crash", nodes },
        { kind: "wait", ms: swarm.pick([10_000, 60_000]) },
        { kind: "takeOver", nodes },
        { kind: "event" },
        { kind: "query" },
      ],
      end: swarm.chance(0.5) ? [{ kind: "restart", nodes }] : [],
    };
  },
  pause: (swarm) => ({
    begin: [{ kind: "pause", nodes: swarm.some(0.3), forMs: swarm.between(500, 40_000) }],
    end: [],
  }),
  drift: (swarm) => ({
    begin: [{ kind: "drift", nodes: swarm.some(0.3), rate: swarm.pick([0.5, 0.9, 1.1, 2]) }],
    end: [{ kind: "drift", nodes: ["all"], rate: 1 }],
  }),
  jump: (swarm) => ({ begin: [{ kind: "jump", nodes: swarm.some(0.5), ms: swarm.between(-1e9, 1e9) }], end: [] }),
  disk: (swarm) => {
    const nodes = swarm.some(0.4);
    const state = swarm.pick(["full", "readOnly"] as const);
    return { begin: [{ kind: "disk", nodes, state }], end: [{ kind: "disk", nodes, state: "sound" }] };
  },
  leave: (swarm) => {
    const nodes = swarm.some(0.15);
    return { begin: [{ kind: "leave", nodes }], end: swarm.chance(0.6) ? [{ kind: "addNodes", names: nodes }] : [] };
  },
  forceLeave: (swarm) => ({
    begin: [
      { kind: "forceLeave", node: swarm.pick(swarm.names), of: swarm.pick(swarm.names), prune: swarm.chance(0.3) },
    ],
    end: [],
  }),
  /** Starts another node with a name that is in use. One of the two must stop. */
  intrude: (swarm) => ({ begin: [{ kind: "intrude", name: swarm.takenName() }], end: [] }),
  burst: (swarm) => {
    const count = swarm.pick([20, 100, 350, 1_000]);
    return {
      begin: [{ kind: "event", node: swarm.pick(swarm.names), count, payloadBytes: swarm.pick([20, 200]) }],
      end: [],
    };
  },
  /** Several members send at the same time, packets are lost, and one member receives none for some seconds. */
  deafness: (swarm) => {
    const loss = swarm.pick([0, 0.05, 0.2]);
    const to = [swarm.pick(swarm.names)];
    const count = swarm.pick([20, 200, 1_000]);
    return {
      begin: [
        { kind: "conditions", conditions: { loss } },
        ...swarm.some(0.6).map((node): Step => ({ kind: "event", node, count })),
        { kind: "wait", ms: swarm.between(0, 200) },
        { kind: "conditions", conditions: { loss: 1 }, to },
        { kind: "wait", ms: swarm.between(1_000, 10_000) },
        { kind: "conditions", conditions: { loss }, to },
      ],
      end: [{ kind: "repair" }],
    };
  },
};

function network(conditions: Extract<Step, { kind: "conditions" }>["conditions"]): Episode {
  return { begin: [{ kind: "conditions", conditions }], end: [{ kind: "repair" }] };
}

function link(swarm: Swarm, conditions: Extract<Step, { kind: "conditions" }>["conditions"]): Episode {
  const from = swarm.some(0.3);
  const step: Step = swarm.chance(0.5)
    ? { kind: "conditions", conditions, from }
    : { kind: "conditions", conditions, to: from };
  return { begin: [step], end: [{ kind: "repair" }] };
}
