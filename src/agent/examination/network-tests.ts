/** Tests the network to a member or a seed. */

import { type Endpoint, formatEndpoint } from "../../base/address.ts";
import type { Host } from "../../base/host.ts";
import type { ChannelPeer } from "../../memberlist/calls/channel.ts";
import type { Memberlist } from "../../memberlist/memberlist.ts";
import type { UdpTest } from "../../memberlist/paths/path-tests.ts";
import { type JoinTargets, lookUpJoinAddress } from "../../memberlist/sync/join-lookup.ts";
import { refusedSilently, type StreamOutcome } from "../../memberlist/sync/stream-client.ts";
import type { Fault, PathFacts, TcpResult } from "../../rpc/examination.ts";

/** Sizes that pass most tunnels, and nearly all networks. */
const smallerPacketBytes = [1200, 512];
/** A healthy path needs only one ping. */
const firstPingWaitMs = 100;
const seedEndpointsMax = 32;

/** The time limit of a connection, an answer or a look-up. TCP repeats a lost first packet after 1 second. */
export function stepLimitMs({ options }: Memberlist): number {
  return 1_000 + 2 * Math.max(500, options.probeTimeoutMs);
}

export async function testTcp(memberlist: Memberlist, peer: ChannelPeer): Promise<Pick<PathFacts, "tcp" | "detail">> {
  const outcome = await new Promise<StreamOutcome>((done) =>
    memberlist.paths.testTcp(peer, stepLimitMs(memberlist), done),
  );
  if (outcome.kind === "closed") return { tcp: "closed", detail: "EOF" };
  if (outcome.kind === "reply") {
    const { message } = outcome;
    if (message.kind === "ack") return { tcp: "ok", detail: "" };
    return { tcp: "rejected", detail: message.kind === "error" ? message.error : `unexpected ${message.kind}` };
  }
  const { failure, opened, reason: detail } = outcome;
  if (!opened) return { tcp: failure?.kind === "refused" ? "refused" : "unreachable", detail };
  if (failure?.kind === "timeout") return { tcp: "silent", detail };
  return { tcp: failure !== undefined || detail === refusedSilently ? "closed" : "rejected", detail };
}

/** Call it after `testTcp`. Otherwise a member that pauses for a moment would seem to answer only over TCP. */
export async function testUdp(
  memberlist: Memberlist,
  peer: ChannelPeer,
): Promise<Pick<PathFacts, "udp" | "sizeLimit">> {
  const passes = (test: UdpTest) => new Promise<boolean>((done) => memberlist.paths.testUdp(peer, test, done));
  const fullBytes = memberlist.options.packetBytesMax;
  if (await passes({ packetBytes: fullBytes, pings: 1, waitMs: firstPingWaitMs })) return { udp: true };
  const sizes = [fullBytes, ...smallerPacketBytes.filter((bytes) => bytes < fullBytes), 0];
  const results = await Promise.all(sizes.map((packetBytes) => passes({ packetBytes })));
  const passedBytes = sizes[results.indexOf(true)];
  if (passedBytes === undefined) return { udp: false };
  return passedBytes === fullBytes ? { udp: true } : { udp: true, sizeLimit: { lostBytes: fullBytes, passedBytes } };
}

/** Pings the addresses of the seeds without joining them. It skips those of live members, which have their own tests. */
export async function testSeeds(memberlist: Memberlist, host: Host, seeds: readonly string[]): Promise<Fault[]> {
  const known = new Set(memberlist.members().map(formatEndpoint));
  let left = seedEndpointsMax;
  const testEndpoint = async (seed: string, endpoint: Endpoint): Promise<Fault[]> => {
    const address = formatEndpoint(endpoint);
    if (known.has(address)) return [];
    if (--left < 0)
      return left === -1 ? [{ kind: "seeds-skipped", detail: `only ${seedEndpointsMax} addresses were tested` }] : [];
    const { tcp, detail } = await testTcp(memberlist, { ...endpoint, name: "" });
    const shown = address.startsWith(seed) ? address : `${seed} (${address})`;
    return tcp === "ok" ? [] : [{ kind: seedFaults[tcp] ?? "seed-silent", detail: `${shown}: ${detail}` }];
  };
  const testSeed = async (seed: string): Promise<Fault[]> => {
    const found = await lookUp(seed, host, stepLimitMs(memberlist));
    if ("problem" in found) return [{ kind: "seed-silent", detail: `${seed}: ${found.problem}` }];
    return (await Promise.all(found.endpoints.map((endpoint) => testEndpoint(seed, endpoint)))).flat();
  };
  return (await Promise.all([...new Set(seeds)].map(testSeed))).flat();
}

const seedFaults: Partial<Record<TcpResult, string>> = { closed: "seed-label", rejected: "seed-key" };

function lookUp(seed: string, { resolver, transport }: Host, limitMs: number) {
  return new Promise<JoinTargets | { readonly problem: string }>((done) => {
    setTimeout(() => done({ problem: "DNS did not answer in time" }), limitMs).unref();
    lookUpJoinAddress(seed, { defaultPort: transport.bound.port, resolver }, done);
  });
}
