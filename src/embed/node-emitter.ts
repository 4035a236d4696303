import { EventEmitter } from "node:events";
import { onAbort, untilAborted } from "../api-helpers/abort.ts";
import { expectChoice, expectOnlySignal, expectOptions } from "../api-helpers/arguments.ts";
import { captureContext } from "../api-helpers/own-context.ts";
import { SerfError } from "../base/errors.ts";
import { memberEventKinds, type SerfEvent } from "../serf/events/events.ts";
import type { EventOf, NodeEnd, NodeEnded, NodeEvent } from "./node-events.ts";

/** The options of a listener. When `signal` fires, the listener is removed. */
export interface ListenOptions {
  readonly signal?: AbortSignal | undefined;
}

/** Any listener. The type is taken from a method, because TypeScript then accepts narrower parameter types too. */
type Listener = { listen(...events: unknown[]): void }["listen"];

/** The methods of Node's EventEmitter, declared here so that programs compile without Node's types. */
interface Emitter {
  on(kind: string | symbol, listener: Listener): this;
  once(kind: string | symbol, listener: Listener): this;
  /** Removes the listener. */
  off(kind: string | symbol, listener: Listener): this;
  /** Does the same as `on`, without options. */
  addListener(kind: string | symbol, listener: Listener): this;
  /** Does the same as `off`. */
  removeListener(kind: string | symbol, listener: Listener): this;
  /** Removes the listeners of this kind, or all listeners. */
  removeAllListeners(kind?: string | symbol): this;
  /** Does the same as `addListener`, but places the listener before the existing ones. */
  prependListener(kind: string | symbol, listener: Listener): this;
  /** Calls `listener` for the next event of this kind, before the existing listeners. */
  prependOnceListener(kind: string | symbol, listener: Listener): this;
  /** Calls the listeners of this kind synchronously. Returns whether there are any. */
  emit(kind: string | symbol, ...events: readonly unknown[]): boolean;
  /** Returns the kinds of events that have listeners. */
  eventNames(): (string | symbol)[];
  /** Returns the number of listeners of this kind. */
  listenerCount(kind: string | symbol, listener?: Listener): number;
  /** Returns the listeners of this kind. */
  listeners(kind: string | symbol): Listener[];
  /** Returns the listeners of this kind, including the wrappers of those that are called once. */
  rawListeners(kind: string | symbol): Listener[];
  /** Returns the number of listeners above which Node prints a warning. The default here, 0, means no warning. */
  getMaxListeners(): number;
  /** Sets the number of listeners above which Node prints a warning. */
  setMaxListeners(count: number): this;
}

const eventKinds = [...memberEventKinds, "user", "query", "ended"];
/** Node's helpers, such as `events.once`, listen to these kinds on any emitter. */
const emitterKinds = ["error", "newListener", "removeListener"];

const Emitter = EventEmitter as unknown as new () => Emitter;

/**
 * Node's EventEmitter for cluster events. It never emits "error". As with any emitter in Node, an error thrown by a
 * listener is not caught. The other listeners still receive the event.
 */
export abstract class NodeEmitter extends Emitter {
  /** Resolves with the reason when the node has shut down and its port is free. */
  abstract readonly ended: NodeEnded;
  /** @internal Listeners and handlers see the `AsyncLocalStorage` stores from the creation of the node. */
  protected readonly ownContext = captureContext();
  /** Events for the next microtask, each with the listeners that existed when it happened. */
  private readonly pendingEvents: { readonly kind: string; readonly event: unknown; readonly listeners: Listener[] }[] =
    [];
  /**
   * A callback for each pending promise of `once`. All of them share one `ended.then`. A `then` cannot be removed, so
   * one for each call of `once` would leak memory until the node ends.
   */
  private endWaiters: Set<(end: NodeEnd) => void> | undefined;

  constructor() {
    super();
    // Many parts of a service may add listeners. Node's warning about too many listeners would appear on standard
    // error, where the library never prints.
    this.setMaxListeners(0);
  }

  /** Calls `listener` for every event of this kind. To remove the listener, call `off`, or use the signal. */
  override on<K extends SerfEvent["kind"]>(
    kind: K,
    listener: (event: EventOf<K, NodeEvent>) => void,
    options?: ListenOptions,
  ): this;
  /** Calls `listener` when the node has ended. */
  override on(kind: "ended", listener: (end: NodeEnd) => void, options?: ListenOptions): this;
  override on(kind: string, listener: (event: never) => void, options: ListenOptions = {}): this {
    if (typeof kind !== "symbol" && !emitterKinds.includes(kind)) expectChoice("kind", kind, eventKinds);
    expectOptions("on", options);
    const { signal } = options;
    if (signal?.aborted) return this;
    super.on(kind, listener as Listener);
    if (signal !== undefined) this.removeOnAbort(kind, listener as Listener, signal);
    return this;
  }

  /** Calls `listener` for the next event of this kind. */
  override once<K extends SerfEvent["kind"]>(kind: K, listener: (event: EventOf<K, NodeEvent>) => void): this;
  override once(kind: "ended", listener: (end: NodeEnd) => void): this;
  /**
   * Resolves with the next event of this kind. Rejects with the reason of the signal, or with NOT_RUNNING if the
   * program calls `shutdown` first.
   *
   * If the node leaves or is shut down by a name conflict, the promise stays pending. A rejection could end a process
   * in which some code still waits for events.
   */
  override once<K extends SerfEvent["kind"]>(kind: K, options?: ListenOptions): Promise<EventOf<K, NodeEvent>>;
  override once(kind: string, how: ((event: never) => void) | ListenOptions = {}): this | Promise<unknown> {
    return typeof how === "function" ? super.once(kind, how as Listener) : this.waitForEvent(kind, how);
  }

  /**
   * Calls the listeners in a microtask. So a listener can call any method of the node, and a listener's error does not
   * interrupt the protocol.
   */
  protected notify(kind: string, event: unknown): void {
    if (this.pendingEvents.push({ kind, event, listeners: this.rawListeners(kind) }) === 1)
      queueMicrotask(() => this.emitPending());
  }

  /**
   * Emits the queued events. An event skips the listeners that were added between `notify` and this call. If a listener
   * adds or removes listeners during this call, the change applies from the next event on, as with `emit`.
   */
  private emitPending(): void {
    const batch = this.pendingEvents.splice(0).map(({ kind, event, listeners }) => {
      const inTime = new Set(listeners);
      return { kind, event, tooLate: new Set(this.rawListeners(kind).filter((one) => !inTime.has(one))) };
    });
    for (const { kind, event, tooLate } of batch)
      for (const listener of this.rawListeners(kind)) if (!tooLate.has(listener)) this.callListener(listener, event);
  }

  private callListener(listener: Listener, event: unknown): void {
    try {
      this.ownContext(() => Reflect.apply(listener, this, [event]));
    } catch (error) {
      queueMicrotask(() => {
        throw error;
      });
    }
  }

  /** Removes the listener when the signal fires. If `off` comes first, the signal no longer refers to this node. */
  private removeOnAbort(kind: string, listener: Listener, signal: AbortSignal): void {
    const forgetSignal = onAbort(signal, () => {
      cancel();
      this.off(kind, listener);
    });
    const cancel = (): void => {
      forgetSignal();
      this.off("removeListener", review);
    };
    const review = (_kind: unknown, removed: unknown): void => {
      if (removed === listener && this.listenerCount(kind, listener) === 0) cancel();
    };
    super.on("removeListener", review);
  }

  private async waitForEvent(kind: string, options: ListenOptions): Promise<unknown> {
    expectChoice("kind", kind, eventKinds);
    expectOnlySignal("once", options);
    let stop = (): void => undefined;
    const wait = (): Promise<unknown> =>
      new Promise((resolve, reject) => {
        const fail = (): void => reject(new SerfError("NOT_RUNNING", `the node ended before an event "${kind}"`));
        super.once(kind, resolve);
        if (this.isOver()) void this.ended.then(fail);
        const forgetEnd = this.waitForEnd(({ reason }) => reason === "shutdown" && fail());
        stop = () => {
          this.off(kind, resolve);
          forgetEnd();
        };
      });
    try {
      return await untilAborted(options.signal, wait);
    } finally {
      stop();
    }
  }

  /** Returns a function that removes the waiter. */
  private waitForEnd(waiter: (end: NodeEnd) => void): () => void {
    this.endWaiters ??= createEndWaiters(this.ended);
    const waiters = this.endWaiters.add(waiter);
    return () => waiters.delete(waiter);
  }

  /** Whether the node has ended, so that no more events follow. */
  protected abstract isOver(): boolean;
}

/** Returns a set whose functions are called when the node has ended. */
function createEndWaiters(ended: NodeEnded): Set<(end: NodeEnd) => void> {
  const waiters = new Set<(end: NodeEnd) => void>();
  void ended.then((end) => {
    for (const waiter of waiters) waiter(end);
  });
  return waiters;
}
