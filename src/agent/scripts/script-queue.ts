/** A bounded queue of script runs, in the order of the events. */

import type { SerfEvent } from "../../serf/events/events.ts";
import type { EventScript } from "./event-handler.ts";

export interface WaitingRun {
  readonly handler: EventScript;
  readonly event: SerfEvent;
}

/**
 * When the queue is full, it drops the oldest user events and queries. A member event is dropped only if a later one
 * repeats it: the same kind of event, for the same script and member. So a script that keeps a list of members always
 * gets the last event of each member.
 */
export class ScriptQueue<Run extends WaitingRun> {
  private readonly lengthMax: number;
  private runs: Run[] = [];
  /** The number of runs for user events and queries. */
  private others = 0;

  constructor(lengthMax: number) {
    this.lengthMax = lengthMax;
  }

  get length(): number {
    return this.runs.length;
  }

  get oldest(): Run | undefined {
    return this.runs[0];
  }

  /** Returns the runs that were dropped. */
  push(run: Run): readonly Run[] {
    const repeated = this.runs.length >= this.lengthMax ? this.removeRepeated(run) : [];
    this.runs.push(run);
    if ("members" in run.event) return repeated;
    this.others += 1;
    if (this.others <= this.lengthMax) return [];
    this.others -= 1;
    const oldest = this.runs.findIndex(({ event }) => !("members" in event));
    return this.runs.splice(oldest, 1);
  }

  shift(): Run | undefined {
    const run = this.runs.shift();
    if (run !== undefined && !("members" in run.event)) this.others -= 1;
    return run;
  }

  clear(): void {
    this.runs = [];
    this.others = 0;
  }

  /**
   * Removes the members of the new event from earlier events of the same kind. Returns the runs without remaining
   * members.
   */
  private removeRepeated({ handler, event }: Run): readonly Run[] {
    if (!("members" in event)) return [];
    const names = new Set(event.members.map(({ name }) => name));
    const removed: Run[] = [];
    this.runs = this.runs.flatMap((run) => {
      if (!("members" in run.event) || run.event.kind !== event.kind || run.handler.script !== handler.script)
        return run;
      const members = run.event.members.filter(({ name }) => !names.has(name));
      if (members.length > 0) return { ...run, event: { ...run.event, members } };
      removed.push(run);
      return [];
    });
    return removed;
  }
}
