/** A time limit is split into this many slices. That is more than the event loop turns that a TLS request needs. */
const slices = 10;

/**
 * Like `setTimeout`, but for the time limit on another program's answer. The limit is counted in slices. A stall of
 * this process uses up only one slice, however long it lasts. A plain timer would fire right after the stall, before
 * the answer is read or even requested. An agent that is short of CPU would then take healthy services out of their
 * pools. `clearTimeout` cancels the returned timer.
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
