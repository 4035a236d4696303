import type { Host } from "../../base/host.ts";
import type { HeldEvents } from "../join/held-events.ts";
import type { SerfOptions } from "../options.ts";
import type { ExchangedState } from "../push-pull-state.ts";
import { Snapshot } from "./snapshot.ts";

/** Reads the snapshot, if the node has one, and continues with the clocks and the user events of the former process. */
export function restoreSnapshot(
  { snapshotPath: path, nodeName, rejoinAfterLeave, replayOnRejoin }: SerfOptions,
  { membership, events, queries }: ExchangedState,
  held: Pick<HeldEvents, "isIdle">,
  host: Host,
): Snapshot | undefined {
  if (path === "") return undefined;
  const sources = {
    membership: membership.clock,
    queries: queries.clock,
    presence: () => events.presence(),
    // A held event is reported first, and gets its Lamport time later. After a crash in between, the snapshot would
    // lack that time, and the node would take its own event for a missed one.
    mayCatchUpAfterCrash: () => held.isIdle,
  };
  const snapshot = Snapshot.open({ path, nodeName, rejoinAfterLeave }, sources, host);
  membership.clock.witness(snapshot.former.clock);
  // A replay takes events of any age, so only the event clock tells it from which event on to continue.
  if (replayOnRejoin) snapshot.formerEvents?.reported.addAllUntil(snapshot.former.eventClock);
  events.resumeAfter(snapshot.former.eventClock, snapshot.formerEvents);
  queries.resumeAfter(snapshot.former.queryClock);
  return snapshot;
}
