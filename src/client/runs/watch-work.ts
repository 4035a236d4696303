type Watched<T> = { readonly result: T } | { readonly whyGivenUp: string };

/**
 * Runs `work`, and calls `whyGiveUp` after each pause until the work ends. If `whyGiveUp` returns a reason or rejects,
 * the work is aborted through its signal.
 */
export async function watchWork<T>(
  work: (signal: AbortSignal) => Promise<T>,
  pause: () => Promise<unknown>,
  whyGiveUp: () => Promise<string | undefined>,
): Promise<Watched<T>> {
  const giveUp = new AbortController();
  const ended = work(giveUp.signal).then((result) => ({ result }));
  try {
    for (;;) {
      const end = await Promise.race([ended, pause().then(() => undefined)]);
      if (end !== undefined) return end;
      const whyGivenUp = await whyGiveUp();
      if (whyGivenUp !== undefined) return { whyGivenUp };
    }
  } finally {
    giveUp.abort();
  }
}
