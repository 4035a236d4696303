/**
 * Coverage marks, as in TigerBeetle. The core marks its rare branches, and a campaign of the simulator lists those that
 * no seed reached. Without a listener, a mark does nothing.
 */

let listener: ((name: string) => void) | undefined;

/** Marks a branch. The name must be a string literal that no other mark has: a campaign reads it from the source. */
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
