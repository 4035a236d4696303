/** Tests the network to a member. */

import type { ChannelPeer } from "../../memberlist/channels/channel.ts";
import type { Memberlist } from "../../memberlist/memberlist.ts";
import type { UdpTest } from "../../memberlist/paths/path-tests.ts";
import type { StreamOutcome } from "../../memberlist/sync/stream-client.ts";
import type { PathFacts } from "../../rpc/examination.ts";
import type { SerfMember } from "../../serf/members/member.ts";

/** The packet sizes to try if a full packet is lost. The first passes most tunnels, the second nearly all networks. */
const smallerPacketBytes = [1200, 512];
/** How long to wait for the answer to the first ping. A healthy path needs no further ping. */
const firstPingWaitMs = 100;
const closed = { tcp: "closed", detail: "the connection is closed without an answer" } as const;

export type TcpFacts = Pick<PathFacts, "tcp" | "detail">;

/** The time limit of a connection, an answer or a look-up. TCP repeats a lost first packet after 1 second. */
export function stepLimitMs({ options }: Memberlist): number {
  return 1_000 + 2 * Math.max(500, options.probeTimeoutMs);
}

export function testTcp(memberlist: Memberlist, peer: ChannelPeer): Promise<TcpFacts> {
  return new Promise<StreamOutcome>((done) => memberlist.paths.testTcp(peer, stepLimitMs(memberlist), done)).then(
    describePing,
  );
}

export function describePing(outcome: StreamOutcome): TcpFacts {
  if (outcome.kind === "closed") return closed;
  if (outcome.kind === "reply") {
    const { message } = outcome;
    if (message.kind === "ack") return { tcp: "ok", detail: "" };
    return { tcp: "rejected", detail: message.kind === "error" ? message.error : `unexpected ${message.kind}` };
  }
  const { failure, opened, reason: detail } = outcome;
  if (!opened) return { tcp: failure?.kind === "refused" ? "refused" : "unreachable", detail };
  if (failure?.kind === "timeout") return { tcp: "silent", detail };
  return failure !== undefined || outcome.isUnanswered ? closed : { tcp: "rejected", detail };
}

/**
 * Tests whether the member answers UDP pings, and up to which packet size. Call it after `testTcp`. Otherwise a member
 * that pauses for a moment would seem to answer only over TCP.
 *
 * Packets for a machine that is switched off fill the gossip socket while they wait for ARP. So if TCP does not reach
 * the member, the test begins with small pings. A member that is listed as failed gets just one small ping.
 */
export async function testUdp(
  memberlist: Memberlist,
  peer: SerfMember,
  { tcp }: TcpFacts,
): Promise<Pick<PathFacts, "udp" | "sizeLimit">> {
  const passes = (test: UdpTest) => new Promise<boolean>((done) => memberlist.paths.testUdp(peer, test, done));
  if (tcp === "unreachable" && !(await passes(peer.status === "failed" ? { pings: 1 } : {}))) return { udp: false };
  const fullBytes = memberlist.options.packetBytesMax;
  if (await passes({ packetBytes: fullBytes, pings: 1, waitMs: firstPingWaitMs })) return { udp: true };
  const sizes = [fullBytes, ...smallerPacketBytes.filter((bytes) => bytes < fullBytes), 0];
  const results = await Promise.all(sizes.map((packetBytes) => passes({ packetBytes })));
  const passedBytes = sizes[results.indexOf(true)];
  if (passedBytes === undefined) return { udp: false };
  return passedBytes === fullBytes ? { udp: true } : { udp: true, sizeLimit: { lostBytes: fullBytes, passedBytes } };
}
