/** More than the turns of the event loop that a request over TLS needs. */
const slices = 10;

/**
 * A `setTimeout` for the answer of another program. The limit passes in slices, and a stall of this process uses up
 * only one, however long it is. A plain timer would fire after the stall before the answer is read, or even asked for.
 * An agent that is short of CPU would then take healthy services out of their pools. `clearTimeout` cancels it.
 */
export function setTimeLimit(expire: () => void, limitMs: number): NodeJS.Timeout {
  let left = slices;
  const passSlice = (): void => {
    if (--left > 0) return;
    clearInterval(timer);
    expire();
  };
  const timer = setInterval(passSlice, Math.ceil(limitMs / slices));
  return timer;
}
