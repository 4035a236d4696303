import type { CoalesceRule } from "./coalescer.ts";
import type { UserEvent } from "./events.ts";

/**
 * For each event name, reports only the events with the newest Lamport time. Events without the flag `coalesce`, and
 * events from a push/pull, are not held back.
 */
export class CoalesceUserEvents implements CoalesceRule<UserEvent> {
  private newest = new Map<string, UserEvent[]>();

  take(event: UserEvent): string | undefined {
    if (!event.coalesce) return undefined;
    const kept = this.newest.get(event.name);
    const keptTime = kept?.[0]?.lamportTime ?? -1;
    if (event.lamportTime > keptTime) this.newest.set(event.name, [event]);
    else if (event.lamportTime === keptTime) kept?.push(event);
    return event.name;
  }

  drain(): UserEvent[] {
    const events = [...this.newest.values()].flat().sort((a, b) => a.lamportTime - b.lamportTime);
    this.newest = new Map();
    return events;
  }
}
