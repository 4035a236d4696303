/** Asks a name server one question at a time. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect } from "node:net";
import { encode, type OptAnswer } from "dns-packet";
import { frame } from "../../src/plugins/built-in/dns/listeners.ts";
import { loopback } from "../../test/support/network/loopback.ts";

const limitMs = 30_000;

export function questionFor(name: string, type: "A" | "SRV"): Buffer {
  const edns = { type: "OPT", name: ".", udpPayloadSize: 1_232 } as OptAnswer;
  return encode({ type: "query", id: 1, questions: [{ name, type }], additionals: [edns] });
}

/** Resolves to the number of records in the last answer. */
export async function askByUdp(port: number, question: Buffer, times = 1): Promise<number> {
  const [socket, signal] = [createSocket("udp4"), AbortSignal.timeout(limitMs)];
  try {
    for (let left = times; ;) {
      socket.send(question, port, loopback);
      const [answer] = await once(socket, "message", { signal });
      if (--left === 0) return answer.readUInt16BE(6);
    }
  } finally {
    socket.close();
  }
}

/** The same, on one connection. */
export async function askByTcp(port: number, question: Buffer, times = 1): Promise<number> {
  const socket = connect({ port, host: loopback, noDelay: true, signal: AbortSignal.timeout(limitMs) });
  let [answer, left] = [Buffer.alloc(0), times];
  socket.write(frame(question));
  for await (const chunk of socket) {
    answer = Buffer.concat([answer, chunk]);
    if (answer.length < 2 || answer.length < 2 + answer.readUInt16BE(0)) continue;
    if (--left === 0) return answer.readUInt16BE(8);
    answer = Buffer.alloc(0);
    socket.write(frame(question));
  }
  throw new Error("The name server has closed the connection");
}
