/** Twice the maximum of `fastFailureWatchers`: while member lists differ, extra nodes may watch this node. */
const heldStreamsMax = 64;

interface Droppable {
  drop(): void;
}

/** The streams that other nodes ("watchers") keep open to notice a crash of this node, one each: see `WatchedPeer`. */
export class HeldStreams {
  private readonly byWatcher = new Map<string, Droppable>();

  /** Keeps the stream, and closes an older one of the same watcher. Returns false if there are too many watchers. */
  admit(watcher: string, stream: Droppable): boolean {
    const before = this.byWatcher.get(watcher);
    if (before === undefined && this.byWatcher.size >= heldStreamsMax) return false;
    this.byWatcher.set(watcher, stream);
    before?.drop();
    return true;
  }

  forget(watcher: string, stream: Droppable): void {
    if (this.byWatcher.get(watcher) === stream) this.byWatcher.delete(watcher);
  }

  stop(): void {
    for (const stream of [...this.byWatcher.values()]) stream.drop();
  }
}
