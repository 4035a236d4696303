/** The values that a case of the trial of deploys draws, and a small set of cases with every pair of them. */

import { SeededRandom } from "../../../src/simulator/seeded-random.ts";

/** No value occurs twice, so the values alone name a case. `layout.ts`, `balancers.ts` and `faults.ts` explain them. */
export const table = {
  machines: ["one", "two", "tagged-regions", "walled-regions", "weight-0", "maintenance"],
  balancer: [
    "haproxy-child",
    "haproxy-service",
    "haproxy-reloading",
    "haproxy-checking",
    "nginx-child",
    "nginx-service",
    "caddy",
    "two-balancers",
  ],
  /** The balancers run on the application's machines, or on their own. */
  place: ["shared", "apart"],
  /** Before a repeated deploy, a deploy has installed the old version. Otherwise the operator has started it by hand. */
  deploy: ["start-first", "in-place", "first", "repeated-start-first", "repeated-in-place"],
  fault: [
    "none",
    "exits",
    "fails-agent-check",
    "fails-balancer-check",
    "dies-later",
    "old-hangs",
    "agent-stopped",
    "agent-frozen",
    "reload-fails",
    "firewall",
    "dead-machine",
    "caller-ends",
  ],
  /** A server that the script registers, or a program under the agent with one process or with two workers. */
  application: ["registered", "program", "workers"],
} as const;

/** Only a request to the site can find this fault, so it occurs only with a URL. */
export const urlFault = "fails-visitors";

type Rows = { readonly [Row in keyof typeof table]: (typeof table)[Row][number] };

export interface Case extends Omit<Rows, "fault"> {
  readonly fault: Rows["fault"] | typeof urlFault;
  /** All instances have one URL, which leads to the first balancer. */
  readonly url?: "url";
}

export function valuesOf(drawn: Case): string[] {
  return Object.values(drawn);
}

export function nameOf(drawn: Case): string {
  return valuesOf(drawn).join(",");
}

export function isInPlace({ deploy }: Case): boolean {
  return deploy.endsWith("in-place");
}

/** A first deploy has nothing to drain, and the only instance is replaced in place without a drain. */
export function hasDrain(drawn: Case): boolean {
  return drawn.deploy !== "first" && !(isInPlace(drawn) && drawn.machines === "one");
}

/** Without an application in the name, it is "registered". */
export function caseNamed(name: string): Case | undefined {
  const given = name.split(",");
  if (!table.application.some((one) => given.includes(one))) given.push("registered");
  const candidates = given.includes("url") ? allCasesWithUrl() : allCases();
  return candidates.find((one) => valuesOf(one).every((value) => given.includes(value)));
}

/** Gives a URL to about half of the cases with all pairs, and adds cases whose fault only a URL can find. */
export function drawCases(seed: number): Case[] {
  const random = new SeededRandom(seed, 1);
  const paired = casesWithAllPairs(seed).map((one) => (random.below(2) === 0 && canHaveUrl(one) ? withUrl(one) : one));
  const shift = random.below(table.deploy.length);
  const wishes = [
    ...table.balancer.map((one, index) => [one, urlFault, table.deploy[(index + shift) % table.deploy.length]!]),
    ...["start-first", "in-place"].map((deploy) => ["one", "caddy", urlFault, deploy]),
    ["one", "caddy", "firewall", "in-place"],
  ];
  const candidates = allCasesWithUrl();
  const added = wishes.map((wish) => {
    const fitting = candidates.filter((one) => wish.every((value) => valuesOf(one).includes(value)));
    return fitting[random.below(fitting.length)]!;
  });
  return [...paired, ...new Set(added)];
}

/** Takes the case with the most missing pairs until none is missing. The seed decides between equals. */
export function casesWithAllPairs(seed: number): Case[] {
  const random = new SeededRandom(seed);
  const candidates = allCases().map((drawn) => ({ drawn, pairs: pairsOf(drawn) }));
  const missing = new Set(candidates.flatMap(({ pairs }) => pairs));
  const chosen: Case[] = [];
  while (missing.size > 0) {
    const gains = candidates.map(({ pairs }) => pairs.filter((pair) => missing.has(pair)).length);
    const gainMax = Math.max(...gains);
    const best = candidates.filter((_, index) => gains[index] === gainMax);
    const { drawn, pairs } = best[random.below(best.length)]!;
    chosen.push(drawn);
    for (const pair of pairs) missing.delete(pair);
  }
  return chosen;
}

function allCases(): Case[] {
  let cases: object[] = [{}];
  for (const [row, values] of Object.entries(table))
    cases = cases.flatMap((begun) => values.map((value) => ({ ...begun, [row]: value })));
  return (cases as Case[]).filter(canOccur);
}

function allCasesWithUrl(): Case[] {
  const cases = allCases();
  const failing = cases.flatMap((one): Case[] => (one.fault === "none" ? [{ ...one, fault: urlFault }] : []));
  return [...cases, ...failing].filter(canHaveUrl).map(withUrl);
}

function withUrl(drawn: Case): Case {
  return { ...drawn, url: "url" };
}

/** Without a drain, `dies-later` can strike after the last request of the deploy. */
function canHaveUrl(drawn: Case): boolean {
  return drawn.fault !== "dies-later" || hasDrain(drawn);
}

function canOccur({ balancer, deploy, fault, place }: Case): boolean {
  if (fault === "fails-balancer-check") return balancer === "haproxy-checking" || balancer === "two-balancers";
  if (fault === "old-hangs") return deploy !== "first";
  // On a shared machine, these would hit the application's agent too, which is a second fault.
  if (fault === "agent-stopped" || fault === "agent-frozen" || fault === "firewall") return place === "apart";
  return true;
}

/** Each balancer must meet each fault in a case in which the deploy has a working site to lose. */
function pairsOf(drawn: Case): string[] {
  const values = valuesOf(drawn);
  const pairs = values.flatMap((one, index) => values.slice(index + 1).map((other) => `${one} ${other}`));
  return hasDrain(drawn) ? pairs : pairs.filter((pair) => pair !== `${drawn.balancer} ${drawn.fault}`);
}
