/** Runs the example and checks what its README says. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { io } from "socket.io-client";
import { type Copy, startCopy } from "../shared/copies.ts";
import { eventually } from "../shared/hosts.ts";

function connect({ name, url }: Copy, room: string) {
  const socket = io(url, { query: { room }, transports: ["websocket"], forceNew: true, reconnection: false });
  const heard: unknown[] = [];
  socket.on("said", (message) => heard.push(message)).on("vote", (reply) => reply(name));
  const ask = async (event: string) => (await socket.timeout(20_000).emitWithAck(event)).sort();
  return { name, socket, heard, ask };
}

/** Checks `fetchSockets`, acknowledgements, binary data and order, from each client of a room. */
async function checkRoom(...clients: ReturnType<typeof connect>[]): Promise<void> {
  const names = clients.map(({ name }) => name);
  for (const { ask, socket } of clients) {
    await eventually(`a room on ${names}`, async () => assert.deepEqual(await ask("servers"), names));
    assert.deepEqual(await ask("poll"), names);
    const messages = [
      { file: randomBytes(200_000) },
      ...Array.from({ length: 200 }, (_, index) => `${index}`.padEnd(500)),
    ];
    for (const message of messages) socket.emit("say", message);
    await eventually("all messages", () => clients.every(({ heard }) => heard.length >= messages.length));
    for (const { heard } of clients) assert.deepEqual(heard.splice(0), messages);
  }
}

const a = await startCopy("a");
const [b, c] = await Promise.all([startCopy("b", { JOIN: a.address }), startCopy("c", { JOIN: a.address })]);
const [onB, onC, outsider] = [connect(b, "blue"), connect(c, "blue"), connect(c, "green")];
await checkRoom(outsider);
await checkRoom(connect(a, "blue"), onB, onC);

// The others lose nothing while a server dies.
a.child.kill("SIGKILL");
onB.socket.emit("say", "still here");
await eventually("a message after the kill", () => onB.heard.length > 0 && onC.heard.length > 0);
assert.deepEqual([onB.heard.pop(), onC.heard.pop()], ["still here", "still here"]);

const d = await startCopy("d", { JOIN: b.address });
const onD = connect(d, "blue");
await checkRoom(onB, onC, onD);

// Values with `toJSON` look the same on all servers.
onB.socket.emit("introduce");
await eventually("an introduction", () => [onB, onC, onD].every(({ heard }) => heard.length > 0));
for (const { heard } of [onB, onC, onD])
  assert.deepEqual(heard.splice(0), [{ server: "b", since: "1970-01-01T00:00:00.000Z" }]);

// `fetchSockets` never fails while a server leaves.
d.child.kill("SIGTERM");
while (d.child.exitCode === null) assert.deepEqual((await onB.ask("servers")).slice(0, 2), ["b", "c"]);
assert.deepEqual(outsider.heard, []);
process.exit(0);
