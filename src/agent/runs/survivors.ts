/** The processes that a stopped script has left, such as those behind `sudo`. They keep its handler busy. */

import { bootIdentity, describeSession } from "../../host/processes/processes.ts";
import type { RunRecords, StoredRun } from "./run-records.ts";

const pollMs = 500;

/** Keeps `record.survivors` true. The number of a session is used again once it is empty, so this cannot wait for a caller. */
export function watchSurvivors(record: StoredRun, records: RunRecords, stopped: AbortSignal): void {
  const { boot, survivors } = record;
  if (survivors === undefined || stopped.aborted) return;
  survivors.names = boot === "" || boot === bootIdentity() ? describeSession(survivors.session) : "";
  if (survivors.names !== "") return void setTimeout(watchSurvivors, pollMs, record, records, stopped).unref();
  record.survivors = undefined;
  void records.save(record);
}
