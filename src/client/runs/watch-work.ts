type WatchOutcome<T, Reason> = { readonly result: T } | { readonly abortReason: Reason };

/**
 * Runs `work`, and calls `whyAbort` after each pause until the work ends. If `whyAbort` returns a reason or rejects,
 * the work is aborted through its signal.
 */
export async function watchWork<T, Reason>(
  work: (signal: AbortSignal) => Promise<T>,
  pause: () => Promise<unknown>,
  whyAbort: () => Promise<Reason | undefined>,
): Promise<WatchOutcome<T, Reason>> {
  const controller = new AbortController();
  const ended = work(controller.signal).then((result) => ({ result }));
  try {
    for (;;) {
      const end = await Promise.race([ended, pause().then(() => undefined)]);
      if (end !== undefined) return end;
      const abortReason = await whyAbort();
      if (abortReason !== undefined) return { abortReason };
    }
  } finally {
    controller.abort();
  }
}
