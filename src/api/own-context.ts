import { AsyncResource } from "node:async_hooks";

/** Runs a function in the `AsyncLocalStorage` stores of another place. */
export type Context = (action: () => void) => void;

/**
 * Captures the present stores. Sockets and timers are shared between the requests of a program, so a callback would
 * otherwise see the store of the request that happened to open or start them.
 */
export function captureContext(): Context {
  const captured = new AsyncResource("serf-ts");
  // `enterWith` changes the present resource, so each action gets its own.
  return (action) => captured.runInAsyncScope(createResource).runInAsyncScope(action);
}

function createResource(): AsyncResource {
  return new AsyncResource("serf-ts");
}
