import type { Clock, Timers } from "../../base/host.ts";
import { CoalesceMembers } from "./coalesce-members.ts";
import { CoalesceUserEvents } from "./coalesce-user-events.ts";
import { Coalescer, type CoalesceTiming } from "./coalescer.ts";
import type { MemberEvent, SerfEvent, UserEvent } from "./events.ts";

export interface CoalesceOptions {
  readonly coalesce: CoalesceTiming["coalesce"];
  readonly coalescePeriodMs: number;
  readonly quiescentPeriodMs: number;
  readonly userCoalescePeriodMs: number;
  readonly userQuiescentPeriodMs: number;
}

/** Hands events to the listener, through a coalescer if coalescing is on for their kind. */
export class EventPipeline {
  private readonly members: Coalescer<MemberEvent> | undefined;
  private readonly userEvents: Coalescer<UserEvent> | undefined;
  private readonly listener: (event: SerfEvent) => void;

  constructor(
    options: CoalesceOptions,
    host: { readonly clock: Clock; readonly timers: Timers },
    listener: (event: SerfEvent) => void,
  ) {
    const { coalesce, coalescePeriodMs, quiescentPeriodMs, userCoalescePeriodMs, userQuiescentPeriodMs } = options;
    const members = { coalesce, periodMs: coalescePeriodMs, quiescentPeriodMs };
    const userEvents = { coalesce, periodMs: userCoalescePeriodMs, quiescentPeriodMs: userQuiescentPeriodMs };
    if (isOn(members)) this.members = new Coalescer(new CoalesceMembers(), members, host, listener);
    if (isOn(userEvents)) this.userEvents = new Coalescer(new CoalesceUserEvents(), userEvents, host, listener);
    this.listener = listener;
  }

  report(event: SerfEvent): void {
    if (event.kind === "user" && this.userEvents !== undefined) this.userEvents.receive(event);
    else if (event.kind !== "user" && event.kind !== "query" && this.members !== undefined) this.members.receive(event);
    else this.listener(event);
  }

  /** Reports the events that the coalescers hold back. */
  flush(): void {
    this.userEvents?.flush();
    this.members?.flush();
  }
}

function isOn({ periodMs, quiescentPeriodMs }: CoalesceTiming): boolean {
  return periodMs > 0 && quiescentPeriodMs > 0;
}
