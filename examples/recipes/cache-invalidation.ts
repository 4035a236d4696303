/** A local cache on each member, and a user event that removes an entry from all of them. */

import type { SerfNode } from "serf-ts";

const eventName = "cache-invalidate";

/** Removes the key from the cache of every member, this one included. */
export function invalidate(node: SerfNode, key: string): Promise<void> {
  return node.userEvent(eventName, key);
}

/**
 * Keeps the cache in step with the cluster until the node ends or the signal fires. If events may be lost, it empties the whole cache: a miss costs time, a stale entry is
 * wrong. Give entries a lifetime as well, because gossip is fast but promises no time.
 */
export async function followInvalidations(
  node: SerfNode,
  cache: Map<string, unknown>,
  options: { readonly signal?: AbortSignal; readonly waitingMax?: number } = {},
): Promise<void> {
  const failed = new Set<string>();
  let hasJoined = node.joinStatus.state === "joined";
  for await (const event of node.events(options)) {
    switch (event.kind) {
      case "user":
        if (event.name === eventName) cache.delete(event.payload.toString());
        break;
      case "missed": // This loop was too slow, and events were dropped.
        cache.clear();
        break;
      case "member-failed":
        for (const { name } of event.members) failed.add(name);
        break;
      case "member-join": // This node was not in the cluster yet, or the network was cut between that member and this one.
        if (event.members.some(({ name }) => failed.delete(name)) || !hasJoined) cache.clear();
        hasJoined = node.joinStatus.state === "joined";
        break;
    }
  }
}
