import { notJoinedText } from "../base/cluster/join-state.ts";
import { SerfError } from "../base/errors.ts";
import type { Joining } from "../serf/join/joining.ts";
import type { Catalog } from "../services/view/catalog.ts";

/**
 * Knows whether a new node has learned the instances in its cluster. Until the node has joined and has fetched the
 * members' lists, it sees mainly its own instances, and would take itself for the owner of every key.
 */
export class FirstView {
  /** Stays true once it is set, so that later changes of the cluster never make a running program fail. */
  isComplete = false;
  /** Resolves when `isComplete` is set. That also happens when the node leaves or ends. */
  readonly completed: Promise<void>;

  /** Create it after the node has got its seeds. `onComplete` can be called synchronously. */
  constructor(joining: Joining, catalog: Catalog, onComplete: () => void) {
    // Methods such as `ownersOf` are synchronous, so the lists must be there before their first call.
    catalog.keepListsCurrent();
    this.completed = new Promise((resolve) => {
      const review = (): void => {
        if (!joining.isSettled) return;
        stopWatching();
        catalog.whenComplete(() => {
          this.isComplete = true;
          onComplete();
          resolve();
        });
      };
      const stopWatching = joining.watch(review);
      review();
    });
  }
}

/** Returns NOT_JOINED if the node still looks for its cluster, and cannot be the first node of that cluster. */
export function findNotJoinedError(joining: Joining): SerfError | undefined {
  if (joining.isSettled || !joining.isSeekingCluster) return undefined;
  return new SerfError("NOT_JOINED", `this node ${notJoinedText(joining.status.lastFailure)}. Await node.joined first`);
}
