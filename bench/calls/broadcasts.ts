import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { tmpdir } from "node:os";
import { io, type Socket } from "socket.io-client";
import { Sandbox } from "../../test/support/sandbox.ts";
import { waitFor } from "../../test/support/wait-for.ts";
import { type BenchServer, compare, startServer, stopServers } from "./setup.ts";

/** Broadcasts 500 bytes to a client on each of three servers. Resolves with the number of suspicions. */
export async function benchBroadcasts(): Promise<number> {
  if (spawnSync("redis-server", ["--version"]).status !== 0) {
    console.log("| Socket.IO: skipped, because redis-server is not installed | | | | |");
    return 0;
  }
  const sandbox = new Sandbox();
  const port = String(await sandbox.port());
  const redis = spawn("redis-server", ["--bind", "127.0.0.1", "--port", port, "--save", ""], {
    cwd: tmpdir(),
    stdio: "ignore",
  });
  process.once("exit", () => redis.kill());
  const first = await startServer("serf");
  const ours = [first, await startServer("serf", first.address), await startServer("serf", first.address)];
  const reference = await Promise.all(ours.map(() => startServer("redis", port)));
  const clients = [await connect(ours), await connect(reference)];
  for (const count of [1, 200])
    await compare("Socket.IO broadcasts", count, 1, () => burst(clients[0]!, count), {
      Redis: () => burst(clients[1]!, count),
    });
  const suspicions = await stopServers([...ours, ...reference]);
  await sandbox.close();
  return suspicions;
}

async function connect(servers: readonly BenchServer[]): Promise<Socket[]> {
  const clients = servers.map(({ port }) => io(`http://127.0.0.1:${port}`, { transports: ["websocket"] }));
  for (const client of clients)
    await waitFor(async () => (await client.emitWithAck("servers")) === servers.length, { what: "all servers" });
  return clients;
}

/** Resolves when every client has every message, in order. */
async function burst(clients: readonly Socket[], count: number): Promise<number> {
  const deadline = setTimeout(() => assert.fail("a broadcast was lost"), 30_000);
  const receive = (client: Socket) =>
    new Promise((resolve) => {
      let next = 0;
      client.on("message", (index) => {
        assert.equal(index, next++);
        if (next === count) resolve(client.off("message"));
      });
    });
  clients[0]!.emit("burst", count);
  await Promise.all(clients.map(receive));
  clearTimeout(deadline);
  return count;
}
