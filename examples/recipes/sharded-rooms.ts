/**
 * Rooms whose state is kept by one worker each. When workers come or go, the former owner hands a room over.
 *
 * Workers learn of a change at different times, and each side of a partition has an owner. So two workers can hold parts
 * of a room for a moment. The state is a set, which they can merge in any order and more than once. The rooms of a
 * worker that crashes are lost: keep what must last in a database.
 */

import { defineCall, type SerfNode } from "serf-ts";

const addUsers = defineCall<{ room: string; users: string[] }>("rooms.add-users");
const listUsers = defineCall<string, string[]>("rooms.list-users");
const handOverEveryMs = 1_000;

/** Any node can call these two. The `key` takes the call to the room's owner. */
export async function enter(node: SerfNode, room: string, user: string): Promise<void> {
  await addUsers.call(node.service("rooms"), { room, users: [user] }, { key: room });
}

export async function usersIn(node: SerfNode, room: string): Promise<string[]> {
  return listUsers.call(node.service("rooms"), room, { key: room });
}

/** Makes the node a worker once it has joined. Await the returned function before the node leaves. */
export async function serveRooms(node: SerfNode): Promise<() => Promise<void>> {
  // Until it has joined, this worker cannot know who owns a room.
  await node.joined;
  const service = node.service("rooms");
  const rooms = new Map<string, ReadonlySet<string>>();
  const add = (room: string, users: readonly string[]) =>
    rooms.set(room, new Set([...(rooms.get(room) ?? []), ...users]));

  const handOver = async (room: string): Promise<void> => {
    const [instance] = service.ownersOf(room);
    const owner = instance?.program ?? instance?.node;
    if (owner === undefined || owner === node.localMember.name) return;
    const users = [...rooms.get(room)!];
    rooms.delete(room);
    await addUsers.callMember(node, owner, { room, users }).catch(() => add(room, users));
  };
  const handOverAll = () => Promise.all([...rooms.keys()].map(handOver));

  addUsers.serve(node, ({ room, users }) => void add(room, users));
  listUsers.serve(node, (room) => [...(rooms.get(room) ?? [])].sort());
  const stopFollowing = service.onChange(handOverAll);
  // For the calls of nodes that learn of a change later, and for handovers that have failed.
  const timer = setInterval(handOverAll, handOverEveryMs).unref();
  const instance = await node.provide({ name: "rooms" });

  return async () => {
    await instance.drain();
    clearInterval(timer);
    stopFollowing();
    await handOverAll();
  };
}
