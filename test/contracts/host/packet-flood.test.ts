import { createSocket } from "node:dgram";
import { expect, onTestFinished, test } from "vitest";
import type { Host } from "../../../src/base/host.ts";
import { createNodeHost } from "../../../src/host/node-host.ts";

/** More than Node reads in one turn, and less than the kernel can hold. */
const packetsPerTurn = 64;

/**
 * Sends packets to a node in every turn of the event loop, so that its socket is never empty, until `isOver` returns
 * true.
 */
async function flood(to: Host, isOver: () => boolean): Promise<void> {
  const socket = createSocket("udp4");
  onTestFinished(() => void socket.close());
  const { address, port } = to.transport.bound;
  while (!isOver()) {
    for (let count = 0; count < packetsPerTurn; count++) socket.send("x", port, address);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

test.each([true, false])(
  "a flooded socket drops packets over their sender's share only if sharesOutPackets is on (%s)",
  async (sharesOutPackets) => {
    const lines: string[] = [];
    let dropped = 0;
    const host = await createNodeHost({
      bindAddress: "127.0.0.1",
      bindPort: 0,
      sharesOutPackets,
      logger: { enabled: () => true, log: (level, line) => void lines.push(`${level} ${line}`) },
      metrics: {
        increment: (name) => {
          if (name === "memberlist.udp.dropped") dropped += 1;
        },
        gauge: () => undefined,
        sample: () => undefined,
      },
    });
    onTestFinished(() => host.close());
    let received = 0;
    host.transport.listen({
      receivePacket: () => void received++,
      acceptStream: () => expect.unreachable(),
      packetFailed: () => expect.unreachable(),
    });
    const endMs = performance.now() + 1_500;
    await flood(host, () => dropped > 1_000 || (!sharesOutPackets && performance.now() > endMs));
    expect(received).toBeGreaterThan(1_000);
    if (sharesOutPackets) expect(lines).toEqual([expect.stringMatching(/^WARN memberlist: More packets come than /)]);
    else expect({ dropped, lines }).toEqual({ dropped: 0, lines: [] });
  },
);

test("a flooded socket receives a packet from every member, even those that this node never sent to", async () => {
  const sockets = Array.from({ length: 200 }, () => createSocket("udp4"));
  onTestFinished(() => {
    for (const socket of sockets) socket.close();
  });
  await Promise.all(sockets.map((socket) => new Promise<void>((resolve) => socket.bind(0, "127.0.0.1", resolve))));
  const members = sockets.map((socket) => socket.address());
  const lines: string[] = [];
  const host = await createNodeHost({
    bindAddress: "127.0.0.1",
    bindPort: 0,
    logger: { enabled: () => true, log: (_level, line) => void lines.push(line) },
  });
  onTestFinished(() => host.close());
  const ports = new Set(members.map(({ port }) => port));
  host.transport.listen({
    receivePacket: ({ port }) => void ports.delete(port),
    acceptStream: () => expect.unreachable(),
    packetFailed: () => expect.unreachable(),
    allMembers: () => members,
  });
  await flood(host, () => lines.length > 0);
  const { address, port } = host.transport.bound;
  let turns = 0;
  await flood(host, () => {
    // The kernel also drops packets. Each member therefore repeats its packet until it is received, like a real probe.
    if (turns++ % 10 === 0)
      for (const socket of sockets) if (ports.has(socket.address().port)) socket.send("x", port, address);
    return ports.size === 0 || turns > 2_000;
  });
  expect(ports.size).toBe(0);
});
