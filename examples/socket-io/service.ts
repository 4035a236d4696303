/**
 * A Socket.IO server whose rooms span all copies of this service.
 * Settings come from the environment: NAME, PORT (for HTTP), BIND (address:port), JOIN (addresses, with commas) and
 * KEY (from `serf keygen`).
 */

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { createSerf } from "serf-ts";
import { Server } from "socket.io";
import { createAdapter } from "./adapter.ts";

const { NAME = "a", PORT = "8081", BIND = "127.0.0.1:7946", JOIN, KEY } = process.env;
const node = await createSerf({
  nodeName: NAME,
  bind: BIND,
  join: JOIN ? JOIN.split(",") : [],
  memberlist: { keys: KEY ? [Buffer.from(KEY, "base64")] : [] },
  tags: { "socket.io": "1" },
});
const server = createServer();
const io = new Server(server, { adapter: createAdapter(node, (error) => console.log(`${NAME}: ${error.message}`)) });

io.on("connection", (socket) => {
  const room = String(socket.handshake.query["room"]);
  socket.data = NAME;
  void socket.join(room);
  socket.on("say", (message) => io.to(room).emit("said", message));
  socket.on("introduce", () => {
    const user = { server: NAME, token: "secret", toJSON: () => ({ server: NAME, since: new Date(0) }) };
    io.to(room).emit("said", user);
  });

  const answer = (event: string, work: () => Promise<unknown>) =>
    socket.on(event, (reply) => {
      if (typeof reply === "function") work().then(reply, (error) => reply({ error: error.message }));
    });
  answer("poll", () => io.to(room).timeout(10_000).emitWithAck("vote"));
  answer("servers", async () => (await io.in(room).fetchSockets()).map(({ data }) => data));
});

await node.joined;
server.listen(Number(PORT), "127.0.0.1", () => {
  const { address, port } = node.localMember;
  console.log(`${NAME}: http://127.0.0.1:${(server.address() as AddressInfo).port}, cluster at ${address}:${port}`);
});
process.once("SIGTERM", () => {
  void io.close();
  void node.leave();
});
