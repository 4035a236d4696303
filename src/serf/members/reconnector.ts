import type { Random } from "../../base/host.ts";
import type { SerfMember } from "./member.ts";

/**
 * Chooses a failed member to try now, if any. A node tries with the probability failed / alive, and then a random
 * failed member. So all nodes together try each failed member about once per interval.
 *
 * A node of another cluster at a member's address can lead to a merge while that member is listed as alive, and for
 * about a minute after its failure. Later it must also have the name of such a member. With a key or a label, a
 * restarted agent joins any node that answers at an address in its snapshot.
 */
export function decideReconnect(
  failed: readonly SerfMember[],
  aliveCount: number,
  random: Random,
): SerfMember | undefined {
  if (failed.length === 0) return undefined;
  if (random.fraction() > failed.length / Math.max(1, aliveCount)) return undefined;
  return failed[random.below(failed.length)];
}
