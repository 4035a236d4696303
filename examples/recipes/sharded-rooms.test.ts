import assert from "node:assert/strict";
import { test } from "node:test";
import { createTestCluster } from "serf-ts/testing";
import { enter, serveRooms, usersIn } from "./sharded-rooms.ts";

const rooms = Array.from({ length: 20 }, (_, index) => `room-${index}`);

test("rooms keep their users when a worker is added, and when one stops", async () => {
  await using cluster = await createTestCluster({ nodes: [{ nodeName: "app" }, { nodeName: "a" }, { nodeName: "b" }] });
  const [app, a, b] = cluster.nodes;
  const expectRooms = async (owners: string[]) => {
    await cluster.advance(1_000);
    assert.deepEqual([...new Set(rooms.map((room) => app.service("rooms").ownersOf(room)[0]?.node))].sort(), owners);
    for (const room of rooms) assert.deepEqual(await usersIn(app, room), [`guest of ${room}`]);
  };

  const stopA = await serveRooms(a);
  for (const room of rooms) await enter(app, room, `guest of ${room}`);
  await serveRooms(b);
  await expectRooms(["a", "b"]);
  await stopA();
  await a.leave();
  await expectRooms(["b"]);
});

test("a worker that has not joined does not report a room as empty", async () => {
  await using cluster = await createTestCluster({ nodes: 1 });
  await serveRooms(cluster.nodes[0]);
  await enter(cluster.nodes[0], "lobby", "Ada");
  const late = await cluster.createSerf({ join: cluster.addresses });
  cluster.partition([late]);
  const serving = serveRooms(late);
  await assert.rejects(usersIn(late, "lobby"), { code: "NO_INSTANCE" });
  cluster.heal();
  await serving;
  await cluster.advance(5_000);
  assert.deepEqual(await usersIn(late, "lobby"), ["Ada"]);
});
