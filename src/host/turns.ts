let turn: Promise<void> = Promise.resolve();

/** Resumes one caller per turn of the event loop. Hundreds of checks or requests at once would delay gossip acks. */
export function awaitTurn(): Promise<void> {
  turn = turn.then(() => new Promise((resolve) => setImmediate(resolve)));
  return turn;
}
