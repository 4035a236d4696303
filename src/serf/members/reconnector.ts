import type { Random } from "../../base/host.ts";
import type { SerfMember } from "./member.ts";

/** At least this share of the tries is spread evenly, so that no member is given up. */
const evenShareMin = 1 / 3;

/**
 * Chooses a failed member to try now, if any. `failed` begins with the latest failure. A node tries with the probability
 * failed / alive, so all nodes together try each failed member about once per interval. If more have failed than are
 * alive, the tries are too few for that, and most go to the latest failures.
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
  return failed[chooseLikely(failed.length, aliveCount, random)];
}

/**
 * Chooses an index of a list that begins with the likeliest member. `tries` is the number of such choices in one round.
 * Of the choices that are not spread evenly, the first member gets half, and the first nine get nine tenths.
 */
export function chooseLikely(length: number, tries: number, random: Random): number {
  if (length <= tries || random.fraction() < Math.max(evenShareMin, tries / length)) return random.below(length);
  const index = Math.floor(1 / (1 - random.fraction())) - 1;
  return index < length ? index : random.below(length);
}
