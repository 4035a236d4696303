/** A bounded queue of tasks, in the order of the events. After a reload, waiting events keep the old handlers. */

import type { SerfEvent } from "../../serf/events/events.ts";
import type { EventScript } from "./event-handler.ts";

/** One script for one event. */
export interface Task {
  readonly handler: EventScript;
  readonly event: SerfEvent;
}

/**
 * When the queue is full, it drops the oldest user events and queries. A member event is dropped only if a later one
 * repeats it: the same kind of event, for the same script and member. So a script that keeps a list of members always
 * gets the last event of each member.
 */
export class ScriptQueue<T extends Task> {
  private readonly lengthMax: number;
  private tasks: T[] = [];
  /** The number of tasks for user events and queries. */
  private others = 0;

  constructor(lengthMax: number) {
    this.lengthMax = lengthMax;
  }

  get length(): number {
    return this.tasks.length;
  }

  get oldest(): T | undefined {
    return this.tasks[0];
  }

  /** Returns the tasks that were dropped. */
  push(task: T): readonly T[] {
    const repeated = this.tasks.length >= this.lengthMax ? this.removeRepeated(task) : [];
    this.tasks.push(task);
    if ("members" in task.event) return repeated;
    this.others += 1;
    if (this.others <= this.lengthMax) return [];
    this.others -= 1;
    const oldest = this.tasks.findIndex(({ event }) => !("members" in event));
    return this.tasks.splice(oldest, 1);
  }

  shift(): T | undefined {
    const task = this.tasks.shift();
    if (task !== undefined && !("members" in task.event)) this.others -= 1;
    return task;
  }

  /** Returns the tasks that were waiting. */
  clear(): readonly T[] {
    this.others = 0;
    return this.tasks.splice(0);
  }

  /** Removes the new event's members from earlier events of the same kind. Drops and returns the emptied tasks. */
  private removeRepeated({ handler, event }: T): readonly T[] {
    if (!("members" in event)) return [];
    const names = new Set(event.members.map(({ name }) => name));
    const removed: T[] = [];
    this.tasks = this.tasks.flatMap((task) => {
      if (!("members" in task.event) || task.event.kind !== event.kind || task.handler.script !== handler.script)
        return task;
      const members = task.event.members.filter(({ name }) => !names.has(name));
      if (members.length > 0) return { ...task, event: { ...task.event, members } };
      removed.push(task);
      return [];
    });
    return removed;
  }
}
