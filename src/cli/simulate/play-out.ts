import type { Terminal } from "../command.ts";

/** The longest time that the simulation runs before it yields to the event loop, so that Ctrl-C is handled. */
const turnMs = 50;
const progressMs = 200;

export interface Playable {
  /** Simulates a short time. Returns false at the end. */
  advance(): boolean;
  /** The progress as one line of text. */
  progress(): string;
  /** Called if Ctrl-C ended the run early. */
  stopped(): void;
}

/** Simulates to the end or until Ctrl-C. If stderr is a terminal, it shows the progress. */
export async function playOut(what: Playable, terminal: Terminal): Promise<void> {
  let isInterrupted = false;
  terminal.onInterrupt(() => {
    isInterrupted = true;
  });
  const shows = process.stderr.isTTY === true;
  let shownMs = performance.now();
  let turnBeganMs = shownMs;
  while (what.advance()) {
    const nowMs = performance.now();
    if (nowMs - turnBeganMs < turnMs) continue;
    if (shows && nowMs - shownMs >= progressMs) {
      shownMs = nowMs;
      process.stderr.write(`\r\u001b[K${what.progress()}`);
    }
    await new Promise((resolve) => setImmediate(resolve));
    turnBeganMs = performance.now();
    if (!isInterrupted) continue;
    what.stopped();
    break;
  }
  if (shows) process.stderr.write("\r\u001b[K");
}
