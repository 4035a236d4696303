/** The faults from which `swarm` draws scenarios. */

import type { Step } from "./scenario.ts";
import type { SeededRandom } from "./seeded-random.ts";

/** The steps that start a fault, and those that end it. */
export interface Episode {
  readonly begin: readonly Step[];
  readonly end: readonly Step[];
}

/** The nodes and the random choices of one scenario. */
export interface Choices {
  readonly random: SeededRandom;
  readonly names: readonly string[];
  chance(share: number): boolean;
  between(min: number, max: number): number;
  pick<T>(choices: readonly T[]): T;
  pickSomeNodes(shareMax: number): string[];
  pickDuplicateName(): string;
}

/** The functions that draw an episode of each fault. Reordering them changes the scenario that each seed gives. */
export const faults: Readonly<Record<string, (swarm: Choices) => Episode>> = {
  loss: (swarm) => {
    const share = swarm.pick([0.02, 0.1, 0.25, 0.5]);
    return swarm.chance(0.5)
      ? faultOnAllLinks({ loss: share, streamLoss: share / 2 })
      : faultOnSomeLinks(swarm, { loss: share });
  },
  /** A firewall drops all packets, but lets streams pass. */
  blockedUdp: (swarm) => {
    const nodes = swarm.pickSomeNodes(1);
    const sides = swarm.pick([[{ to: nodes }], [{ from: nodes }], [{ to: nodes }, { from: nodes }], [{}]]);
    return {
      begin: sides.map((side): Step => ({ kind: "conditions", conditions: { loss: 1 }, ...side })),
      end: [{ kind: "repair" }],
    };
  },
  duplication: (swarm) => faultOnAllLinks({ duplication: swarm.pick([0.05, 0.5]) }),
  reordering: (swarm) =>
    faultOnAllLinks({ reordering: swarm.pick([0.1, 0.5]), reorderingMs: swarm.pick([50, 500, 3_000]) }),
  fragments: (swarm) => faultOnAllLinks({ mtuBytes: 576, dropsFragments: swarm.chance(0.5), loss: 0.02 }),
  bandwidth: (swarm) => faultOnAllLinks({ bytesPerSecond: swarm.pick([20_000, 100_000]), queueBytesMax: 65_536 }),
  streams: (swarm) =>
    faultOnAllLinks({
      streamBreaks: swarm.pick([0.1, 0.6]),
      streamStalls: swarm.pick([0, 0.2]),
      streamStallMs: 12_000,
    }),
  partition: (swarm) => {
    const cutOff = swarm.pickSomeNodes(0.5);
    const rest = swarm.names.filter((name) => !cutOff.includes(name));
    // Sometimes one node can reach both sides.
    if (swarm.chance(0.3) && rest.length > 1) rest.pop();
    const groups = swarm.chance(0.5) ? [cutOff, rest] : [rest, cutOff];
    return { begin: [{ kind: "partition", groups, oneWay: swarm.chance(0.3) }], end: [{ kind: "heal" }] };
  },
  reject: (swarm) => {
    const to = swarm.pickSomeNodes(0.3);
    return { begin: [{ kind: "reject", from: swarm.pickSomeNodes(0.5), to }], end: [{ kind: "heal" }] };
  },
  crash: (swarm) => {
    const nodes = swarm.pickSomeNodes(0.3);
    const storage = swarm.chance(0.7) ? "kept" : "lost";
    const crash: Step = { kind: "crash", nodes, power: swarm.chance(0.8), tornBytes: swarm.random.below(40) };
    return { begin: [crash], end: swarm.chance(0.8) ? [{ kind: "restart", nodes, storage }] : [] };
  },
  /** Nodes crash and restart at once. Sometimes they get a seed even if they can rejoin from their snapshot. */
  bounce: (swarm) => {
    const seeds = swarm.pick([true, undefined]);
    const restart: Step = { kind: "restart", nodes: swarm.pickSomeNodes(0.2), seeds };
    return { begin: [restart, { kind: "wait", ms: swarm.pick([0, 20, 300]) }], end: [] };
  },
  restartElsewhere: (swarm) => ({
    begin: [{ kind: "restart", nodes: [swarm.pick(swarm.names)], address: "new" }],
    end: [],
  }),
  move: (swarm) => ({ begin: [{ kind: "move", nodes: swarm.pickSomeNodes(0.2) }], end: [] }),
  /**
   * Tests that a restarted node skips old events and delivers new ones, even if other members omit the ages of events,
   * as HashiCorp Serf does. Its streams stall, so the new events arrive before its first push/pull.
   */
  omitAges: (swarm) => {
    const nodes = [swarm.pick(swarm.names)];
    return {
      begin: [
        { kind: "omitAges", nodes: swarm.chance(0.75) ? ["all"] : swarm.pickSomeNodes(1) },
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
  /** A short-lived job: a node sends events and a query just before it stops, and again right after its restart. */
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
  /** Some nodes restart with neither seeds nor a snapshot. Members find them, or an operator makes them join later. */
  founder: (swarm) => {
    const nodes = swarm.pickSomeNodes(0.3);
    const restart: Step = { kind: "restart", nodes, storage: "lost", seeds: false };
    return { begin: [restart, { kind: "wait", ms: swarm.between(0, 45_000) }, { kind: "join", nodes }], end: [] };
  },
  /**
   * Node n1, the seed of all others, restarts and sends an event. An operator makes n1 join later, in case no member
   * has kept its address.
   */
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
  /** Members miss an event in a short partition, and an operator makes them join again. */
  joinAgain: (swarm) => {
    const nodes = swarm.pickSomeNodes(0.4);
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
  /** Another cluster takes over the address of a failed member. The member may then restart at a new address. */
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
    begin: [{ kind: "pause", nodes: swarm.pickSomeNodes(0.3), forMs: swarm.between(500, 40_000) }],
    end: [],
  }),
  drift: (swarm) => ({
    begin: [{ kind: "drift", nodes: swarm.pickSomeNodes(0.3), rate: swarm.pick([0.5, 0.9, 1.1, 2]) }],
    end: [{ kind: "drift", nodes: ["all"], rate: 1 }],
  }),
  jump: (swarm) => ({
    begin: [{ kind: "jump", nodes: swarm.pickSomeNodes(0.5), ms: swarm.between(-1e9, 1e9) }],
    end: [],
  }),
  disk: (swarm) => {
    const nodes = swarm.pickSomeNodes(0.4);
    const state = swarm.pick(["full", "readOnly"] as const);
    return { begin: [{ kind: "disk", nodes, state }], end: [{ kind: "disk", nodes, state: "sound" }] };
  },
  leave: (swarm) => {
    const nodes = swarm.pickSomeNodes(0.15);
    return { begin: [{ kind: "leave", nodes }], end: swarm.chance(0.6) ? [{ kind: "addNodes", names: nodes }] : [] };
  },
  forceLeave: (swarm) => ({
    begin: [
      { kind: "forceLeave", node: swarm.pick(swarm.names), of: swarm.pick(swarm.names), prune: swarm.chance(0.3) },
    ],
    end: [],
  }),
  /** Starts another node with a name that is in use. One of the two must stop. */
  intrude: (swarm) => ({ begin: [{ kind: "intrude", name: swarm.pickDuplicateName() }], end: [] }),
  burst: (swarm) => {
    const count = swarm.pick([20, 100, 350, 1_000]);
    return {
      begin: [{ kind: "event", node: swarm.pick(swarm.names), count, payloadBytes: swarm.pick([20, 200]) }],
      end: [],
    };
  },
  /** Several members send events at once on a lossy network, and one member receives no packets for some seconds. */
  deafness: (swarm) => {
    const loss = swarm.pick([0, 0.05, 0.2]);
    const to = [swarm.pick(swarm.names)];
    const count = swarm.pick([20, 200, 1_000]);
    return {
      begin: [
        { kind: "conditions", conditions: { loss } },
        ...swarm.pickSomeNodes(0.6).map((node): Step => ({ kind: "event", node, count })),
        { kind: "wait", ms: swarm.between(0, 200) },
        { kind: "conditions", conditions: { loss: 1 }, to },
        { kind: "wait", ms: swarm.between(1_000, 10_000) },
        { kind: "conditions", conditions: { loss }, to },
      ],
      end: [{ kind: "repair" }],
    };
  },
};

function faultOnAllLinks(conditions: Extract<Step, { kind: "conditions" }>["conditions"]): Episode {
  return { begin: [{ kind: "conditions", conditions }], end: [{ kind: "repair" }] };
}

function faultOnSomeLinks(swarm: Choices, conditions: Extract<Step, { kind: "conditions" }>["conditions"]): Episode {
  const from = swarm.pickSomeNodes(0.3);
  const step: Step = swarm.chance(0.5)
    ? { kind: "conditions", conditions, from }
    : { kind: "conditions", conditions, to: from };
  return { begin: [step], end: [{ kind: "repair" }] };
}
