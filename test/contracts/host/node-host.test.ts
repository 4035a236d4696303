import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { networkInterfaces } from "node:os";
import { setImmediate as nextTurn } from "node:timers/promises";
import { afterEach, describe, expect, test } from "vitest";
import type { Endpoint } from "../../../src/base/address.ts";
import type { Stream, TransportReceiver } from "../../../src/base/host.ts";
import { createNodeHost, type NodeHost, type NodeHostOptions } from "../../../src/host/node-host.ts";
import { leasePort } from "../../support/network/ports.ts";
import { until as untilWithin } from "./worlds.ts";

const loopback = "127.0.0.1";
const hasIpv6 = Object.values(networkInterfaces()).some((addresses) =>
  addresses?.some(({ address }) => address === "::1"),
);

let cleanUps: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanUp of cleanUps.reverse()) await cleanUp();
  cleanUps = [];
});

async function create(options: Partial<NodeHostOptions> = {}): Promise<NodeHost> {
  const host = await createNodeHost({ bindAddress: loopback, bindPort: 0, ...options });
  cleanUps.push(() => host.close());
  return host;
}

const until = (condition: () => boolean) => untilWithin(condition, 5_000);

/** Listens, reports the senders of packets, and stores the opened streams. */
function listen(host: NodeHost) {
  const heard = { from: [] as Endpoint[], streams: [] as Stream[], closed: 0 };
  const receiver: TransportReceiver = {
    receivePacket: (from) => heard.from.push(from),
    acceptStream: (stream) => {
      heard.streams.push(stream);
      return {
        opened: () => undefined,
        received: () => undefined,
        ended: () => stream.end(),
        closed: () => heard.closed++,
      };
    },
    packetFailed: () => undefined,
  };
  host.transport.listen(receiver);
  return heard;
}

function connectRaw(to: Endpoint, options = {}): Socket {
  const socket = connect({ host: to.address, port: to.port, ...options }).on("error", () => undefined);
  cleanUps.push(() => socket.destroy());
  return socket;
}

describe("timers", () => {
  test("after a pause, timers fire only after the packets that arrived meanwhile are read", async () => {
    const [a, b] = [await create(), await create()];
    const order: string[] = [];
    const receiver = { acceptStream: () => expect.unreachable(), packetFailed: () => undefined };
    a.transport.listen({ ...receiver, receivePacket: () => order.push("packet") });
    b.transport.listen({ ...receiver, receivePacket: () => undefined });
    a.timers.after(5, () => order.push("timer"));
    b.transport.sendPacket(a.transport.bound, Uint8Array.of(1));
    const endMs = performance.now() + 50;
    while (performance.now() < endMs);
    await until(() => order.length === 2);
    expect(order).toEqual(["packet", "timer"]);
  });
});

describe("many timers that are due at once", () => {
  test("packets are still received while many timers are due at once", async () => {
    const [a, b] = [await create(), await create()];
    const order: string[] = [];
    const receiver = { acceptStream: () => expect.unreachable(), packetFailed: () => undefined };
    a.transport.listen({ ...receiver, receivePacket: () => order.push("packet") });
    b.transport.listen({ ...receiver, receivePacket: () => undefined });
    a.timers.after(1, () => b.transport.sendPacket(a.transport.bound, Uint8Array.of(1)));
    for (let count = 0; count < 100; count++) {
      a.timers.after(1, () => {
        const endMs = performance.now() + 1;
        while (performance.now() < endMs);
        order.push("timer");
      });
    }
    const dueMs = performance.now() + 10;
    while (performance.now() < dueMs);
    await until(() => order.length === 101);
    expect(order.indexOf("packet")).toBeLessThan(100);
  });

  test("zero-delay timers and delayed timers run alternately when many are due", async () => {
    const { timers } = await create();
    const order: string[] = [];
    const work = (what: string) => {
      const endMs = performance.now() + 1;
      while (performance.now() < endMs);
      order.push(what);
    };
    const again = () => {
      work("prompt");
      if (order.filter((what) => what === "delayed").length < 50) timers.after(0, again);
    };
    timers.after(1, again);
    for (let count = 0; count < 50; count++) timers.after(1, () => work("delayed"));
    const dueMs = performance.now() + 10;
    while (performance.now() < dueMs);
    await until(() => order.filter((what) => what === "delayed").length === 50);
    // Both kinds of timers run alternately.
    expect(order.slice(0, 25)).toContain("delayed");
    expect(order.slice(1, 25)).toContain("prompt");
  });

  test("a delayed timer fires even if each zero-delay timer takes a whole event loop turn", async () => {
    const { timers } = await create();
    const order: string[] = [];
    const again = () => {
      const endMs = performance.now() + 11;
      while (performance.now() < endMs);
      if (order.push("prompt") < 10) timers.after(0, again);
    };
    timers.after(0, again);
    timers.after(1, () => order.push("delayed"));
    await until(() => order.length >= 10);
    expect(order.slice(0, 5)).toContain("delayed");
  });

  test("the next timer still fires after a timer throws", async () => {
    const { timers } = await create();
    const fired: string[] = [];
    const mistakes: unknown[] = [];
    const listeners = process.listeners("uncaughtException");
    process.removeAllListeners("uncaughtException");
    process.once("uncaughtException", (error) => mistakes.push(error));
    cleanUps.push(() => {
      for (const listener of listeners) process.on("uncaughtException", listener);
    });
    timers.after(1, () => {
      throw new Error("a mistake of ours");
    });
    timers.after(1, () => fired.push("the next"));
    await until(() => fired.length === 1);
    expect(mistakes).toEqual([new Error("a mistake of ours")]);
  });
});

describe("binding", () => {
  test("binding to port 0 picks a free port and holds it", async () => {
    const { bound } = (await create()).transport;
    expect(bound.port).toBeGreaterThan(0);
    await expect(create({ bindPort: bound.port })).rejects.toMatchObject({ code: "ADDRESS_IN_USE" });
  });

  test("binding fails and releases the TCP port if the UDP port is in use", async () => {
    const { port, release } = await leasePort();
    cleanUps.push(release);
    const udp = createSocket("udp4").bind(port, loopback);
    await once(udp, "listening");
    await expect(create({ bindPort: port })).rejects.toMatchObject({
      code: "ADDRESS_IN_USE",
      message: `Cannot listen on ${loopback}:${port} (UDP): another process uses this port`,
      hint: "Stop that process, or choose another port.",
    });
    const tcp = createServer().listen(port, loopback);
    await once(tcp, "listening");
    tcp.close();
    udp.close();
  });

  test("binding fails with an error that names the port if the TCP port is in use", async () => {
    const tcp = createServer().listen(0, loopback);
    await once(tcp, "listening");
    const { port } = tcp.address() as Endpoint;
    await expect(create({ bindPort: port })).rejects.toMatchObject({
      code: "ADDRESS_IN_USE",
      message: `Cannot listen on ${loopback}:${port}: another process uses this port`,
    });
    tcp.close();
  });

  test.each([
    ["not an address", "INVALID_ADDRESS"],
    ["localhost", "INVALID_ADDRESS"],
    ["192.0.2.1", "ADDRESS_NOT_AVAILABLE"],
  ])("binding to %s fails with %s", async (bindAddress, code) => {
    await expect(create({ bindAddress })).rejects.toMatchObject({ name: "SerfError", code });
  });

  test("a host starts even if the system refuses the requested UDP receive buffer size", async () => {
    await create({ udpReceiveBufferBytes: 2 ** 40 });
  });

  test("a host's port is free as soon as the host has closed", async () => {
    const host = await createNodeHost({ bindAddress: loopback, bindPort: 0 });
    await host.close();
    const successor = await create({ bindPort: host.transport.bound.port });
    expect(successor.transport.bound).toEqual(host.transport.bound);
  });
});

describe("addresses", () => {
  test("a host bound to 0.0.0.0 receives packets at the loopback address", async () => {
    const all = await create({ bindAddress: "0.0.0.0" });
    const one = await create();
    const heard = listen(all);
    one.transport.sendPacket({ address: loopback, port: all.transport.bound.port }, Uint8Array.of(1));
    await until(() => heard.from.length === 1);
    expect(heard.from).toEqual([one.transport.bound]);
  });

  test.skipIf(!hasIpv6)(
    "a host bound to :: serves IPv4 and IPv6, and reports IPv4 peers with plain IPv4 addresses",
    async () => {
      const all = await create({ bindAddress: "::" });
      const { port } = all.transport.bound;
      const heard = listen(all);
      for (const address of [loopback, "::1"]) {
        const one = await create({ bindAddress: address });
        const answers = listen(one);
        one.transport.sendPacket({ address, port }, Uint8Array.of(1));
        await until(() => heard.from.at(-1)?.address === address);
        expect(heard.from.at(-1)).toEqual(one.transport.bound);
        all.transport.sendPacket(one.transport.bound, Uint8Array.of(2));
        await until(() => answers.from.length === 1);
        expect(answers.from).toEqual([{ address, port }]);
        connectRaw({ address, port });
        await until(() => heard.streams.at(-1)?.remote.address === address);
      }
    },
  );

  test("sending to a host name or to the other IP version fails asynchronously as unreachable", async () => {
    const host = await create();
    const failed: string[] = [];
    host.transport.listen({
      receivePacket: () => undefined,
      acceptStream: () => {
        throw new Error("nobody calls");
      },
      packetFailed: (to, failure) => failed.push(`${to.address} ${failure.kind}`),
    });
    for (const address of ["localhost", "::1", ""]) {
      host.transport.sendPacket({ address, port: 7946 }, Uint8Array.of(1));
    }
    for (const address of ["localhost", ""]) {
      host.transport.openStream({ address, port: 7946 }, 1_000, {
        opened: () => failed.push("opened"),
        received: () => undefined,
        ended: () => undefined,
        closed: (failure) => failed.push(`stream ${address} ${failure?.kind}`),
      });
    }
    expect(failed).toEqual([]);
    await until(() => failed.length >= 5);
    expect(failed.toSorted()).toEqual([
      " unreachable",
      "::1 unreachable",
      "localhost unreachable",
      "stream  unreachable",
      "stream localhost unreachable",
    ]);
  });
});

describe("incoming streams", () => {
  test("incoming streams are closed until the node listens", async () => {
    const host = await create();
    const socket = connectRaw(host.transport.bound);
    await once(socket, "close");
    const heard = listen(host);
    connectRaw(host.transport.bound);
    await until(() => heard.streams.length === 1);
  });

  test("incoming streams over the limit are closed and counted until others end", async () => {
    const counted: string[] = [];
    const host = await create({
      acceptedStreamsMax: 2,
      metrics: {
        increment: (name) => counted.push(name),
        gauge: () => undefined,
        sample: () => undefined,
      },
    });
    const heard = listen(host);
    const first = connectRaw(host.transport.bound);
    connectRaw(host.transport.bound);
    await until(() => heard.streams.length === 2);
    await once(connectRaw(host.transport.bound), "close");
    expect(counted).toEqual(["memberlist.tcp.dropped"]);
    first.end();
    await until(() => heard.closed === 1);
    connectRaw(host.transport.bound);
    await until(() => heard.streams.length === 3);
  });

  test("written bytes stay pending while the peer does not read, and drain when it reads again", async () => {
    const host = await create();
    const heard = listen(host);
    const socket = connectRaw(host.transport.bound);
    socket.pause();
    await until(() => heard.streams.length === 1);
    const stream = heard.streams[0]!;
    const chunk = new Uint8Array(1024 * 1024);
    // More than the kernel's buffers on both sides can hold.
    for (let i = 0; i < 32; i++) stream.write(chunk);
    for (let turn = 0; turn < 50; turn++) await nextTurn();
    expect(stream.pendingBytes).toBeGreaterThan(16 * chunk.length);
    let received = 0;
    socket.on("data", (bytes) => {
      received += bytes.length;
    });
    socket.resume();
    await until(() => received === 32 * chunk.length);
    await until(() => stream.pendingBytes === 0);
  });

  test("an incoming stream that the peer resets closes with a reset failure", async () => {
    const host = await create();
    const kinds: (string | undefined)[] = [];
    host.transport.listen({
      receivePacket: () => undefined,
      acceptStream: () => ({
        opened: () => undefined,
        received: () => undefined,
        ended: () => kinds.push("ended"),
        closed: (failure) => kinds.push(failure?.kind),
      }),
      packetFailed: () => undefined,
    });
    const socket = connectRaw(host.transport.bound);
    await once(socket, "connect");
    socket.resetAndDestroy();
    await until(() => kinds.length === 1);
    expect(kinds).toEqual(["reset"]);
  });
});
