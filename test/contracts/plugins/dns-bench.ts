/** The plugin dns on a bench with real sockets, and a client that reads its answers. */

import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { connect } from "node:net";
import { decode, encode, type RecordType, type StringAnswer } from "dns-packet";
import { plugin } from "../../../src/plugins/built-in/dns/index.ts";
import { type BenchMember, createPluginBench, type PluginBench } from "../../../src/plugins/index.ts";
import { loopback } from "../../support/network/loopback.ts";
import { Sandbox } from "../../support/sandbox.ts";

export const sandbox = new Sandbox();
/** Called in reverse order by `closeAll`. */
export const closes: (() => unknown)[] = [];

/** To be called after all tests of a file. */
export async function closeAll(): Promise<void> {
  for (const close of closes.splice(0).reverse()) await close();
  await sandbox.close();
}

export const members: readonly BenchMember[] = [
  { name: "web1", address: "10.0.0.1", tags: { role: "web", port: "80" } },
  { name: "web2", address: "10.0.0.2", tags: { role: "web", port: "80" } },
];

interface Running {
  readonly bench: PluginBench;
  readonly port: number;
}

export async function startDns(fileOptions: Readonly<Record<string, unknown>> = {}): Promise<Running> {
  const port = await sandbox.port();
  const bench = createPluginBench(plugin, {
    members,
    fileOptions: { listen: [`${loopback}:${port}`], ...fileOptions },
  });
  await bench.start();
  closes.push(() => bench.stop());
  return { bench, port };
}

export function questionOf(name: string, id = 7, type: RecordType = "A"): Buffer {
  return encode({ type: "query", id, flags: 0x0100, questions: [{ name, type }] });
}

export function framed(...messages: readonly Buffer[]): Buffer {
  return Buffer.concat(messages.flatMap((message) => [Buffer.of(message.length >> 8, message.length & 255), message]));
}

export async function udpSocket(): Promise<UdpSocket> {
  const socket = createSocket("udp4");
  closes.push(() => new Promise<void>((resolve) => socket.close(() => resolve())));
  socket.bind(0, loopback);
  await once(socket, "listening");
  return socket;
}

/** One question over UDP. */
export async function askUdp(port: number, question: Buffer) {
  const socket = await udpSocket();
  socket.send(question, port, loopback);
  const [bytes] = (await once(socket, "message")) as [Buffer];
  return read(bytes);
}

export function read(bytes: Buffer) {
  const message = decode(bytes) as ReturnType<typeof decode> & { rcode: string };
  const data = (message.answers ?? []).map((answer) => (answer as StringAnswer).data).sort();
  return { id: message.id, rcode: message.rcode, data, isTruncated: message.flag_tc };
}

/** A connection and the messages that come over it. */
export function open(port: number, host = loopback) {
  const socket = connect({ port, host, allowHalfOpen: true });
  closes.push(() => socket.destroy());
  const messages: ReturnType<typeof read>[] = [];
  let pending = Buffer.alloc(0);
  const state = { socket, messages, isClosed: false };
  socket.on("data", (bytes) => {
    pending = Buffer.concat([pending, bytes]);
    while (pending.length >= 2 && pending.length >= 2 + pending.readUInt16BE(0)) {
      const end = 2 + pending.readUInt16BE(0);
      messages.push(read(pending.subarray(2, end)));
      pending = pending.subarray(end);
    }
  });
  socket.on("error", () => undefined);
  socket.on("end", () => socket.end());
  socket.on("close", () => {
    state.isClosed = true;
  });
  return state;
}
