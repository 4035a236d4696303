/** A server of the benchmark: `echo PEM`, or Socket.IO with `serf SEED` or `redis PORT`. */

import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { Server as GrpcServer, ServerCredentials, type sendUnaryData } from "@grpc/grpc-js";
import { createAdapter as createRedisAdapter } from "@socket.io/redis-adapter";
import { Redis } from "ioredis";
import { Server } from "socket.io";
import { createAdapter } from "../../examples/socket-io/adapter.ts";
import { grpcEcho, startNode } from "./setup.ts";
import { serveTyped } from "./typed.ts";

const [role, argument = ""] = process.argv.slice(2);
const { node, address, suspicions } = await startNode(role === "serf" ? argument : "");
const server = role === "echo" ? serveEchoes() : serveBroadcasts();
await once(server.listen(0, "127.0.0.1"), "listening");
process.on("message", () => process.send!(suspicions())).on("disconnect", () => process.exit(0));
if (role === "echo") await node.provide({ name: "echo" });
const grpcPort = role === "echo" ? await serveGrpc() : 0;
process.send!({ address, grpcPort, port: (server.address() as AddressInfo).port });

function serveEchoes() {
  node.serve("echo", ({ payload }) => payload);
  serveTyped(node);
  return createHttpsServer({ key: argument, cert: argument, keepAliveTimeout: 60_000 }, (request, response) => {
    const chunks: Buffer[] = [];
    request.on("data", (chunk) => chunks.push(chunk)).on("end", () => response.end(Buffer.concat(chunks)));
  });
}

function serveGrpc(): Promise<number> {
  const grpc = new GrpcServer({ "grpc.enable_channelz": 0 });
  const echo = ({ request }: { request: Buffer }, done: sendUnaryData<Buffer>) => done(null, request);
  grpc.addService({ echo: grpcEcho }, { echo });
  const pem = Buffer.from(argument);
  const tls = ServerCredentials.createSsl(null, [{ private_key: pem, cert_chain: pem }]);
  return new Promise((resolve, reject) =>
    grpc.bindAsync("127.0.0.1:0", tls, (error, port) => (error ? reject(error) : resolve(port))),
  );
}

function serveBroadcasts() {
  const redis = () => new Redis(Number(argument), "127.0.0.1");
  // The clients notice lost messages.
  const adapter = role === "serf" ? createAdapter(node, () => {}) : createRedisAdapter(redis(), redis());
  const http = createServer();
  const io = new Server(http, { adapter });
  io.on("connection", (socket) => {
    socket.on("servers", async (reply) => reply(await io.sockets.adapter.serverCount()));
    socket.on("burst", (count) => {
      for (let index = 0; index < count; index++) io.emit("message", index, "x".repeat(500));
    });
  });
  return http;
}
