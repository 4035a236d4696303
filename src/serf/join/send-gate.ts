import type { Host, Timer } from "../../base/host.ts";

/** Holds actions back for a limited time, and then runs them in order. */
export class SendGate {
  private readonly host: Host;
  private readonly opened: () => void;
  private readonly waiting: (() => void)[] = [];
  /** Set while the gate is closed. */
  private timer: Timer | undefined;

  /** `opened` is called when the time limit has opened the gate. */
  constructor(host: Host, opened: () => void) {
    this.host = host;
    this.opened = opened;
  }

  get isOpen(): boolean {
    return this.timer === undefined;
  }

  get waitingCount(): number {
    return this.waiting.length;
  }

  /** Closes the gate for at most `limitMs`, in place of any earlier time limit. */
  closeFor(limitMs: number): void {
    this.timer?.cancel();
    this.timer = this.host.timers.after(limitMs, () => {
      this.open();
      this.opened();
    });
  }

  pass(action: () => void): void {
    if (this.isOpen) action();
    else this.waiting.push(action);
  }

  open(): void {
    this.timer?.cancel();
    this.timer = undefined;
    for (const action of this.waiting.splice(0)) action();
  }
}
