/** Measurements on their way to a statsd and a statsite, over real sockets. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, createServer, isIPv6, type Server, type Socket } from "node:net";
import { networkInterfaces } from "node:os";
import { afterEach, describe, expect, test } from "vitest";
import { StatsLines } from "../../../src/agent/telemetry/stats-lines.ts";
import { StatsdSink } from "../../../src/agent/telemetry/statsd-sink.ts";
import { StatsiteSink } from "../../../src/agent/telemetry/statsite-sink.ts";
import { startTelemetry } from "../../../src/agent/telemetry/telemetry.ts";
import { createLogger, silentLogger } from "../../../src/host/loggers.ts";
import { loopback } from "../../support/network/loopback.ts";

const closers: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

async function startStatsd(host = loopback, port = 0): Promise<{ address: string; port: number; packets: Buffer[] }> {
  const socket = createSocket(isIPv6(host) ? "udp6" : "udp4");
  const packets: Buffer[] = [];
  socket.on("message", (packet) => packets.push(packet));
  socket.bind(port, host);
  await once(socket, "listening");
  closers.push(() => socket.close());
  const bound = socket.address().port;
  return { address: `${host}:${bound}`, port: bound, packets };
}

class Statsite {
  readonly sockets: Socket[] = [];
  text = "";
  private readonly server: Server;

  private constructor(port: number, host: string) {
    this.server = createServer((socket) => {
      this.sockets.push(socket);
      socket.setEncoding("utf8").on("data", (text) => {
        this.text += text;
      });
      socket.on("error", () => undefined);
    }).listen(port, host);
  }

  static async start(port = 0, host = loopback): Promise<Statsite> {
    const statsite = new Statsite(port, host);
    await once(statsite.server, "listening");
    closers.push(() => statsite.stop());
    return statsite;
  }

  get port(): number {
    return (this.server.address() as AddressInfo).port;
  }

  async stop(): Promise<void> {
    for (const socket of this.sockets) socket.destroy();
    if (this.server.listening) await new Promise((resolve) => this.server.close(resolve));
  }
}

function recordingLogger() {
  const lines: string[] = [];
  return { lines, logger: createLogger("TRACE", (level, message) => lines.push(`[${level}] ${message}`)) };
}

/** Each throws until what it says is the case. */
const soon = { timeout: 10_000, interval: 10 };

describe("statsd", () => {
  test("the statsd sink sends counters, gauges and samples as lines, several in a packet", async () => {
    const { address, packets } = await startStatsd();
    const sink = new StatsdSink(address, silentLogger);
    closers.push(() => sink.close());
    const lines = new StatsLines(sink);
    lines.increment("a.b", 2);
    lines.gauge("health", 0.5);
    lines.sample("probe", 1.25);
    await expect
      .poll(() => packets.map(String), soon)
      .toEqual(["a.b:2.000000|c\nhealth:0.500000|g\nprobe:1.250000|ms\n"]);
  });

  test("the statsd sink sends whole lines in packets of at most 1,400 bytes, and flushes on close", async () => {
    const { address, packets } = await startStatsd();
    const sink = new StatsdSink(address, silentLogger);
    const lines = new StatsLines(sink);
    const expected = Array.from({ length: 200 }, (_, i) => `counter.number.${i}:1.000000|c\n`);
    for (let i = 0; i < expected.length; i++) lines.increment(`counter.number.${i}`);
    await sink.close();
    await expect.poll(() => packets.map(String).join(""), soon).toBe(expected.join(""));
    expect(packets.length).toBeGreaterThan(3);
    for (const packet of packets) {
      expect(packet.length).toBeLessThanOrEqual(1_400);
      expect(String(packet)).toMatch(/\n$/);
    }
  });

  test("the statsd sink logs an error and does not throw if its host name does not resolve", async () => {
    const { lines, logger } = recordingLogger();
    const sink = new StatsdSink("no-such-host.invalid:8125", logger);
    closers.push(() => sink.close());
    sink.push("a:1|c\n");
    await expect.poll(() => lines, soon).toHaveLength(1);
    sink.push("a:1|c\n");
    expect(lines[0]).toMatch(/^\[ERR\] agent: Error writing to statsd! Err: /);
  });

  test.each(["nonsense", "host:0", "host:99999", "a:b:c"])(
    "the statsd address %j is rejected with an error that names statsd_addr",
    (address) => {
      expect(() => new StatsdSink(address, silentLogger)).toThrow(/^statsd_addr: /);
    },
  );
});

describe("statsite", () => {
  test("the statsite sink sends lines over one connection, and flushes on close", async () => {
    const statsite = await Statsite.start();
    const sink = new StatsiteSink(`${loopback}:${statsite.port}`, silentLogger);
    sink.push("early:1.000000|c\n");
    await expect.poll(() => statsite.text, soon).toBe("early:1.000000|c\n");
    sink.push("late:1.000000|c\n");
    await sink.close();
    await expect.poll(() => statsite.text, soon).toBe("early:1.000000|c\nlate:1.000000|c\n");
    expect(statsite.sockets).toHaveLength(1);
  });

  test("the statsite sink reconnects after an outage and drops the metrics of the outage", async () => {
    const first = await Statsite.start();
    const { port } = first;
    const { lines, logger } = recordingLogger();
    const sink = new StatsiteSink(`${loopback}:${port}`, logger);
    closers.push(() => sink.close());
    sink.push("before:1|c\n");
    await expect.poll(() => first.text, soon).toBe("before:1|c\n");
    await first.stop();
    await expect.poll(() => lines, soon).toHaveLength(1);
    expect(lines[0]).toMatch(/^\[ERR\] agent: Error connecting to statsite! Err: /);
    sink.push("between:1|c\n");
    const second = await Statsite.start(port);
    await expect.poll(() => second.sockets, soon).toHaveLength(1);
    await expect
      .poll(() => {
        sink.push("after:1|c\n");
        return second.text;
      }, soon)
      .toMatch(/^(after:1\|c\n)+$/);
  });

  test("the statsite sink logs the reason if all addresses of its host refuse the connection", async () => {
    const stopped = await Statsite.start();
    const { port } = stopped;
    await stopped.stop();
    const { lines, logger } = recordingLogger();
    const lookup = async () => [loopback, "::1"].map((address) => ({ address, family: isIPv6(address) ? 6 : 4 }));
    const sink = new StatsiteSink(`collector.test:${port}`, logger, { lookup });
    closers.push(() => sink.close());
    await expect.poll(() => lines[0], soon).toContain(`Err: connect ECONNREFUSED ${loopback}:${port}`);
  });

  test("the statsite sink drops metrics with one warning if the server does not read", async () => {
    const statsite = await Statsite.start();
    const { lines, logger } = recordingLogger();
    const sink = new StatsiteSink(`${loopback}:${statsite.port}`, logger);
    closers.push(() => sink.close());
    await expect.poll(() => statsite.sockets, soon).toHaveLength(1);
    statsite.sockets[0]!.pause();
    const line = `${"x".repeat(1_000)}:1|c\n`;
    const warned = () => {
      for (let i = 0; i < 1_000; i++) sink.push(line);
      return lines;
    };
    await expect.poll(warned, soon).toEqual(["[WARN] agent: statsite is too slow, metrics are dropped"]);
  });

  test("an invalid statsite address is rejected with an error that names statsite_addr", () => {
    expect(() => new StatsiteSink("nonsense", silentLogger)).toThrow(
      "statsite_addr: address nonsense: missing port in address",
    );
  });
});

const hasIpv6 = Object.values(networkInterfaces()).some((entries) => entries?.some(({ address }) => address === "::1"));

describe.skipIf(!hasIpv6)("collectors with an IPv6-only host name", () => {
  /** A name with one address, which the test changes. */
  function movable() {
    const place = { address: "::1" };
    const lookup = async () => [{ address: place.address, family: isIPv6(place.address) ? 6 : 4 }];
    return { place, hostOptions: { lookup, lookupPeriodMs: 10 } };
  }

  test("statsd", async () => {
    const { place, hostOptions } = movable();
    const before = await startStatsd("::1");
    const after = await startStatsd(loopback, before.port);
    const sink = new StatsdSink(`collector.test:${before.port}`, silentLogger, hostOptions);
    closers.push(() => sink.close());
    sink.push("a:1|c\n");
    await expect.poll(() => before.packets.map(String), soon).toEqual(["a:1|c\n"]);
    place.address = loopback;
    const sendAgain = () => {
      sink.push("b:1|c\n");
      return after.packets.length;
    };
    await expect.poll(sendAgain, soon).toBeGreaterThan(0);
  });

  test("statsite", async () => {
    const { place, hostOptions } = movable();
    const before = await Statsite.start(0, "::1");
    const after = await Statsite.start(before.port);
    const { lines, logger } = recordingLogger();
    const sink = new StatsiteSink(`collector.test:${before.port}`, logger, hostOptions);
    closers.push(() => sink.close());
    sink.push("a:1|c\n");
    await expect.poll(() => before.text, soon).toBe("a:1|c\n");
    place.address = loopback;
    const sendAgain = () => {
      sink.push("b:1|c\n");
      return after.text;
    };
    await expect.poll(sendAgain, soon).toMatch(/^(b:1\|c\n)+$/);
    await expect.poll(() => before.sockets.every(({ destroyed }) => destroyed), soon).toBe(true);
    expect([after.sockets.length, lines]).toEqual([1, []]);
  });
});

test("the statsd sink closes even if its name lookup never returns", async () => {
  const lookup = () => new Promise<never>(() => undefined);
  const sink = new StatsdSink("collector.test:8125", silentLogger, { lookup });
  sink.push("a:1|c\n");
  const startMs = performance.now();
  await sink.close();
  expect(performance.now() - startMs).toBeLessThan(5_000);
});

describe("telemetry", () => {
  test("telemetry prefixes all metrics with the service name, and gauges also with the host name", async () => {
    const { address, packets } = await startStatsd();
    const telemetry = startTelemetry({ statsdAddress: address, statsiteAddress: "" }, silentLogger);
    telemetry.metrics.increment("serf.events.a b:c|d\ne");
    telemetry.metrics.gauge("memberlist.health.score", 3);
    telemetry.metrics.sample("memberlist.gossip", 0.25);
    await telemetry.close();
    await expect
      .poll(() => packets.map(String).join(""), soon)
      .toMatch(
        /^serf-agent\.serf\.events\.a_b_c_d_e:1\.000000\|c\nserf-agent\.[^\n]+\.memberlist\.health\.score:3\.000000\|g\nserf-agent\.memberlist\.gossip:0\.250000\|ms\n/,
      );
  });
});

test("telemetry that cannot start because of statsd_addr leaves no connection to statsite", async () => {
  const statsite = await Statsite.start();
  const statsiteAddress = `${loopback}:${statsite.port}`;
  expect(() => startTelemetry({ statsdAddress: "no-port", statsiteAddress }, silentLogger)).toThrow("statsd_addr");
  // A connection that the failed start had opened would arrive before this one.
  const later = new StatsiteSink(statsiteAddress, silentLogger);
  closers.push(() => later.close());
  later.push("later:1|c\n");
  await expect.poll(() => statsite.text, soon).toContain("later");
  expect(statsite.sockets).toHaveLength(1);
});
