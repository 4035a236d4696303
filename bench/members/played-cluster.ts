/** Plays many members for one real agent. They answer its pings and push/pulls as HashiCorp Serf agents do. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { emptyBytes } from "../../src/base/bytes.ts";
import { isRejected } from "../../src/base/rejected.ts";
import { encodeTags } from "../../src/serf/members/tags.ts";
import { encodePushPull } from "../../src/serf/push-pull-message.ts";
import { encodeMessage } from "../../src/wire/codecs.ts";
import { compress } from "../../src/wire/compression.ts";
import { createLabel } from "../../src/wire/label.ts";
import type { AddressForm, NodeStateRecord } from "../../src/wire/messages.ts";
import { openPacket } from "../../src/wire/packet-envelope.ts";
import { encodeStateExchange } from "../../src/wire/state-exchange.ts";
import { StreamDecoder } from "../../src/wire/stream-decoder.ts";
import { createVersionVector } from "../../src/wire/versions.ts";

const port = 8946;
const pingIntervalMs = 20;
/** A ping is shorter. The agent's state is not decoded, because that would delay this process's own measurements. */
const pingBytesMax = 200;
const plain = { label: createLabel(""), keys: [], verifyIncoming: true };
const versions = createVersionVector(2, { min: 2, max: 5, current: 5 });
const ackOf = (sequence: number) => encodeMessage({ kind: "ack", sequence, payload: emptyBytes });

/** It listens on all addresses, so it needs a network of its own. */
export class PlayedCluster {
  readonly address = `127.1.0.1:${port}`;
  /** The number of push/pulls that the agent has begun. */
  pushPullCount = 0;
  private readonly records: NodeStateRecord[];
  private readonly agentPort: number;
  private readonly state: Uint8Array;
  private readonly udp = createSocket({ type: "udp4", recvBufferSize: 4 << 20 }).bind(port);
  private readonly tcp = createServer((socket) => this.answer(socket)).listen(port);
  private readonly unanswered = new Map<number, number>();
  private sequence = 0;
  private slowestMs = 0;

  constructor(count: number, agentPort: number, form: AddressForm) {
    this.agentPort = agentPort;
    this.records = Array.from({ length: count }, (_, index) => ({ ...recordOf(index, 1), ...form }));
    this.state = compress(encodeState(this.records));
    this.udp.on("message", (packet, from) =>
      openPacket(packet, plain, (message) => {
        if (message.kind === "ping") this.udp.send(ackOf(message.sequence), from.port, from.address);
        if (message.kind === "ack") this.recordAck(message.sequence);
      }),
    );
  }

  /** Gives the agent the state of all members, and waits for its own. */
  async pushPull(): Promise<void> {
    const socket = connect(this.agentPort, "127.0.0.1");
    socket.write(this.state);
    await once(socket.resume(), "close");
  }

  /** Announces a new value of a member's tag `build`. */
  changeTag(turn: number): void {
    const index = turn % this.records.length;
    const before = this.records[index]!;
    const record = { ...before, ...recordOf(index, before.incarnation + 1) };
    this.records[index] = record;
    this.udp.send(encodeMessage({ ...record, kind: "alive", node: record.name }), this.agentPort, "127.0.0.1");
  }

  /** Pings the agent during `work`, and returns its slowest answer. One that is still missing counts too. */
  async slowestPingMs(work: () => Promise<unknown>): Promise<number> {
    this.slowestMs = 0;
    const timer = setInterval(() => this.ping(), pingIntervalMs);
    await work().finally(() => clearInterval(timer));
    for (const sequence of this.unanswered.keys()) this.recordAck(sequence);
    return this.slowestMs;
  }

  close(): void {
    this.udp.close();
    this.tcp.close();
  }

  private ping(): void {
    const sequence = ++this.sequence;
    const ping = encodeMessage({ kind: "ping", sequence, node: "", sourceAddress: "", sourcePort: 0, sourceNode: "" });
    this.unanswered.set(sequence, performance.now());
    this.udp.send(ping, this.agentPort, "127.0.0.1");
  }

  private recordAck(sequence: number): void {
    this.slowestMs = Math.max(this.slowestMs, performance.now() - (this.unanswered.get(sequence) ?? Infinity));
    this.unanswered.delete(sequence);
  }

  private answer(socket: Socket): void {
    socket.on("error", () => undefined);
    socket.once("data", (first: Buffer) => {
      const decoder = new StreamDecoder(plain);
      if (first.length <= pingBytesMax) decoder.push(first);
      const message = decoder.next();
      const isPing = message !== undefined && !isRejected(message) && message.kind === "ping";
      if (!isPing) this.pushPullCount += 1;
      socket.write(isPing ? ackOf(message.sequence) : this.state);
    });
  }
}

function recordOf(index: number, incarnation: number): NodeStateRecord {
  return {
    name: `web-${index}.zone-${index % 3}.example`,
    address: `127.1.${Math.floor(index / 250)}.${(index % 250) + 1}`,
    port,
    meta: encodeTags({ build: String(incarnation), role: "web", zone: `zone-${index % 3}` }, 5),
    incarnation,
    state: "alive",
    versions,
  };
}

function encodeState(nodes: readonly NodeStateRecord[]): Uint8Array {
  const userState = encodePushPull({
    kind: "push-pull",
    lamportTime: 2,
    statusTimes: new Map(nodes.map(({ name }) => [name, 1])),
    leftMembers: [],
    eventTime: 1,
    events: [],
    queryTime: 1,
    eventSums: emptyBytes,
  });
  return encodeStateExchange({ join: false, nodes, userState });
}
