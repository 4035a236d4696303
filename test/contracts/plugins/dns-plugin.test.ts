/** The plugin dns on real sockets: what a name server does for a connection. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { networkInterfaces } from "node:os";
import { afterAll, describe, expect, test } from "vitest";
import { plugin } from "../../../src/plugins/built-in/dns/index.ts";
import { createPluginBench } from "../../../src/plugins/index.ts";
import { loopback } from "../../support/network/loopback.ts";
import { waitFor } from "../../support/wait-for.ts";
import {
  askUdp,
  closeAll,
  closes,
  framed,
  members,
  open,
  questionOf,
  read,
  sandbox,
  startDns,
  udpSocket,
} from "./dns-bench.ts";

const hasIpv6 = Object.values(networkInterfaces()).some((entries) => entries?.some(({ address }) => address === "::1"));
afterAll(closeAll);

describe("DNS over UDP", () => {
  test("DNS answers follow members as they join, fail and change address", async () => {
    const { bench, port } = await startDns();
    expect(bench.status).toBe(`serf. at ${loopback}:${port}, 3 members`);
    expect(await askUdp(port, questionOf("web.role.serf"))).toMatchObject({ id: 7, data: ["10.0.0.1", "10.0.0.2"] });
    bench.setMember({ name: "web1", status: "failed" });
    bench.setMember({ name: "web3", address: "10.0.0.3", tags: { role: "web" } });
    await bench.advance(100);
    expect(await askUdp(port, questionOf("web.role.serf"))).toMatchObject({ data: ["10.0.0.2", "10.0.0.3"] });
    bench.setMember({ name: "web3", address: "10.0.0.4" });
    await bench.advance(100);
    expect(await askUdp(port, questionOf("web3.node.serf"))).toMatchObject({ data: ["10.0.0.4"] });
    expect(bench.status).toContain("3 members");
    expect(await bench.action("zone")).toContain("web3.node.serf.\t5\tIN\tA\t10.0.0.4");
  });

  test("DNS answers follow a changed tag without a delay", async () => {
    const { bench, port } = await startDns();
    for (const role of ["cache", "db"]) bench.setMember({ name: "web1", tags: { role } });
    expect(await askUdp(port, questionOf("db.role.serf"))).toMatchObject({ data: ["10.0.0.1"] });
    expect(await askUdp(port, questionOf("web.role.serf"))).toMatchObject({ data: ["10.0.0.2"] });
    expect(await askUdp(port, questionOf("cache.role.serf"))).toMatchObject({ rcode: "NXDOMAIN" });
    bench.setMember({ name: "web1", tags: { role: "DB" } });
    expect(await bench.action("zone")).toContain("DB.role.serf.");
  });

  test("the DNS plugin answers SERVFAIL instead of NXDOMAIN while its agent has not joined", async () => {
    const { bench, port } = await startDns();
    for (const [isJoining, rcode] of [
      [true, "SERVFAIL"],
      [false, "NXDOMAIN"],
    ] as const) {
      bench.setMember({ name: "self", isJoining });
      await bench.advance(100);
      expect(await askUdp(port, questionOf("cache.role.serf"))).toMatchObject({ rcode });
    }
  });

  test("the DNS plugin still answers queries after it receives garbage packets", async () => {
    const { bench, port } = await startDns();
    const socket = await udpSocket();
    for (const bytes of ["", "x", "\u0000".repeat(1400)]) socket.send(bytes, port, loopback);
    expect(await askUdp(port, questionOf("web1.node.serf"))).toMatchObject({ data: ["10.0.0.1"] });
    expect(bench.failure).toBeUndefined();
  });
});

describe("DNS over TCP", () => {
  test("the DNS plugin answers split and pipelined TCP queries, even after the client half-closes", async () => {
    const { port } = await startDns();
    const connection = open(port);
    const { socket, messages } = connection;
    const bytes = framed(questionOf("web1.node.serf", 1), questionOf("web2.node.serf", 2), questionOf("x.serf", 3));
    socket.write(bytes.subarray(0, 5));
    await once(socket, "connect");
    socket.end(bytes.subarray(5));
    await waitFor(() => messages.length === 3, { what: "three answers" });
    await waitFor(() => connection.isClosed, { what: "the connection to be closed" });
    expect(messages.map(({ id, rcode, data }) => [id, rcode, ...data])).toEqual([
      [1, "NOERROR", "10.0.0.1"],
      [2, "NOERROR", "10.0.0.2"],
      [3, "NXDOMAIN"],
    ]);
  });

  test("the DNS plugin closes a TCP connection that sends no complete query within tcp_idle", async () => {
    const { bench, port } = await startDns({ tcp_idle: "10s" });
    const idle = open(port);
    const used = open(port);
    await Promise.all([once(idle.socket, "connect"), once(used.socket, "connect")]);
    // The server has taken both.
    used.socket.write(framed(questionOf("web1.node.serf")));
    await waitFor(() => used.messages.length === 1, { what: "an answer" });
    await bench.advance(9_000);
    idle.socket.write("x");
    used.socket.write(framed(questionOf("web1.node.serf")));
    await waitFor(() => used.messages.length === 2, { what: "another answer" });
    await bench.advance(1_500);
    await waitFor(() => idle.isClosed, { what: "the idle connection to be closed" });
    expect(used.isClosed).toBe(false);
  });

  test("the DNS plugin closes a TCP connection that announces an oversized message", async () => {
    const { port } = await startDns();
    const connection = open(port);
    connection.socket.write(Buffer.from("ffff", "hex"));
    await waitFor(() => connection.isClosed, { what: "the connection to be closed" });
  });

  test("the DNS plugin closes its oldest TCP connection when the limit is exceeded", async () => {
    const { port } = await startDns({ tcp_connections_max: 2 });
    const connections: ReturnType<typeof open>[] = [];
    for (let index = 0; index < 3; index++) {
      const connection = open(port);
      connection.socket.write(framed(questionOf("web1.node.serf")));
      await waitFor(() => connection.messages.length === 1, { what: "an answer" });
      connections.push(connection);
    }
    await waitFor(() => connections[0]?.isClosed === true, { what: "the oldest to be closed" });
    expect(connections.map(({ isClosed }) => isClosed)).toEqual([true, false, false]);
  });

  test("the DNS plugin stops reading from a TCP client that does not read its answers", async () => {
    const { bench, port } = await startDns();
    const { socket, messages } = open(port);
    socket.pause();
    // A hundred megabytes, far beyond what the buffers of any system take.
    const questions = framed(...Array.from({ length: 1_000 }, () => questionOf("web.role.serf")));
    let [sent, quietRounds] = [0, 0];
    const send = (): void => {
      quietRounds = 0;
      for (; sent < 100_000_000; sent += questions.length) if (!socket.write(questions)) return;
    };
    socket.on("drain", send);
    send();
    // Rounds and not seconds: while the server works, none goes by.
    const isStalled = (): boolean => ++quietRounds > 20;
    await waitFor(isStalled, { what: "nothing more to be taken", deadlineMs: 100_000 });
    expect(sent).toBeLessThan(50_000_000);
    socket.resume();
    await waitFor(() => messages.length > 1000, { what: "the answers to be read" });
    socket.destroy();
    expect(bench.failure).toBeUndefined();
  });
});

describe("DNS listen addresses", () => {
  test.each(["tcp", "udp"])(
    "the DNS plugin fails to start and frees its other ports if a %s port is in use",
    async (protocol) => {
      const [taken, free] = [await sandbox.port(), await sandbox.port()];
      if (protocol === "tcp") {
        const server = createServer().listen(taken, loopback);
        await once(server, "listening");
        closes.push(() => server.close());
      } else {
        const socket = createSocket("udp4").bind(taken, loopback);
        await once(socket, "listening");
        closes.push(() => socket.close());
      }
      const listen = [`${loopback}:${free}`, `${loopback}:${taken}`];
      const bench = createPluginBench(plugin, { options: { listen } });
      await expect(bench.start()).rejects.toMatchObject({ code: "ADDRESS_IN_USE" });
      const again = await createPluginBench(plugin, { options: { listen: [listen[0]!] } }).start();
      await again.stop();
    },
  );

  test.skipIf(!hasIpv6)("the DNS plugin listens on IPv4 and IPv6 at the same port", async () => {
    const port = await sandbox.port();
    const bench = createPluginBench(plugin, {
      members,
      fileOptions: { listen: [`${loopback}:${port}`, `[::1]:${port}`] },
    });
    await bench.start();
    closes.push(() => bench.stop());
    const socket = createSocket("udp6");
    closes.push(() => new Promise<void>((resolve) => socket.close(() => resolve())));
    socket.send(questionOf("web1.node.serf"), port, "::1");
    const [bytes] = (await once(socket, "message")) as [Buffer];
    expect(read(bytes).data).toEqual(["10.0.0.1"]);
    const connection = open(port, "::1");
    connection.socket.write(framed(questionOf("web2.node.serf")));
    await waitFor(() => connection.messages.length === 1, { what: "an answer" });
    expect(connection.messages[0]?.data).toEqual(["10.0.0.2"]);
  });

  test("the DNS plugin fails to start on an address that the machine does not have", async () => {
    const bench = createPluginBench(plugin, { options: { listen: ["192.0.2.1"] } });
    await expect(bench.start()).rejects.toThrow("192.0.2.1:8600: this machine has no such address");
  });
});

test.each([
  [{ zone: "a b" }, 'zone: "a b" is no name'],
  [{ zone: "x".repeat(41) }, "at most 40 bytes"],
  [{ listen: ["localhost"] }, 'listen: "localhost" is no IP address'],
  [{ listen: ["127.0.0.1:0"] }, "listen: port 0"],
  [{ clients: ["10.0.0.0/40"] }, 'clients: "10.0.0.0/40" is no network'],
  [{ resolvers: ["10.0.0.1:99999"] }, 'resolvers: "10.0.0.1:99999" is no IP address'],
])("the DNS plugin rejects the options %j", (fileOptions, problem) => {
  expect(() => createPluginBench(plugin, { fileOptions })).toThrow(problem);
});

test("a failed member keeps its service and node names in DNS while its service port answers", async () => {
  const port = await sandbox.port();
  const bench = createPluginBench(plugin, {
    members: [1, 2].map((n) => ({
      name: `b${n}`,
      address: `10.0.1.${n}`,
      tags: { "svc.api": "80" },
      status: "failed",
    })),
    fileOptions: { listen: [`${loopback}:${port}`] },
    connect: (address, asked) => (asked === 80 && address === "10.0.1.1" ? "accepted" : "silent"),
  });
  await bench.start();
  closes.push(() => bench.stop());
  expect((await askUdp(port, questionOf("api.service.serf"))).data).toEqual(["10.0.1.1"]);
  expect((await askUdp(port, questionOf("b1.node.serf"))).data).toEqual(["10.0.1.1"]);
  expect((await askUdp(port, questionOf("b2.node.serf"))).data).toEqual([]);
});
