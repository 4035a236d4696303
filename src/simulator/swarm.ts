import type { MemberlistOptions } from "../memberlist/options.ts";
import type { Scenario, Step } from "./scenario.ts";
import { SeededRandom } from "./seeded-random.ts";
import { type Choices, type Episode, faults } from "./swarm-faults.ts";
import { addSlowness } from "./swarm-slowness.ts";

/** The random number stream for scenarios. */
const swarmStream = 0xa000_0000;
/** Separate random number streams, so that drawing the hosts and slow processors does not change the other choices. */
const hostsStream = 0xa800_0000;
const slownessStream = 0xac00_0000;
/** The share of scenarios in which nodes share hosts, and the possible numbers of hosts. */
const sharedHosts = { share: 0.2, counts: [1, 1, 2, 3] } as const;
/** The gossip interval of the LAN profile. */
const tickMs = 200;
/**
 * The kinds of "call" step: single calls, bursts, payloads that need several parts, slow handlers, and callers that
 * give up at each stage of a call.
 */
const callShapes = [
  { payloadBytes: 0 },
  { payloadBytes: 20_000 },
  { payloadBytes: 100, count: 40 },
  { payloadBytes: 100, count: 5, handlerMs: 3_000 },
  { payloadBytes: 70_000, count: 2, handlerMs: 10 },
  { payloadBytes: 100, count: 5, handlerMs: 1_000, giveUpMs: 300 },
  { payloadBytes: 70_000, count: 9, giveUpMs: 4 },
] as const;

/** The distribution of cluster sizes. Small clusters find most corner cases, and large ones take much more time. */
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

class Swarm implements Choices {
  readonly random: SeededRandom;
  readonly names: readonly string[];
  private nameTaken: string | undefined;
  private readonly encrypted: boolean;
  private readonly memberlist: Partial<MemberlistOptions>;

  constructor(random: SeededRandom) {
    this.random = random;
    this.names = Array.from({ length: this.drawClusterSize() }, (_, index) => `n${index + 1}`);
    // Few scenarios use encryption or compression: both have their own tests, and take most of the time per packet.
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
    for (let passedMs = 0; passedMs < durationMs;) {
      const episode = switchedOn.length === 0 ? this.drawOperations() : this.pick(switchedOn)(this);
      steps.push(...episode.begin, ...this.drawOperations().begin);
      const ms = this.between(100, 30_000);
      steps.push({ kind: "wait", ms });
      passedMs += ms;
      pending.push(...episode.end);
      if (this.chance(0.6)) {
        steps.push(...pending);
        pending = [];
      }
    }
    steps.push({ kind: "calm" }, ...this.drawFinalOperations(), { kind: "calm" });
    if (this.encrypted) steps.push({ kind: "rotateKey" }, { kind: "wait", ms: 20_000 }, { kind: "calm" });
    const replay = this.chance(0.35);
    return {
      about: `a swarm of ${this.names.length}`,
      snapshots: this.chance(0.5),
      replay,
      // Some scenarios drop the seeds after the join, because rejoining through a seed would hide a bug in reconnects.
      keepSeeds: this.chance(0.7),
      encrypted: this.encrypted,
      network: { latency: this.drawLatency() },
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
  pickSomeNodes(shareMax: number): string[] {
    const wanted = 1 + this.random.below(Math.max(1, Math.floor(this.names.length * shareMax)));
    const chosen = new Set<string>();
    while (chosen.size < wanted) chosen.add(this.pick(this.names));
    return [...chosen];
  }

  /**
   * Returns the name for an "intrude" step. It is the same name each time, because conflicts about two names at once
   * may never end. Members vote on which node keeps a name, and votes are counted by name. If two names have two nodes
   * each, both pairs can find a majority in a small cluster. The algorithm of HashiCorp Serf has the same limit.
   */
  pickDuplicateName(): string {
    const drawn = this.pick(this.names);
    this.nameTaken ??= drawn;
    return this.nameTaken;
  }

  /** Returns normal operations: events, queries, calls and tag changes. */
  drawOperations(): Episode {
    const steps: Step[] = [];
    if (this.chance(0.4)) steps.push({ kind: "event", node: this.pick(this.names), count: 1 + this.random.below(3) });
    if (this.chance(0.2)) steps.push({ kind: "query", node: this.pick(this.names) });
    if (this.chance(0.2)) steps.push(this.drawCall(this.pick(this.names)));
    if (this.chance(0.1))
      steps.push({ kind: "setTags", nodes: this.pickSomeNodes(0.2), tags: { version: `${this.random.below(1000)}` } });
    return { begin: steps, end: [] };
  }

  /**
   * Returns queries, events and calls for the time after the faults, when all of them must succeed. A randomly picked
   * node may have stopped. So the first three steps name no node, and the oldest running node sends them.
   */
  private drawFinalOperations(): Step[] {
    return [undefined, this.pick(this.names), this.pick(this.names)].flatMap((node): Step[] => [
      { kind: "query", node },
      { kind: "event", node },
      this.drawCall(node),
    ]);
  }

  private drawCall(node: string | undefined): Step {
    return { kind: "call", node, to: this.pickSomeNodes(0.3), ...this.pick(callShapes) };
  }

  private drawClusterSize(): number {
    let left = this.random.fraction();
    for (const { share, min, max } of sizes) {
      if (left < share) return this.between(min, max);
      left -= share;
    }
    return sizes[0].min;
  }

  private drawLatency():
    | number
    | { kind: "lognormal"; medianMs: number; sigma: number }
    | { kind: "uniform"; minMs: number; maxMs: number } {
    const shape = this.random.below(3);
    if (shape === 0) return this.pick([0.1, 0.5, 5, 50]);
    if (shape === 1) return { kind: "lognormal", medianMs: this.pick([0.5, 5, 20]), sigma: this.pick([0.3, 0.8]) };
    return { kind: "uniform", minMs: 0.1, maxMs: this.pick([1, 20, 100]) };
  }
}
