/** Decides whether members can connect to a node, from the answers to the node's dial-back requests. */

/**
 * - `reached`: the member has connected to the gossip port or to a service.
 * - `failed`: the member could connect to none of these ports.
 * - `unclear`: either side was too slow or too busy, or the address is right and the node has no service to try.
 * - `probes`: HashiCorp Serf. It has no dial-back, but each of its probes tries UDP and TCP.
 * - `unable`: the member has no dial-back, and may probe over a stream that this node opened. Or this node cannot
 *   connect to the member, as when many members have the same wrong set-up.
 */
export type DialBackResult = "reached" | "failed" | "unclear" | "probes" | "unable";

/** The answers of one round, by member. */
export type Round = ReadonlyMap<string, DialBackResult>;

/**
 * True if two rounds in a row had failures, and no member reached the node. A single member may be behind a firewall of
 * its own. So two members must fail, unless all other members, or the rest of a full round, answered "probes". The
 * probes of those members would have arrived if the node were reachable.
 */
export function isUnreachable(before: Round, last: Round, otherMembers: number): boolean {
  const namesWith = (wanted: DialBackResult) =>
    new Set([...before, ...last].flatMap(([name, answer]) => (answer === wanted ? [name] : []))).size;
  if (namesWith("reached") > 0 || !hasFailure(before) || !hasFailure(last)) return false;
  // Members that were asked and did not answer may be the ones that can connect.
  if (namesWith("unclear") >= namesWith("failed")) return false;
  return (
    namesWith("failed") >= 2 || namesWith("failed") + namesWith("probes") >= Math.min(otherMembers, membersPerRound)
  );
}

export function hasFailure(round: Round): boolean {
  return [...round.values()].includes("failed");
}

/** The number of members that a node asks at once, after the first member asked has failed to connect. */
export const membersPerRound = 5;
