import { isSameEndpoint } from "../../base/address.ts";
import { instancesInTags } from "../../base/cluster/services.ts";
import type { Host, Stream } from "../../base/host.ts";
import type { Channel, ChannelFailure, ChannelHandler } from "../../memberlist/channels/channel.ts";
import { isSlow } from "../../memberlist/sync/stream-client.ts";
import type { SerfDeps } from "../deps.ts";
import type { SerfMember } from "../members/member.ts";
import type { DialBackResult } from "./reach-verdict.ts";

const service = "dial-back";
/** The only message of the channel is one byte: an index of this list. */
const sentAnswers: readonly DialBackResult[] = ["unclear", "reached", "failed"];
const channelsMax = 8;
const servicePortsMax = 8;
/**
 * A failed dial-back counts as "unclear" if the exchange was slow, because an overloaded node can cause a timeout too.
 * It is slow if opening the channel, or reporting the failure, was delayed by more than this share of the stream
 * timeout.
 */
const slowShare = 1 / 4;

/** Asks members to connect to this node, and connects to members that ask. */
export class DialBack {
  private readonly deps: SerfDeps;
  private readonly host: Host;
  private readonly streams = new Set<Stream>();

  constructor(deps: SerfDeps, host: Host) {
    this.deps = deps;
    this.host = host;
  }

  start(): void {
    this.deps.memberlist().channels.serve(service, { channelsMax, accept: (channel) => this.accept(channel) });
  }

  stop(): void {
    for (const stream of this.streams) stream.destroy();
  }

  /** `done` is called once, never synchronously. */
  ask(member: SerfMember, done: (answer: DialBackResult) => void): void {
    const { clock } = this.host;
    const { channels, options } = this.deps.memberlist();
    const startedMs = clock.monotonicMs();
    let wasSlow = false;
    let answer: DialBackResult = "unclear";
    const channel = channels.open(member, service, {
      messageBytesMax: 64,
      opened: () => {
        wasSlow = clock.monotonicMs() - startedMs > slowShare * options.streamTimeoutMs;
        channel.stayIdle();
        channel.end();
      },
      received: ([index = 0]) => {
        answer = sentAnswers[index] ?? "unclear";
      },
      closed: (failure) => done(resultOfFailure(failure) ?? (wasSlow && answer === "failed" ? "unclear" : answer)),
    });
  }

  /** Serves a dial-back request. Connects only to the asker's listed address and port, and to the ports in its tags. */
  private accept(channel: Channel): ChannelHandler | string {
    const member = this.deps.membership.member(channel.peer.name);
    if (member === undefined || !isSameEndpoint(member, channel.peer)) return "no member has this name and address";
    channel.stayIdle();
    this.dial(member, channel.remote?.address === member.address, (answer) => {
      channel.send(Uint8Array.of(sentAnswers.indexOf(answer)));
      channel.end();
    });
    return { messageBytesMax: 64, received: () => undefined, closed: () => undefined };
  }

  /**
   * Tries the member's gossip port and the ports of its services. `isAtAddress`: the member's request came from its
   * advertised address, so that address is right. A firewall may then block only the gossip port, so the answer is
   * "failed" only if the member has services and they fail too.
   */
  private dial(member: SerfMember, isAtAddress: boolean, done: (answer: DialBackResult) => void): void {
    const { clock } = this.host;
    const { options, paths } = this.deps.memberlist();
    const limitMs = options.streamTimeoutMs;
    const ports = [...new Set(instancesInTags(member.tags).map(({ port }) => port))].slice(0, servicePortsMax);
    const startedMs = clock.monotonicMs();
    const answers: DialBackResult[] = [];
    const note = (answer: DialBackResult) => {
      const isLate = clock.monotonicMs() - startedMs > (1 + slowShare) * limitMs;
      if (answers.includes("reached")) return;
      answers.push(answer === "failed" && isLate ? "unclear" : answer);
      if (answer === "reached") done(answer);
      else if (answers.length > ports.length) done(answers.includes("unclear") ? "unclear" : "failed");
    };
    paths.testTcp(member, limitMs, (outcome) => {
      if (outcome.kind === "reply") note("reached");
      else if (isAtAddress && ports.length === 0) note("unclear");
      else if (outcome.kind === "failed" && !outcome.opened) note("failed");
      // A busy member answers late or closes the stream. A different node at that address also closes the stream.
      else note(isAtAddress || isSlow(outcome) ? "unclear" : "failed");
    });
    for (const port of ports) this.connect(member.address, port, limitMs, note);
  }

  private connect(address: string, port: number, limitMs: number, done: (answer: DialBackResult) => void): void {
    const finish = (answer: DialBackResult) => {
      stream.destroy();
      this.streams.delete(stream);
      done(answer);
    };
    const stream = this.host.transport.openStream({ address, port }, limitMs, {
      opened: () => finish("reached"),
      received: () => undefined,
      ended: () => undefined,
      closed: () => finish("failed"),
    });
    this.streams.add(stream);
  }
}

function resultOfFailure(failure: ChannelFailure | undefined): DialBackResult | undefined {
  if (failure?.kind === "unsupported") return "probes";
  return failure?.kind === "no-service" || failure?.kind === "unreachable" ? "unable" : undefined;
}
