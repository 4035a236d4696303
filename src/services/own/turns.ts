let turn: Promise<void> = Promise.resolve();

/** One check or request begins in each turn of the event loop. Hundreds at once would delay the node's acks. */
export function awaitTurn(): Promise<void> {
  turn = turn.then(() => new Promise((resolve) => setImmediate(resolve)));
  return turn;
}
