/** A Socket.IO adapter without a broker: each server keeps a stream to every member with the tag `socket.io`. */

import { pipeline } from "node:stream/promises";
import { Packr, UnpackrStream } from "msgpackr";
import type { MemberStream, SerfNode } from "serf-ts";
import type { Namespace } from "socket.io";
import {
  type Adapter,
  ClusterAdapter,
  type ClusterMessage,
  type ClusterResponse,
  MessageType,
} from "socket.io-adapter";

const service = "socket.io";
const format = { useRecords: false, useToJSON: true, variableMapSize: true };
const packr = new Packr(format);
/** `emit` cannot wait. A server that falls this far behind loses messages, as a slow subscriber of Redis does. */
const backlogBytesMax = 32 * 1024 * 1024;

type Message = ClusterMessage | ClusterResponse;

/** Returns the value for Socket.IO's option `adapter`. `lost` is called when messages for a server may be lost. */
export function createAdapter(node: SerfNode, lost: (error: Error) => void): typeof Adapter {
  const self = node.localMember.name;
  const send = createSender(node, lost);
  const receivers = new Map<string, (message: ClusterMessage) => void>();
  /** This server's questions, with the servers that have not answered. */
  const questions = new Map<string | undefined, { readonly question: Message; readonly awaited: Set<string> }>();

  node.serveStream(service, ({ stream }) => pipeline(stream, new UnpackrStream(format).on("data", receive)));
  node.on("member-leave", answerForGone).on("member-failed", answerForGone);

  function receive(message: Message): void {
    const { nsp, type, uid } = message;
    const isAnswer = type === MessageType.FETCH_SOCKETS_RESPONSE || type === MessageType.BROADCAST_CLIENT_COUNT;
    // A server that was taken for gone must not count twice.
    if (isAnswer && !questions.get(requestIdOf(message))?.awaited.delete(uid)) return;
    const receiver = receivers.get(nsp);
    const answer = receiver === undefined ? emptyAnswer(message, self) : undefined;
    if (answer !== undefined) send(answer, uid);
    receiver?.(message as ClusterMessage);
  }

  function answerForGone({ members }: { readonly members: readonly { readonly name: string }[] }): void {
    for (const { question, awaited } of questions.values())
      for (const { name } of members) if (awaited.has(name)) receive(emptyAnswer(question, name)!);
  }

  function awaitAnswers(question: Message, timeoutMs: number): void {
    const id = requestIdOf(question);
    if (id === undefined) return;
    questions.set(id, { question, awaited: new Set(otherServers(node)) });
    setTimeout(() => questions.delete(id), timeoutMs + 1_000).unref();
  }

  return class SerfAdapter extends ClusterAdapter {
    protected override readonly uid = self;

    constructor(namespace: Namespace) {
      super(namespace);
      receivers.set(namespace.name, (message) => this.onMessage(message));
    }

    override close(): void {
      receivers.delete(this.nsp.name);
    }

    override async serverCount(): Promise<number> {
      return 1 + otherServers(node).length;
    }

    protected async doPublish(message: ClusterMessage): Promise<string> {
      if (message.type === MessageType.FETCH_SOCKETS || message.type === MessageType.BROADCAST)
        awaitAnswers(message, message.data.opts.flags.timeout || 5_000);
      if (message.type !== MessageType.BROADCAST) send(message);
      else send({ ...message, data: { ...message.data, packet: asClientsGetIt(message.data.packet) } });
      return "";
    }

    protected async doPublishResponse(requester: string, response: ClusterResponse): Promise<void> {
      send(response, requester);
    }
  };
}

function otherServers(node: SerfNode): string[] {
  const servers = node.members().filter(({ status, tags }) => status === "alive" && service in tags);
  return servers.map(({ name }) => name).filter((name) => name !== node.localMember.name);
}

/** Returns a function that sends to one server, or to all. Messages of one turn of the event loop share a write. */
function createSender(node: SerfNode, lost: (error: Error) => void): (message: Message, to?: string) => void {
  const streams = new Map<string, Promise<MemberStream>>();
  const outbox: { readonly bytes: Buffer; readonly to: string | undefined }[] = [];

  function connect(name: string): Promise<MemberStream> {
    const fail = (error: Error) => {
      streams.delete(name);
      lost(error);
    };
    const opening = node.openStream(name, service);
    opening.then((stream) => stream.once("error", fail), fail);
    streams.set(name, opening);
    return opening;
  }

  function flush(): void {
    const messages = outbox.splice(0);
    for (const name of otherServers(node)) {
      const batch = Buffer.concat(messages.filter(({ to = name }) => to === name).map(({ bytes }) => bytes));
      const write = (stream: MemberStream) =>
        stream.writableLength < backlogBytesMax
          ? stream.write(batch)
          : stream.destroy(new Error(`${name} is too slow`));
      // `connect` reports a failure once, for all batches.
      if (batch.length > 0) (streams.get(name) ?? connect(name)).then(write, () => {});
    }
  }

  return (message, to) => {
    if (outbox.push({ bytes: packr.pack(message), to }) === 1) process.nextTick(flush);
  };
}

function requestIdOf(message: Message): string | undefined {
  return "data" in message ? (message.data as { requestId?: string }).requestId : undefined;
}

/** The answer of a server without sockets, if the message asks about sockets. */
function emptyAnswer(question: Message, uid: string): Message | undefined {
  const { nsp, type } = question;
  const requestId = requestIdOf(question);
  const answer =
    type === MessageType.FETCH_SOCKETS
      ? { type: MessageType.FETCH_SOCKETS_RESPONSE, data: { requestId, sockets: [] } }
      : type === MessageType.BROADCAST && requestId !== undefined
        ? { type: MessageType.BROADCAST_CLIENT_COUNT, data: { requestId, clientCount: 0 } }
        : undefined;
  return answer && ({ ...answer, nsp, uid } as Message);
}

/** Socket.IO sends JSON and binary data. MessagePack alone would skip `toJSON`, and send what that hides. */
function asClientsGetIt(given: unknown): unknown {
  if (typeof given !== "object" || given === null)
    return typeof given === "function" || typeof given === "symbol" ? undefined : given;
  if (given instanceof ArrayBuffer) return Buffer.from(given);
  if (ArrayBuffer.isView(given)) return Buffer.from(given.buffer, given.byteOffset, given.byteLength);
  const value: unknown = "toJSON" in given && typeof given.toJSON === "function" ? given.toJSON() : given;
  if (value instanceof String || value instanceof Number || value instanceof Boolean) return value.valueOf();
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return value;
  if (Array.isArray(value)) return value.map(asClientsGetIt);
  return Object.fromEntries(Object.entries(value).map(([key, entry]) => [key, asClientsGetIt(entry)]));
}
