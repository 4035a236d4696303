/** A Socket.IO adapter without a broker: each server keeps a stream to every member with the tag `socket.io`. */

import { pipeline } from "node:stream/promises";
import { Packr, UnpackrStream } from "msgpackr";
import type { MemberStream, SerfNode } from "serf-ts";
import type { Namespace } from "socket.io";
import { type Adapter, ClusterAdapter, type ClusterMessage, type ClusterResponse } from "socket.io-adapter";

const service = "socket.io";
const format = { useRecords: false, useToJSON: true, variableMapSize: true };
const packr = new Packr(format);
/** `emit` cannot wait. A server that falls this far behind loses messages, as a slow subscriber of Redis does. */
const backlogBytesMax = 32 * 1024 * 1024;

/** Returns the value for Socket.IO's option `adapter`. `lost` is called when messages for a server may be lost. */
export function createAdapter(node: SerfNode, lost: (error: Error) => void): typeof Adapter {
  const self = node.localMember.name;
  const receivers = new Map<string, (message: ClusterMessage) => void>();
  const streams = new Map<string, Promise<MemberStream>>();
  const outbox: { readonly bytes: Buffer; readonly to: string | undefined }[] = [];

  node.serveStream(service, ({ stream }) => {
    const messages = new UnpackrStream(format).on("data", (message) => receivers.get(message.nsp)?.(message));
    return pipeline(stream, messages);
  });

  const servers = () =>
    node.members().filter(({ name, status, tags }) => name !== self && status === "alive" && service in tags);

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

  /** Messages of one turn of the event loop share a write. */
  function send(message: ClusterMessage | ClusterResponse, to?: string): void {
    if (outbox.push({ bytes: packr.pack(message), to }) === 1) process.nextTick(flush);
  }

  function flush(): void {
    const messages = outbox.splice(0);
    for (const { name } of servers()) {
      const batch = Buffer.concat(messages.filter(({ to = name }) => to === name).map(({ bytes }) => bytes));
      const write = (stream: MemberStream) =>
        stream.writableLength < backlogBytesMax
          ? stream.write(batch)
          : stream.destroy(new Error(`${name} is too slow`));
      // `connect` reports a failure once, for all batches.
      if (batch.length > 0) (streams.get(name) ?? connect(name)).then(write, () => {});
    }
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
      return 1 + servers().length;
    }

    protected async doPublish(message: ClusterMessage): Promise<string> {
      send(message);
      return "";
    }

    protected async doPublishResponse(requester: string, response: ClusterResponse): Promise<void> {
      send(response, requester);
    }
  };
}
