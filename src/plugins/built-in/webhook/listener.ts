/** The HTTP server that accepts requests for events and queries, and passes them to receiver.ts. */

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { formatEndpoint } from "../../../base/address.ts";
import { shareOpenFiles } from "../../system.ts";
import type { Endpoint } from "../../text/endpoint.ts";
import type { WebhookOptions } from "./options.ts";
import { errorReply, type Receiver, type Reply } from "./receiver.ts";

export interface HttpListener {
  /** The address of the server, such as "127.0.0.1:7380". */
  readonly address: string;
  close(): Promise<void>;
}

const connectionsMax = 256;
/** The time limit for a whole request. It disconnects clients that send very slowly. */
const requestMsMax = 10_000;
const checkEveryMs = 2000;

const limits = {
  requestTimeout: requestMsMax,
  headersTimeout: requestMsMax,
  connectionsCheckingInterval: checkEveryMs,
  // A proxy may forward an HTTP/1.0 request without a Host header, and the receiver does not need that header.
  requireHostHeader: false,
};

/** Starts the server. Rejects if it cannot listen. */
export async function listenByHttp(
  { host, port }: Endpoint,
  receiver: Receiver,
  { bodyBytesMax, tlsCert, tlsKey }: WebhookOptions,
  log: (line: string) => void,
): Promise<HttpListener> {
  const tls = tlsCert === "" ? undefined : { cert: readFileSync(tlsCert), key: readFileSync(tlsKey) };
  const server = tls ? createTlsServer({ ...limits, ...tls, handshakeTimeout: requestMsMax }) : createServer(limits);
  // Track the sockets for `close`. Node's `closeAllConnections` would miss those still in the TLS handshake.
  const sockets = new Set<Socket>();
  server.on("connection", (socket: Socket) => sockets.add(socket.once("close", () => sockets.delete(socket))));
  server.on("request", (request, response) => {
    void serve(receiver, request, bodyBytesMax)
      .then((reply) => {
        log(`${request.socket.remoteAddress} ${request.method} ${JSON.stringify(request.url)}: ${reply.status}`);
        send(response, reply);
      })
      // The connection has closed, so the reply cannot be sent.
      .catch(() => response.destroy());
  });
  server.maxConnections = Math.min(connectionsMax, shareOpenFiles().ofPlugin);
  server.listen(port, host);
  await once(server, "listening");
  const bound = server.address() as AddressInfo;
  return {
    address: formatEndpoint(bound),
    close: async () => {
      server.close();
      for (const socket of sockets) socket.destroy();
      await once(server, "close");
    },
  };
}

async function serve(receiver: Receiver, request: IncomingMessage, bodyBytesMax: number): Promise<Reply> {
  const { method = "", url = "", headers, socket } = request;
  const decision = receiver.admit({
    method,
    target: url,
    authorization: headers.authorization ?? "",
    contentType: headers["content-type"] ?? "",
    address: socket.remoteAddress ?? "",
  });
  if ("status" in decision) return decision;
  const body = await readBody(request, bodyBytesMax);
  if (body === undefined) return errorReply(413, "BODY_TOO_LARGE", `a body has at most ${bodyBytesMax} bytes here`);
  return receiver.perform(decision, body);
}

/** Returns undefined if the body is too long. Rejects if the connection ends early. */
async function readBody(request: IncomingMessage, bytesMax: number): Promise<Uint8Array | undefined> {
  if (Number(request.headers["content-length"] ?? 0) > bytesMax) return undefined;
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  // Do not use for-await: leaving the loop early would close the connection before the reply.
  return new Promise((resolve, reject) => {
    request.on("data", (chunk: Uint8Array) => {
      bytes += chunk.length;
      if (bytes > bytesMax) resolve(undefined);
      else chunks.push(chunk);
    });
    request.on("end", () => resolve(Buffer.concat(chunks)));
    request.on("error", reject);
    request.on("close", () => reject(new Error("the connection ended")));
  });
}

function send(response: ServerResponse, { status, headers = {}, body }: Reply): void {
  const bytes = Buffer.from(`${JSON.stringify(body)}\n`);
  // Close the connection after refusing a request, instead of reading the rest of its body.
  const isCut = !response.req.complete;
  response.writeHead(status, {
    "Content-Type": "application/json",
    "Content-Length": bytes.length,
    "Cache-Control": "no-store",
    "X-Content-Type-Options": "nosniff",
    ...(isCut && { Connection: "close" }),
    ...headers,
  });
  response.end(bytes);
}
