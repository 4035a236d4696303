/**
 * Decides which failed members stay in a pool. A leave, a failed check or a refused connection proves that a member is
 * out of service. Silence proves nothing: if most of a pool falls silent, the fault is probably at the observing node.
 */

/** A failed member that was in the pool. */
export interface Absentee {
  /** The member is considered dead, for example because its host refuses connections to the agent's port. */
  readonly isGone: boolean;
  /** The member's service accepts connections from this node. */
  readonly answers: boolean;
}

export interface KeepVerdict<A> {
  /** The failed members whose services must be tested. */
  readonly doubted: readonly A[];
  /** The failed members that stay in the pool. */
  readonly failOpen: readonly A[];
}

/** `servingCount`: the members of the pool that are alive. */
export function absenteesToKeep<A extends Absentee>(servingCount: number, absentees: readonly A[]): KeepVerdict<A> {
  const silent = absentees.filter(({ isGone }) => !isGone);
  const doubted = silent.length > servingCount ? silent : [];
  return { doubted, failOpen: doubted.filter(({ answers }) => answers) };
}
