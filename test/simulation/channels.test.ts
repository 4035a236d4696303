/** Channels between simulated members: order, back-pressure, limits, and what each end reports after a fault. */

import { expect, test } from "vitest";
import { bytesEqual, utf8Decode, utf8Encode } from "../../src/base/bytes.ts";
import type { Channel, ChannelFailure, ChannelHandler } from "../../src/memberlist/index.ts";
import { Cluster } from "./cluster.ts";

const key = new Uint8Array(16).fill(1);

class Recorder implements ChannelHandler {
  readonly messageBytesMax = 2_000_000;
  readonly messages: Uint8Array[] = [];
  readonly outcomes: string[] = [];
  channel!: Channel;
  detail: string | undefined;
  drains = 0;

  received(message: Uint8Array): void {
    this.messages.push(message);
  }
  ended(): void {
    this.channel.end();
  }
  drained(): void {
    this.drains++;
  }
  closed(failure?: ChannelFailure): void {
    this.outcomes.push(failure?.kind ?? "complete");
    this.detail = failure?.detail;
  }
}

function setUp({ seed = 1, channelsMax = 8, keys = [key] } = {}) {
  const cluster = new Cluster({ seed, memberlist: { keys, label: "blue", fastFailureStreams: false } });
  cluster.grow(2);
  const [a, b] = [cluster.nodes[0]!, cluster.nodes[1]!];
  const accepted: Recorder[] = [];
  const accept = (channel: Channel) => accepted[accepted.push(Object.assign(new Recorder(), { channel })) - 1]!;
  b.memberlist.channels.serve("test", { channelsMax, accept });
  const open = (service = "test", from = a) => {
    const opener = new Recorder();
    opener.channel = from.memberlist.channels.open(b.memberlist.localMember, service, opener);
    return opener;
  };
  const connect = (from = a) => {
    const opener = open("test", from);
    cluster.run(100);
    return [opener, accepted.at(-1)!] as const;
  };
  return { cluster, a, b, accepted, open, connect };
}

const samples = [0, 1, 65_535, 65_536, 65_537, 0, 700_000, 3].map((length) =>
  new Uint8Array(length).map((_, i) => i % 251),
);
const areSamples = ({ messages }: Recorder) => messages.every((message, i) => bytesEqual(message, samples[i]!));

test.each(["encrypted", "plain", "local"])("a channel carries whole messages in order, both ways: %s", (kind) => {
  const { cluster, a, b, connect } = setUp({ keys: kind === "plain" ? [] : [key] });
  const ends = connect(kind === "local" ? b : a);
  for (const { channel } of ends) for (const sample of samples) channel.send(sample);
  ends[0].channel.end();
  cluster.run(3_000);
  for (const end of ends) expect([end.messages.length, areSamples(end), end.outcomes]).toEqual([8, true, ["complete"]]);
  expect(b.memberlist.channels.roomOf("test")).toBe(8);
  expect(a.host.transport.streamCount + b.host.transport.streamCount).toBe(0);
});

test("a paused channel reader blocks the sender, and gets everything after minutes and a key rotation", () => {
  const { cluster, connect } = setUp();
  const [opener, acceptor] = connect();
  acceptor.channel.pause();
  let sent = 1;
  for (; sent < 100 && opener.channel.send(new Uint8Array(65_536)); sent++) cluster.run(100);
  opener.channel.end();
  const next = new Uint8Array(32).fill(2);
  for (const step of ["add", "use", "remove"] as const) {
    for (const { memberlist } of cluster.nodes) {
      memberlist.keyring![step](step === "remove" ? key : next);
      cluster.run(20_000);
    }
  }
  expect([sent, opener.drains, acceptor.messages.length, opener.outcomes]).toEqual([9, 0, 0, []]);
  acceptor.channel.resume();
  cluster.run(1_000);
  expect([opener.drains, acceptor.messages.length, opener.outcomes]).toEqual([1, 9, ["complete"]]);
});

test("a channel does not complete until the peer has read its messages", () => {
  const { cluster, connect } = setUp();
  const [opener, acceptor] = connect();
  acceptor.channel.pause();
  opener.channel.send(utf8Encode("unread"));
  acceptor.channel.end();
  cluster.run(20_000);
  acceptor.channel.abort("disk full");
  cluster.run(100);
  expect([opener.outcomes, opener.detail, acceptor.outcomes]).toEqual([["aborted"], "disk full", []]);
});

test("a node that cannot open a channel gets the reason", () => {
  const { cluster, b, open, connect } = setUp({ channelsMax: 1 });
  b.memberlist.channels.serve("picky", { channelsMax: 1, accept: ({ peer }) => `not ${peer.name}` });
  connect();
  const openers = [open("picky"), open("other"), open(), open("test", cluster.add({ keys: [new Uint8Array(16)] }))];
  cluster.run(100);
  expect(openers.flatMap(({ outcomes }) => outcomes)).toEqual(["refused", "no-service", "busy", "unreachable"]);
  expect(openers[0]!.detail).toBe("not n1");
});

test("a message above the receiver's limit breaks the channel", () => {
  const { cluster, connect } = setUp();
  const [opener, acceptor] = connect();
  opener.channel.send(new Uint8Array(2_000_001));
  cluster.run(5_000);
  expect([opener.detail, acceptor.outcomes]).toEqual(["a message exceeds the limit of 2000000 bytes", ["lost"]]);
});

test("a channel closes when its member fails, after delivering the messages that had arrived", () => {
  const { cluster, b, connect } = setUp();
  const [opener, acceptor] = connect();
  opener.channel.pause();
  acceptor.channel.send(utf8Encode("last"));
  cluster.run(100);
  b.host.pause();
  cluster.run(15_000);
  expect([opener.messages.map(utf8Decode), opener.detail]).toEqual([["last"], "the member was marked as failed"]);
});

test("a node that is at its channel limit still accepts joins", () => {
  const { cluster, accepted, open } = setUp({ channelsMax: 1_000 });
  for (let i = 0; i < 600; i++) {
    open();
    cluster.run(1);
  }
  const { memberlist } = cluster.add();
  memberlist.join(["10.0.0.2"], () => {});
  cluster.run(100);
  expect([accepted.length, memberlist.aliveCount]).toEqual([448, 3]);
});

test("when connections break, each end of a channel closes once and reports an accurate outcome", () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 40; seed++) {
    const { cluster, accepted, open } = setUp({ seed });
    cluster.network.setConditions({ streamBreaks: 0.5, streamLoss: 0.02 });
    const opener = open();
    for (const sample of samples) opener.channel.send(sample);
    opener.channel.end();
    cluster.run(120_000);
    for (const end of [opener, ...accepted])
      expect([seed, end.outcomes.length, areSamples(end)]).toEqual([seed, 1, true]);
    const outcome = opener.outcomes[0]!;
    if (outcome !== "lost") expect(accepted[0]?.messages.length ?? 0).toBe(outcome === "complete" ? samples.length : 0);
    seen.add(outcome);
  }
  expect([...seen].sort()).toEqual(["complete", "lost", "unreachable"]);
});
