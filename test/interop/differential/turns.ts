/** A stage has up to eight agents. If all stages start at once, agents miss pings for want of processor time. */
let freePlaces = 3;
const waiting: (() => void)[] = [];

/** Plays a stage as soon as a place is free. */
export async function inTurn<T>(play: () => Promise<T>): Promise<T> {
  if (--freePlaces < 0) await new Promise<void>((resolve) => waiting.push(resolve));
  try {
    return await play();
  } finally {
    freePlaces += 1;
    waiting.shift()?.();
  }
}
