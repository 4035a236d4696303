/**
 * A leader without an election: the first living member by name.
 *
 * This is not a lock. Members learn of changes at different times, and during a partition each half has a leader of its own, so for a while two members act as
 * leader. Use it for work that may be done twice, such as refreshing a cache or sending statistics. For work that must be done once, use a lock of your database, or a
 * lease with a fencing token that the storage checks.
 */

import type { SerfNode } from "serf-ts";

/** The leader among the living members with this `role`, as `node` sees them. Waits for the join, because a starting node sees only itself. */
export async function leaderOf(node: SerfNode, role: string): Promise<string | undefined> {
  await node.joined;
  return firstWithRole(node, role);
}

function firstWithRole(node: SerfNode, role: string): string | undefined {
  const candidates = node.members().filter(({ status, tags }) => status === "alive" && tags["role"] === role);
  return candidates.map(({ name }) => name).sort()[0];
}

/**
 * Calls `changed` once the node has joined, and whenever it becomes the leader or stops being it, until the signal fires.
 * Create the node with the option `join`. Without that option, it is a cluster of its own, and leads immediately.
 */
export function watchLeadership(
  node: SerfNode,
  role: string,
  changed: (isLeader: boolean) => void,
  options: { readonly signal?: AbortSignal } = {},
): void {
  let wasLeader: boolean | undefined;
  const look = (): void => {
    if (options.signal?.aborted) return;
    const isLeader = node.state === "alive" && firstWithRole(node, role) === node.localMember.name;
    if (isLeader !== wasLeader) changed(isLeader);
    wasLeader = isLeader;
  };
  void node.joined.then(() => {
    for (const kind of ["member-join", "member-leave", "member-failed", "member-update"] as const)
      node.on(kind, look, options);
    node.on("ended", look, options);
    look();
  });
}
