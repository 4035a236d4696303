/** Tests an agent's seeds without joining them. Seeds that are live members are skipped: they are tested as members. */

import { type Endpoint, formatEndpoint, isSameEndpoint } from "../../base/address.ts";
import { isSeedCommand, publicSeed } from "../../memberlist/sync/join-address.ts";
import { type JoinTargets, lookUpJoinAddress } from "../../memberlist/sync/join-lookup.ts";
import type { Fault, SeedList, Surroundings, TcpResult } from "../../rpc/examination.ts";
import { namesMax, seedsMax } from "../../rpc/member-reports.ts";
import type { ExaminedParts } from "./examined-parts.ts";
import { stepLimitMs } from "./network-tests.ts";
import { closesIdleConnection, fetchMemberList, pingAnyNode } from "./occupant.ts";

export interface SeedFacts extends Pick<Surroundings, "outsideSeeds" | "hasMemberSeed"> {
  readonly faults: readonly Fault[];
}

const seedFaults: Partial<Record<TcpResult, string>> = { closed: "seed-label", rejected: "seed-key" };
const closedAtOnceText =
  "connections are closed at once. Either a proxy has no agent behind it, or the agent is overloaded";
/**
 * How long a seed command's output is reused. If the command is too slow for one examination, the next examination can
 * use its output.
 */
const outputAgeMsMax = 60_000;

export async function testSeeds(parts: ExaminedParts): Promise<SeedFacts> {
  const { memberlist } = parts.agent.serf;
  const known = new Set(memberlist.members().map(formatEndpoint));
  const outside = new Set<string>();
  let hasMemberSeed = false;
  let left = seedsMax;
  const testEndpoint = async (seed: string, endpoint: Endpoint): Promise<Fault[]> => {
    const address = formatEndpoint(endpoint);
    hasMemberSeed ||= known.has(address);
    if (known.has(address)) return [];
    if (--left < 0)
      return left === -1 ? [{ kind: "seeds-skipped", detail: `only ${seedsMax} addresses were tested` }] : [];
    const { tcp, detail } = await pingAnyNode(memberlist, endpoint);
    const shown = address.startsWith(seed) ? address : `${publicSeed(seed)} (${address})`;
    if (tcp === "closed" && (await closesIdleConnection(memberlist, parts.host, endpoint)))
      return [{ kind: "seed-silent", detail: `${shown}: ${closedAtOnceText}` }];
    if (tcp !== "ok") return [{ kind: seedFaults[tcp] ?? "seed-silent", detail: `${shown}: ${detail}` }];
    outside.add(address);
    return [];
  };
  const testSeed = async (seed: string): Promise<Fault[]> => {
    const found = await lookUp(parts, seed);
    if ("problem" in found)
      return [
        {
          kind: found.isCommandRunning ? "seeds-skipped" : "seed-silent",
          detail: `${publicSeed(seed)}: ${found.problem}`,
        },
      ];
    return (await Promise.all(found.endpoints.map((endpoint) => testEndpoint(seed, endpoint)))).flat();
  };
  const faults = (await Promise.all(seedsOf(parts).map(testSeed))).flat();
  return { faults, outsideSeeds: [...outside], hasMemberSeed };
}

/**
 * Compares the member lists of the seeds at these addresses with this agent's. A seed that is not a member's address
 * can still lead to the same cluster: it may be a load balancer, or a second address of a member.
 */
export async function readSeedLists(parts: ExaminedParts, addresses: readonly string[]): Promise<SeedList[]> {
  const { memberlist } = parts.agent.serf;
  const found = await Promise.all(seedsOf(parts).map((seed) => lookUp(parts, seed)));
  const endpoints = found.flatMap((targets) => ("problem" in targets ? [] : targets.endpoints));
  const read = async (address: string): Promise<SeedList[]> => {
    const endpoint = endpoints.find((one) => formatEndpoint(one) === address);
    const nodes = endpoint && (await fetchMemberList(memberlist, endpoint));
    if (nodes === undefined) return [];
    const ours = new Map(memberlist.members().map((member) => [member.name, member]));
    const others = nodes.filter((node) => !(ours.has(node.name) && isSameEndpoint(ours.get(node.name)!, node)));
    return [
      { address, shared: nodes.length - others.length, others: others.slice(0, namesMax).map(({ name }) => name) },
    ];
  };
  return (await Promise.all([...new Set(addresses)].map(read))).flat();
}

function seedsOf({ config }: ExaminedParts): string[] {
  const { startJoin, retryJoin } = config();
  return [...new Set([...startJoin, ...retryJoin])];
}

function lookUp({ agent, host: { resolver, transport } }: ExaminedParts, seed: string) {
  return new Promise<JoinTargets | { readonly problem: string; readonly isCommandRunning?: boolean }>((done) => {
    const isCommandRunning = isSeedCommand(seed);
    const problem = isCommandRunning ? "the command has not ended yet" : "DNS did not answer in time";
    setTimeout(() => done({ problem, isCommandRunning }), stepLimitMs(agent.serf.memberlist)).unref();
    lookUpJoinAddress(seed, { defaultPort: transport.bound.port, resolver, outputAgeMsMax }, done);
  });
}
