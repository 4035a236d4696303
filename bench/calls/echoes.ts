import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { Agent, request } from "node:https";
import { createSecureContext } from "node:tls";
import { compare, startNode, startServer, stopServers } from "./setup.ts";

/** Sends bytes to another process and back. Resolves with the number of suspicions. */
export async function benchEchoes(): Promise<number> {
  const args = "req -x509 -newkey rsa:2048 -nodes -keyout - -subj /CN=bench -addext subjectAltName=IP:127.0.0.1";
  const pem = execFileSync("openssl", args.split(" "), { encoding: "utf8", stdio: "pipe" });
  const server = await startServer("echo", pem);
  const { node, suspicions } = await startNode(server.address);
  // With the option `ca`, the agent would copy the certificate into a key of its pool at each request.
  const agent = new Agent({ keepAlive: true, secureContext: createSecureContext({ ca: pem }) });
  const call = (payload: Buffer) => node.call(`node-${server.child.pid}`, "echo", payload);
  const post = (payload: Buffer) =>
    new Promise<Buffer>((resolve, reject) => {
      const sent = request({ agent, host: "127.0.0.1", port: server.port, method: "POST" }, (response) => {
        const chunks: Buffer[] = [];
        response.on("data", (chunk) => chunks.push(chunk)).on("end", () => resolve(Buffer.concat(chunks)));
      });
      sent.on("error", reject).end(payload);
    });
  for (const payload of [randomBytes(100), randomBytes(50_000)]) {
    const sides = [call, post].map((echo) => async () => {
      assert(payload.equals(await echo(payload)));
      return 1;
    });
    for (const width of [1, 32]) await compare(`Calls of ${payload.length} bytes, ${width} at a time`, width, ...sides);
  }
  const count = suspicions() + (await stopServers([server]));
  await node.shutdown();
  return count;
}
