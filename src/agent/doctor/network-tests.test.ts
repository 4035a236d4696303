import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { SerfCluster } from "../../../test/support/fakes/serf-cluster.ts";
import { testUdp } from "./network-tests.ts";

test.each([
  ["failed", 1],
  ["alive", 16],
] as const)("a silent machine that is listed as %s gets %i small pings", async (status, count) => {
  const cluster = new SerfCluster(1);
  const { host, serf } = cluster.start("a");
  const sizes: number[] = [];
  host.transport.sendPacket = (_, packet) => void sizes.push(packet.length);
  const peer = { ...serf.localMember, name: "off", address: "10.0.0.99", status };
  const result = testUdp(serf.memberlist, peer, { tcp: "unreachable", detail: "" });
  for (let second = 0; second < 5; second++) await setImmediate(cluster.network.run(1_000));
  expect(await result).toEqual({ udp: false });
  expect(sizes).toHaveLength(count);
  expect(Math.max(...sizes)).toBeLessThan(100);
});
