/**
 * Coverage marks, as in TigerBeetle. The protocol code calls `mark` in its rare branches. A campaign (many simulations
 * with different random seeds) lists the marks that no simulation reached. Without a listener, a mark does nothing.
 */

let listener: ((name: string) => void) | undefined;

/** Marks a branch. The name must be a unique string literal, because a campaign finds the marks in the source code. */
export function mark(name: string): void {
  listener?.(name);
}

/** Calls `reached` for each mark that `action` passes. */
export function watchMarks<T>(reached: (name: string) => void, action: () => T): T {
  const before = listener;
  listener = reached;
  try {
    return action();
  } finally {
    listener = before;
  }
}
