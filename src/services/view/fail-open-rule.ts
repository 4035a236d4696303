/**
 * The rule for failed members in a pool. A leave, a failed check and a refused connection are statements about a
 * member. Silence may be about the observer, and probably is if it takes most of a pool.
 */

/** A failed member that was in the pool. */
export interface Absentee {
  /** Its host has said that no agent runs there. */
  readonly isGone: boolean;
  /** Its service accepts connections from this node. */
  readonly answers: boolean;
}

export interface KeepVerdict<A> {
  /** Their services must be tested. */
  readonly doubted: readonly A[];
  /** They stay in the pool. */
  readonly failOpen: readonly A[];
}

/** `servingCount`: the members of the pool that are alive. */
export function judgePool<A extends Absentee>(servingCount: number, absentees: readonly A[]): KeepVerdict<A> {
  const silent = absentees.filter(({ isGone }) => !isGone);
  const doubted = silent.length > servingCount ? silent : [];
  return { doubted, failOpen: doubted.filter(({ answers }) => answers) };
}
