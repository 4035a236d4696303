import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { Agent, request } from "node:https";
import { createSecureContext } from "node:tls";
import { Client, credentials } from "@grpc/grpc-js";
import { compare, grpcEcho, startNode, startServer, stopServers } from "./setup.ts";
import { benchTyped } from "./typed.ts";

/** Sends bytes to another process and back. Resolves with the number of suspicions. */
export async function benchEchoes(): Promise<number> {
  const args =
    "req -x509 -newkey rsa:2048 -nodes -keyout - -subj /CN=bench -addext subjectAltName=IP:127.0.0.1,DNS:bench";
  const pem = execFileSync("openssl", args.split(" "), { encoding: "utf8", stdio: "pipe" });
  const server = await startServer("echo", pem);
  const { node, suspicions } = await startNode(server.address);
  // With the option `ca`, the agent would copy the certificate into a key of its pool at each request.
  const agent = new Agent({ keepAlive: true, secureContext: createSecureContext({ ca: pem }) });
  const call = (payload: Buffer) => node.call(`node-${server.child.pid}`, "echo", payload);
  const service = node.service("echo");
  const callService = (payload: Buffer) => service.call("echo", payload);
  const post = (payload: Buffer) =>
    new Promise<Buffer>((resolve, reject) => {
      const sent = request({ agent, host: "127.0.0.1", port: server.port, method: "POST" }, (response) => {
        const chunks: Buffer[] = [];
        response.on("data", (chunk) => chunks.push(chunk)).on("end", () => resolve(Buffer.concat(chunks)));
      });
      sent.on("error", reject).end(payload);
    });
  const grpc = new Client(`127.0.0.1:${server.grpcPort}`, credentials.createSsl(Buffer.from(pem)), {
    "grpc.ssl_target_name_override": "bench",
    "grpc.enable_http_proxy": 0,
    "grpc.enable_channelz": 0,
  });
  const invoke = (payload: Buffer) =>
    new Promise<Buffer>((resolve, reject) => {
      const { path, requestSerialize, responseDeserialize } = grpcEcho;
      grpc.makeUnaryRequest(path, requestSerialize, responseDeserialize, payload, (error, answer) =>
        error ? reject(error) : resolve(answer!),
      );
    });
  for (const payload of [randomBytes(100), randomBytes(50_000)]) {
    const side = (echo: (payload: Buffer) => Promise<Buffer>) => async () => {
      assert(payload.equals(await echo(payload)));
      return 1;
    };
    const references = { "`node:https`": side(post), gRPC: side(invoke) };
    for (const width of [1, 32]) {
      await compare(`calls of ${payload.length} bytes`, width, width, side(call), references);
      const byMember = { "calls by member": side(call) };
      // Five rounds vary by more than these two differ.
      await compare(`calls by service of ${payload.length} bytes`, width, width, side(callService), byMember, 31);
    }
  }
  await benchTyped(service);
  grpc.close();
  const count = suspicions() + (await stopServers([server]));
  await node.shutdown();
  return count;
}
