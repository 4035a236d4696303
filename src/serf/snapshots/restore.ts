import type { Host } from "../../base/host.ts";
import type { SerfOptions } from "../options.ts";
import type { ExchangedState } from "../push-pull-state.ts";
import { Snapshot } from "./snapshot.ts";

/** Reads the snapshot, if the node has one, and sets the clocks to those of the former process. */
export function restoreSnapshot(
  { snapshotPath: path, rejoinAfterLeave }: SerfOptions,
  { membership, events, queries }: ExchangedState,
  host: Host,
): Snapshot | undefined {
  if (path === "") return undefined;
  const clocks = { membership: membership.clock, queries: queries.clock };
  const snapshot = Snapshot.open({ path, rejoinAfterLeave }, clocks, host);
  membership.clock.witness(snapshot.former.clock);
  events.resumeAfter(snapshot.former.eventClock);
  queries.resumeAfter(snapshot.former.queryClock);
  return snapshot;
}
