import { onAbort } from "./abort.ts";
import { expectFunction } from "./arguments.ts";
import { captureContext } from "./own-context.ts";

/** The events of a union that have the given kind. */
export type OfKind<E extends { readonly kind: string }, K extends E["kind"]> = E extends unknown
  ? K extends E["kind"]
    ? E & { readonly kind: K }
    : never
  : never;

interface Registration<E> {
  readonly kind: string;
  readonly listener: (event: E) => void;
  readonly isOnce: boolean;
  end(): void;
}

/** Options of `add` that remove a listener automatically: when `signal` fires, or after one event. */
export interface ListenerOptions {
  readonly signal?: AbortSignal | undefined;
  /** Removes the listener after its first event. */
  readonly isOnce?: boolean;
}

export class EventListeners<E extends { readonly kind: string }> {
  private readonly all = new Set<Registration<E>>();
  private readonly countChanged: (count: number) => void;
  private readonly context = captureContext();

  constructor(countChanged: (count: number) => void = () => undefined) {
    this.countChanged = countChanged;
  }

  /** Returns a function that removes the listener. Adds none if the signal has already fired. Throws INVALID_OPTION. */
  add<K extends E["kind"]>(
    kind: K,
    listener: (event: OfKind<E, K>) => void,
    { signal, isOnce = false }: ListenerOptions = {},
  ): () => void {
    expectFunction("listener", listener);
    if (signal?.aborted) return () => undefined;
    const end = (): void => {
      stopListening();
      if (this.all.delete(registration)) this.countChanged(this.all.size);
    };
    const registration: Registration<E> = { kind, listener: listener as (event: E) => void, isOnce, end };
    const stopListening = onAbort(signal, end);
    this.all.add(registration);
    this.countChanged(this.all.size);
    return end;
  }

  /** Removes the listener from this kind, even if it was added several times. */
  remove<K extends E["kind"]>(kind: K, listener: (event: OfKind<E, K>) => void): void {
    for (const added of [...this.all]) if (added.kind === kind && added.listener === listener) added.end();
  }

  /** Calls each listener in its own microtask. A listener's error is not caught and does not affect other listeners. */
  dispatch(event: E): void {
    for (const registration of [...this.all]) {
      const { kind, listener, isOnce, end } = registration;
      if (kind !== event.kind) continue;
      queueMicrotask(() => {
        // The listener may have been removed during an earlier event.
        if (!this.all.has(registration)) return;
        if (isOnce) end();
        this.context(() => listener(event));
      });
    }
  }
}
