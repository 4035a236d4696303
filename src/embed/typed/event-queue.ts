/** Keeps the typed events of a node in order while a schema is asynchronous. */

/** The delivery of one event to one listener. */
export interface Delivery {
  /** Returns a promise if later events must wait. Never throws or rejects. */
  run(): Promise<void> | undefined;
  /** Called in place of `run` if too many deliveries wait. */
  drop(): void;
}

const waitingMax = 4_096;

/** The deliveries of each node or client that has not caught up. All event names share one order. */
const queues = new WeakMap<object, Delivery[]>();

/** Runs the delivery immediately, unless an earlier one is pending. If too many wait, the oldest is dropped. */
export function deliverInOrder(node: object, delivery: Delivery): void {
  const waiting = queues.get(node);
  if (waiting !== undefined) {
    if (waiting.push(delivery) > waitingMax) waiting.shift()?.drop();
    return;
  }
  const pending = delivery.run();
  if (pending !== undefined) void catchUp(node, pending);
}

async function catchUp(node: object, pending: Promise<void>): Promise<void> {
  const waiting: Delivery[] = [];
  queues.set(node, waiting);
  await pending;
  while (waiting.length > 0) await waiting.shift()?.run();
  queues.delete(node);
}
