/**
 * Calls `work` for the items in order, with at most `atOnceMax` calls under way. If a call fails, the returned promise
 * rejects only after all calls have ended, so that no work goes on in the background.
 */
export async function forEachLimited<T>(
  items: readonly T[],
  atOnceMax: number,
  work: (item: T, index: number) => Promise<unknown>,
): Promise<void> {
  const queue = items.entries();
  const worker = async (): Promise<void> => {
    for (const [index, item] of queue) await work(item, index);
  };
  const results = await Promise.allSettled(items.slice(0, atOnceMax).map(worker));
  for (const result of results) if (result.status === "rejected") throw result.reason;
}
