/** Sends user events through the machines that are up, and knows which machine must handle which. */

import { expect } from "vitest";
import { sleep, waitFor } from "../support/wait-for.ts";
import type { Machine } from "./machine.ts";

const intervalMs = 100;
/** The next push/pull, after 30 seconds at most, repairs what gossip has missed. */
const deliveryMsMax = 45_000;

export class EventFlow {
  /** The events that each machine must handle: all that were sent while it was up. */
  private readonly due: ReadonlyMap<Machine, string[]>;
  private readonly up: Set<Machine>;
  private readonly refusals: unknown[] = [];
  private sending: Promise<void> = Promise.resolve();
  private count = 0;
  private isRunning = false;

  constructor(machines: readonly Machine[]) {
    this.due = new Map(machines.map((machine) => [machine, []]));
    this.up = new Set(machines);
  }

  /** The flag that makes an agent note the events that it handles. */
  static handlerFlag(machine: Machine): string {
    return `-event-handler=user=echo "$SERF_USER_EVENT" >>${machine.pathOf("handled")}`;
  }

  get summary(): string {
    const required = [...this.due.values()].flat().length;
    return `${this.count} events: ${required} deliveries required, ${this.count * this.due.size - required} excused`;
  }

  async start(): Promise<void> {
    for (this.isRunning = true; this.isRunning; await sleep(intervalMs)) {
      this.sending = this.send([...this.up][this.count % this.up.size]!);
      await this.sending;
    }
  }

  async stop(): Promise<void> {
    this.isRunning = false;
    await this.sending;
  }

  /** Sends the next event. A refusal fails the next `expectDelivered`. */
  async send(sender: Machine): Promise<void> {
    const name = `event-${++this.count}`;
    const receivers = new Set([...this.up, sender]);
    try {
      await sender.ask("event", "-coalesce=false", name);
      for (const machine of receivers) this.due.get(machine)!.push(name);
    } catch (error) {
      this.refusals.push(error);
    }
  }

  /** Excuses a machine from further events. Resolves when it can be stopped without a loss of earlier ones. */
  async excuse(machine: Machine): Promise<void> {
    this.up.delete(machine);
    await this.sending;
    await this.expectDelivered();
  }

  require(machine: Machine): void {
    this.up.add(machine);
  }

  /** Waits for `count` further events. */
  async pass(count: number): Promise<void> {
    const wanted = this.count + count;
    await waitFor(() => this.count > wanted, { what: `${count} events to be sent` });
  }

  /** Waits until each machine has handled the events that are due now. No machine may handle an event twice. */
  async expectDelivered(): Promise<void> {
    expect(this.refusals).toEqual([]);
    for (const [machine, names] of [...this.due].map(([machine, names]) => [machine, [...names]] as const)) {
      const lost = (handled = new Set(machine.linesOf("handled"))) => names.filter((name) => !handled.has(name));
      await waitFor(() => expect(lost().join(" "), "lost").toBe(""), {
        what: `${machine.name} to handle its events`,
        deadlineMs: deliveryMsMax,
        witnesses: [machine],
      });
      const doubled = machine.linesOf("handled").filter((name, index, all) => all.indexOf(name) < index);
      expect(doubled, `handled twice by ${machine.name}`).toEqual([]);
    }
  }
}
