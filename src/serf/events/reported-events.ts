import type { RecentEvent } from "../push-pull-message.ts";
import { hashEvent } from "./event-digest.ts";

/** The limit on events that are listed one by one. */
const listedMax = 1_024;

/**
 * The user events that a node has reported, in the form that its snapshot stores. The newest Lamport time alone is not
 * enough: members that send at the same moment use the same time, and an event can arrive after a newer one.
 */
export class ReportedEvents {
  /** Events up to this Lamport time are not listed, and all count as reported. */
  floorTime = 0;
  /** The newest Lamport time that is listed, or else `floorTime`. */
  newestTime = 0;
  /** By "TIME HASH", in the order of the reports. */
  private readonly listed = new Map<string, { readonly time: number; readonly hash: number }>();

  get all(): Iterable<{ readonly time: number; readonly hash: number }> {
    return this.listed.values();
  }

  has(time: number, event: Pick<RecentEvent, "name" | "payload">): boolean {
    return time <= this.floorTime || (time <= this.newestTime && this.listed.has(`${time} ${hashEvent(time, event)}`));
  }

  add(time: number, hash: number): void {
    this.listed.set(`${time} ${hash}`, { time, hash });
    this.newestTime = Math.max(this.newestTime, time);
    for (const [key, oldest] of this.listed) {
      if (this.listed.size <= listedMax) return;
      this.listed.delete(key);
      this.addAllUntil(oldest.time);
    }
  }

  copy(): ReportedEvents {
    const copy = new ReportedEvents();
    copy.addAllUntil(this.floorTime);
    for (const { time, hash } of this.all) copy.add(time, hash);
    return copy;
  }

  addAllUntil(time: number): void {
    this.floorTime = Math.max(this.floorTime, time);
    this.newestTime = Math.max(this.newestTime, time);
  }
}
