/** Each target takes an open file of the local agent. */
const targetsAtOnceMax = 128;

/** Calls `work` for the nodes in order, for a limited number at a time. */
export async function forEachTarget<T>(nodes: readonly T[], work: (node: T) => Promise<void>): Promise<void> {
  const queue = nodes.values();
  const worker = async (): Promise<void> => {
    for (const node of queue) await work(node);
  };
  await Promise.all(nodes.slice(0, targetsAtOnceMax).map(worker));
}
