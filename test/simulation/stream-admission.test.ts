/** Which incoming streams a member accepts, and when they stop counting towards its limits. */

import { expect, test } from "vitest";
import { emptyBytes } from "../../src/base/bytes.ts";
import type { ChannelFailure } from "../../src/memberlist/index.ts";
import { encodeMessage } from "../../src/wire/codecs.ts";
import { SerfCluster } from "../support/fakes/serf-cluster.ts";
import { Puppet } from "./puppet.ts";

const nothing = () => undefined;

function setUp(allowedNetworks: string[] = []) {
  const cluster = new SerfCluster(1);
  const { host, serf } = cluster.start("web", { memberlist: { allowedNetworks } });
  const puppet = new Puppet(cluster.network, "10.0.0.9");
  /** Returns the streams that stay open. */
  const open = (messages: readonly Uint8Array[]) => {
    const streams = messages.map((message) => puppet.openRaw(host.address, message));
    cluster.network.run(100);
    return streams.filter(({ closed }) => closed === undefined);
  };
  return { cluster, host, open, serf };
}

const watch = (sourceNode: string) =>
  encodeMessage({ kind: "ping", sequence: 1, node: "web", sourceAddress: "", sourcePort: 0, sourceNode, hold: true });

test("a member accepts 512 streams beside those of its watchers, and logs a further one", () => {
  const { host, open } = setUp();
  expect(open([watch("a")])).toHaveLength(1);
  expect(open(Array(513).fill(emptyBytes))).toHaveLength(512);
  expect(host.logger.lines.map(({ message }) => message).join("\n")).toContain("more than 512 streams are open");
});

test("a member at its limit of watchers accepts another after one has closed its stream", () => {
  const { cluster, open } = setUp();
  const held = open(Array.from({ length: 65 }, (_, number) => watch(`node-${number}`)));
  expect(held).toHaveLength(64);
  held[0]!.stream.end();
  cluster.network.run(100);
  expect(open([watch("late")])).toHaveLength(1);
});

test("a member refuses a channel from outside its allowed networks, and frees its stream", () => {
  const { cluster, open, serf } = setUp(["10.0.0.0/24"]);
  serf.memberlist.channels.serve("test", { channelsMax: 1, accept: () => "the service was asked" });
  const { channels } = cluster.start("stranger", {}, "10.0.1.1").serf.memberlist;
  const failure = cluster.settle<ChannelFailure | undefined>((closed) =>
    channels.open(serf.localMember, "test", { received: nothing, closed }),
  );
  expect(failure?.detail).toBe("this address is outside the member's allowed networks");
  expect(open(Array(512).fill(emptyBytes))).toHaveLength(512);
});
