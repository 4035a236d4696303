import {
  boolean,
  choice,
  durationMs,
  integer,
  mustBe,
  type OptionType,
  pairs,
  type ResolvedOptions,
  text,
} from "../../base/options/options.ts";

const minuteMs = 60_000;

export const simulateOptions = {
  nodes: {
    type: integer(2, 2_000),
    default: 100,
    doc: "Number of nodes. Time and memory grow with the square of this number.",
    flag: "nodes",
  },
  profile: {
    type: choice("lan", "wan", "local"),
    default: "lan",
    doc: "Timing profile of all nodes, as in `serf agent`.",
    flag: "profile",
  },
  loss: { type: share(), default: 0, doc: "Share of lost packets, such as 5%.", flag: "loss" },
  latencyMs: {
    type: durationMs(0, minuteMs),
    default: 0.5,
    doc: "One-way network latency.",
    flag: "latency",
  },
  jitterMs: {
    type: durationMs(0, minuteMs),
    default: 0,
    doc: "Standard deviation of the latency. Packets can overtake each other.",
    flag: "jitter",
  },
  kill: {
    type: integer(0, 1_999),
    default: 0,
    doc: "Number of processes to kill at the same time. Their machines keep running.",
    flag: "kill",
  },
  powerLoss: {
    type: boolean(),
    default: false,
    doc: "Turn off the machines of the killed processes, too. Detection takes longer, because nothing refuses connections.",
    flag: "power-loss",
  },
  event: { type: boolean(), default: false, doc: "Send a user event and measure how fast it spreads.", flag: "event" },
  join: {
    type: boolean(),
    default: false,
    doc: "With -event or -kill, also simulate how the nodes join. Otherwise those simulations begin with a complete cluster, which is faster.",
    flag: "join",
  },
  set: {
    type: pairs(),
    default: {},
    doc: "Change a memberlist setting of the profile, such as suspicionMult=6. Repeatable. If you give an unknown key, the command prints all settings.",
    flag: "set",
  },
  quietMs: {
    type: durationMs(1_000, 60 * minuteMs),
    default: 10_000,
    doc: "How long to measure the traffic of the idle cluster, in virtual time.",
    flag: "quiet",
  },
  seed: {
    type: integer(0, Number.MAX_SAFE_INTEGER),
    default: 1,
    doc: "Seed of the random numbers. The same options and seed give the same result.",
    flag: "seed",
  },
  versus: {
    type: text(),
    default: "",
    doc: "Simulate again with these options, and compare the results. Put the options in quotes, as in -versus='-set gossipNodes=5'.",
    flag: "versus",
    valueName: "options",
  },
  seeds: {
    type: integer(2, 1_000),
    default: 5,
    doc: "With -versus: number of runs of each setting, with consecutive seeds from -seed.",
    flag: "seeds",
  },
  scenario: {
    type: text(),
    default: "",
    doc: "Run the scenario in this JSON file, and check the result. Of the other options, only -seed, -format and -html apply.",
    flag: "scenario",
    suggests: "files",
  },
  html: {
    type: text(),
    default: "",
    doc: "Also write the report with plots to this HTML file.",
    flag: "html",
    suggests: "files",
  },
  format: { type: choice("text", "json"), default: "text", doc: "Output format: text or json.", flag: "format" },
} as const;

export type SimulateOptions = ResolvedOptions<typeof simulateOptions>;

/** The option type for a share below 100%, written as "5%" or "0.05". */
function share(): OptionType<number> {
  return {
    name: "percentage",
    readText: (given) => {
      const match = /^(\d+(?:\.\d+)?|\.\d+)(%?)$/.exec(given);
      return { value: match === null ? given : Number(match[1]) / (match[2] === "%" ? 100 : 1) };
    },
    check: (value) => (typeof value === "number" && value >= 0 && value < 1 ? { value } : mustBe("0% to 99.9%")),
  };
}
