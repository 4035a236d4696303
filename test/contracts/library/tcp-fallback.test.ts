import { expect, onTestFinished, test, vi } from "vitest";
import { formatEndpoint } from "../../../src/base/address.ts";
import { createNodeHost } from "../../../src/host/node-host.ts";
import { Serf } from "../../../src/serf/serf.ts";

async function startWithoutUdp(nodeName: string, probeIntervalMs: number) {
  const host = await createNodeHost({ bindAddress: "127.0.0.1", bindPort: 0 });
  host.transport.sendPacket = () => undefined;
  const kinds: string[] = [];
  const serf = new Serf(
    { nodeName, memberlist: { probeIntervalMs, suspicionMult: 100 } },
    host,
    ({ kind }) => void kinds.push(kind),
  );
  onTestFinished(() => {
    serf.shutdown();
    return host.close();
  });
  serf.start();
  return { serf, kinds, address: formatEndpoint(host.transport.bound) };
}

// The simulator cannot show this: its streams have no kernel that sends the last bytes of a closed socket.
test("without UDP, a user event sent just before a shutdown still arrives", async () => {
  const [a, b] = [await startWithoutUdp("a", 1_000), await startWithoutUdp("b", 0)];
  b.serf.join([a.address], true, () => undefined);
  await vi.waitUntil(() => [a, b].every(({ serf }) => serf.memberlist.tcpFallback.members().length > 0), 45_000);
  a.serf.userEvent("last", new Uint8Array(0), false);
  a.serf.shutdown();
  await vi.waitFor(() => expect(b.kinds).toContain("user"), 10_000);
});
