import { expect, test } from "vitest";
import type { AgentMember } from "../rpc/agent-member.ts";
import type { Examination, PathFacts, SelfReport, Surroundings } from "../rpc/examination.ts";
import { diagnosisOf } from "./diagnosis.ts";

/** How a cluster differs from a healthy one of "a" to "d" at 10.0.0.1 to 10.0.0.4. The doctor asks "a". */
interface Network {
  readonly names?: string;
  readonly members?: Record<string, Partial<AgentMember>>;
  readonly path?: (from: string, to: string) => Partial<PathFacts> | false;
  readonly reports?: Record<string, Partial<SelfReport>>;
  readonly sees?: Record<string, Partial<Surroundings>>;
  readonly found?: Record<string, Partial<Examination>>;
  readonly left?: string;
  /** The asked agent is HashiCorp Serf. */
  readonly untested?: true;
}

const healthy = { version: "1.1.0", keys: ["k"], healthScore: 0, queued: 0, faults: [], flaps: [], overTcp: [] };
const nothing = { outsideSeeds: [], hasMemberSeed: false, failed: [], unmet: [], isLeftAlone: false };

function diagnose({ names = "abcd", left = "", ...network }: Network) {
  const member = (name: string, status: string) => {
    const address = `10.0.0.${name.charCodeAt(0) - 96}`;
    return { name, address, port: 1, status, tags: {}, versions: {}, ...network.members?.[name] } as AgentMember;
  };
  const path = (from: string, to: string): PathFacts => ({
    to,
    tcp: "ok",
    detail: "",
    udp: true,
    ...network.path?.(from, to),
  });
  const examinations = [...names].map((name): Examination => {
    const paths = name === "a" ? [] : [...names].filter((to) => to !== name).map((to) => path(name, to));
    const report = {
      ...healthy,
      paths,
      surroundings: { ...nothing, ...network.sees?.[name] },
      ...network.reports?.[name],
    };
    const isReached = name === "a" || path("a", name).tcp === "ok";
    return {
      name,
      ...(name !== "a" && { path: path("a", name) }),
      ...(isReached && { report }),
      ...network.found?.[name],
    };
  });
  return diagnosisOf({
    agent: "a",
    nowMs: 0,
    stats: {},
    members: [...names].map((name) => member(name, "alive")),
    others: [...left].map((name) => member(name, "left")),
    examinations: network.untested ? [] : examinations,
    silent: [],
    keyCounts: undefined,
  });
}

const failed = { status: "failed" } as const;
const dead = { tcp: "unreachable", udp: false } as const;
const closed = { tcp: "closed", udp: false, detail: "Check that both have the same label" } as const;
const loses = (lost: number) => ({ loss: { sent: 5, lost } });
const at = (name: string, facts: Partial<PathFacts>) => (from: string, to: string) =>
  [from, to].includes(name) && facts;
const towards = (names: string, facts: Partial<PathFacts>) => (_: string, to: string) => names.includes(to) && facts;
const e = { name: "e", address: "10.0.0.5:1" };
const seedOfB = (list: object, sees = {}): Network => ({
  sees: { b: { outsideSeeds: [e.address], ...sees } },
  found: { b: { seeds: [{ address: e.address, others: [], ...list }] } },
});
const apart = { shared: 0, others: ["e"] };
const seedFault = (detail: string) => ({ a: { faults: [{ kind: "seed-silent", detail }] } });
const better = (reason: "route" | "stable", isConfigured = false) => ({
  a: { betterAddress: { address: "10.8.0.1", reason, isConfigured } },
});
const offline = { a: { offline: "no cable" } };

test.each<[title: string, network: Network, findings: string[], evidence?: string]>([
  ["a seed with other members is a split", seedOfB(apart), ["cluster-split b"], "lists e as alive"],
  ["a seed that lists a member is of this cluster", seedOfB({ shared: 1, others: ["e"] }), []],
  ["a seed that is leaving is not a split", seedOfB({ shared: 0 }), []],
  ["a seed whose list was not read is not examined", seedOfB({}), ["seeds-skipped b"]],
  ["the only seed has left and runs alone", { ...seedOfB(apart), left: "e" }, ["cluster-split b"]],
  ["one of several seeds was retired", { ...seedOfB(apart, { hasMemberSeed: true }), left: "e" }, ["seed-retired b"]],
  ["one of several seeds never joined", seedOfB(apart, { hasMemberSeed: true }), ["cluster-split b"]],
  [
    "failed members without any answer may be the other half",
    { members: { c: failed, d: failed }, path: towards("cd", dead) },
    ["member-failed c,d"],
    "c, d: either the host is down, or the network between it and a is cut",
  ],
  [
    "most members miss one",
    { sees: { a: { unmet: [e] }, b: { unmet: [e] }, c: { unmet: [e] } } },
    ["member-missing e"],
  ],
  ["old snapshots remember one", { sees: { a: { unmet: [e] }, b: { unmet: [e] } } }, ["member-remembered e"]],
  ["a member that has left is not missing", { names: "a", sees: { a: { unmet: [e] } }, left: "e" }, []],
  ["only others saw a failure", { sees: { a: { unmet: [e] }, b: { failed: [e] } } }, ["member-failed e"]],

  ["loss concerns the member on all lossy paths", { path: at("c", loses(3)) }, ["packet-loss c"], "18 of 30"],
  ["a few lost pings are not a problem", { path: (_, to) => loses(to === "c" ? 1 : 0) }, []],
  [
    "the asked agent can be the one that loses packets",
    { path: (from, to) => loses([from, to].includes("a") ? 2 : 0) },
    ["packet-loss a"],
  ],
  ["loss on one path names both ends", { names: "ab", path: at("b", loses(3)) }, ["packet-loss a,b"], "either end"],
  [
    "loss explains a slow connection and a bad health score",
    {
      path: (from, to) => [from, to].includes("c") && { ...loses(2), ...(from === "b" && { tcp: "unreachable" }) },
      reports: { c: { healthScore: 5 } },
    },
    ["packet-loss c"],
  ],
  [
    "loss does not hide a firewall that stops all connections",
    { path: towards("c", { ...loses(2), tcp: "unreachable" }) },
    ["packet-loss c", "tcp-blocked c", "members-unexamined c"],
    "Packet loss can also cause this",
  ],

  [
    "an address off the route to the members, at which nothing arrives, is wrong",
    { sees: better("route", true), path: (from, to) => (to === "a" ? dead : { udp: from !== "a" }) },
    ["address-wrong a", "address-unreachable a"],
    "a advertises 10.0.0.1, but its route to the members starts at 10.8.0.1. Nothing arrives from b, c, d",
  ],
  [
    "lost acks show a wrong address if no member tests",
    { names: "ab", sees: better("route"), path: () => ({ udp: false }), found: { b: { report: undefined as never } } },
    ["address-wrong a", "members-unexamined b"],
  ],
  [
    "a member that no other can connect to has no failed check",
    { members: { c: { tags: { "serf.unreachable": "", check: "down", "svc.api": "80" } } } },
    ["out-of-service c", "address-unreachable c"],
  ],
  ["a routed address that the agent has chosen is a note", { sees: better("route") }, ["address-doubtful a"]],
  ["a routed address that the operator has chosen is right", { sees: better("route", true) }, []],
  ["an address that is not stable is a note", { sees: better("stable") }, ["address-doubtful a"], "10.8.0.1 is stable"],
  [
    "a note on the address does not hide a firewall",
    { sees: better("route"), path: at("a", { udp: false }) },
    ["udp-blocked a", "address-doubtful a"],
  ],
  [
    "two live members at one address",
    { members: { c: { address: "10.0.0.2" } }, path: (from, to) => (to === "c" ? closed : { udp: from !== "c" }) },
    ["address-shared b,c", "members-unexamined c"],
    "Several machines have this address, or a node has just restarted with another name",
  ],
  [
    "a live member at the address of a failed one",
    { members: { c: { ...failed, address: "10.0.0.2" } }, untested: true },
    ["address-reused c", "member-failed c", "agent-unsupported a"],
    "b has this address. Either c is gone and its address was reused, or two machines have this address",
  ],
  ["a member at the address of one that has left", { left: "e", members: { e: { address: "10.0.0.2" } } }, []],
  [
    "a stranger at a member's address",
    { path: towards("c", closed), found: { c: { occupant: { kind: "node", name: "z" } } } },
    ["address-reused c", "members-unexamined c"],
    "z has this address",
  ],
  [
    "a proxy without its agent",
    { path: towards("c", closed), found: { c: { occupant: { kind: "hangs-up" } } } },
    ["agent-absent c", "members-unexamined c"],
  ],
  [
    "an agent that hangs up and answers over UDP is overloaded",
    { path: towards("c", { ...closed, udp: true }), found: { c: { occupant: { kind: "hangs-up" } } } },
    ["overloaded c", "members-unexamined c"],
  ],
  [
    "a closed connection alone fits several causes",
    { path: towards("c", closed) },
    ["member-rejects c", "members-unexamined c"],
    "down behind a proxy, another node or program has its address, or its label differs",
  ],

  [
    "an agent that reaches nothing names both causes",
    { members: { b: failed }, path: at("a", dead), reports: { a: { ...seedFault("i/o timeout").a, healthScore: 7 } } },
    ["agent-isolated a"],
    "either its own network is cut, or all their hosts are down",
  ],
  [
    "a member on the same machine does not show that the cable is in",
    { members: { b: { address: "10.0.0.1", port: 2 } }, path: towards("cd", dead) },
    ["agent-isolated a"],
  ],
  [
    "one of two knows its own cable",
    { names: "ab", path: at("a", dead), sees: offline },
    ["agent-isolated a"],
    "no cable",
  ],
  [
    "one silent machine is not isolation",
    { names: "ab", members: { b: failed }, path: at("a", dead) },
    ["member-failed b"],
  ],
  [
    "a refused connection shows that the network works",
    {
      members: { b: failed, c: failed, d: failed },
      path: (_, to) => (to === "b" ? { ...dead, tcp: "refused" } : dead),
    },
    ["member-failed b,c,d"],
  ],
  [
    "an agent that starts without a cable does not blame its seed",
    { names: "a", sees: offline, reports: seedFault("connect: network is unreachable") },
    ["agent-isolated a"],
  ],
  ["a cluster on one machine needs no cable", { names: "a", sees: offline }, []],
  ["a local seed refuses", { names: "a", sees: offline, reports: seedFault("connection refused") }, ["seed-silent a"]],
  [
    "HashiCorp Serf that lists all others as failed may be the cause",
    { names: "ab", members: { b: failed }, untested: true },
    ["member-failed b", "agent-unsupported a"],
    "or the network of a is cut",
  ],
])("the doctor's diagnosis is correct for the case: %s", (_, network, expected, evidence) => {
  const { findings } = diagnose(network);
  expect(findings.map(({ id, members }) => `${id} ${members}`)).toEqual(expected);
  if (evidence !== undefined) expect(findings.flatMap((finding) => finding.evidence).join("\n")).toContain(evidence);
});
