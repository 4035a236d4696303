import type { Random } from "../base/host.ts";
import type { SimulatedProcessor } from "./simulated-processor.ts";

/** The event that woke a process. */
export type TurnCause = "packet" | "stream" | "timer";

/** Called after a process has handled an event. */
export type TurnListener = (cause: TurnCause) => void;

interface Held {
  readonly cause: TurnCause;
  readonly action: () => void;
  readonly bytes: number;
}

/** Node.js reads at most this many packets in one pass of its event loop, before it handles streams and timers. */
const packetsPerRound = 32;

/**
 * A process that handles one event at a time. It can be paused, like a process that is stopped by a signal, swapped out
 * or collecting garbage. During a pause, events wait, and packets fill a buffer of limited size. After the pause, all
 * waiting events are handled at once. Events also wait while the processor is busy.
 */
export class SimulatedProcess {
  /** The buffer size for packets to a paused process. Further packets are dropped. HashiCorp Serf requests 2 MiB. */
  receiveBufferBytes = 2 * 1024 * 1024;
  /** The number of packets that were dropped because the buffer was full. */
  droppedCount = 0;
  listener: TurnListener | undefined;
  /** The event that the process is handling. Undefined while it is idle. */
  cause: TurnCause | undefined;
  readonly processor: SimulatedProcessor;
  private readonly random: Random;
  private dead = false;
  private paused = false;
  private stalled = false;
  private departures: (() => void)[] = [];
  private timers: Held[] = [];
  private arrivals: Held[] = [];
  /** The waiting events that a busy process handles next. */
  private round: Held[] = [];
  private heldPacketBytes = 0;
  private heldStreamBytes = 0;

  constructor(random: Random, processor: SimulatedProcessor) {
    this.processor = processor;
    this.random = random;
  }

  get isDead(): boolean {
    return this.dead;
  }

  get isStalled(): boolean {
    return this.stalled;
  }

  get isPaused(): boolean {
    return this.paused;
  }

  /** The number of stream bytes that a paused process has not read yet. */
  get unreadBytes(): number {
    return this.heldStreamBytes;
  }

  /**
   * Returns true if the process can handle an event now. If so, the caller handles the event and calls `ended`. If not,
   * the caller passes the event to `hold`. Frequent events use `begins` in place of `take`, which needs a closure.
   */
  begins(cause: TurnCause): boolean {
    if (this.dead || this.paused || this.processor.isBusy || (this.stalled && cause !== "timer")) return false;
    this.cause = cause;
    return true;
  }

  ended(cause: TurnCause): void {
    this.listener?.(cause);
    this.cause = undefined;
  }

  /** Runs `action` now. If the process is paused, stalled or busy, `action` waits until the process can handle it. */
  take(cause: TurnCause, action: () => void, bytes = 0): void {
    if (!this.begins(cause)) {
      this.hold(cause, action, bytes);
      return;
    }
    action();
    this.ended(cause);
  }

  hold(cause: TurnCause, action: () => void, bytes = 0): void {
    if (this.dead) return;
    if (cause === "timer") {
      this.timers.push({ cause, action, bytes });
      return;
    }
    if (cause === "stream") this.heldStreamBytes += bytes;
    else if (this.heldPacketBytes + bytes > this.receiveBufferBytes) {
      this.droppedCount++;
      return;
    } else this.heldPacketBytes += bytes;
    this.arrivals.push({ cause, action, bytes });
  }

  /** Handles waiting events until the processor is busy again. */
  catchUp(): void {
    while (!this.paused && !this.processor.isBusy) {
      if (this.round.length === 0) this.beginRound();
      const next = this.round.shift();
      if (next === undefined) return;
      this.take(next.cause, next.action, next.bytes);
    }
  }

  private beginRound(): void {
    let packets = 0;
    const later: Held[] = [];
    for (const held of this.arrivals) {
      if (this.stalled || (held.cause === "packet" && ++packets > packetsPerRound)) later.push(held);
      else {
        this.round.push(held);
        if (held.cause === "packet") this.heldPacketBytes -= held.bytes;
        else this.heldStreamBytes -= held.bytes;
      }
    }
    this.arrivals = later;
    this.round = this.round.concat(this.timers.splice(0));
  }

  /** Runs `action`, which sends a message. If the process is stalled, `action` waits until the stall ends. */
  depart(action: () => void): void {
    if (this.stalled) this.departures.push(action);
    else action();
  }

  /** Holds back incoming and outgoing messages while timers run, as if the process's I/O threads got no CPU time. */
  stall(): void {
    this.stalled = !this.dead;
  }

  pause(): void {
    this.paused = !this.dead;
  }

  /**
   * Ends a pause or a stall, and handles all waiting events. A random choice decides whether timers or messages come
   * first, because both happen in practice.
   */
  resume(): void {
    if (!this.paused && !this.stalled) return;
    this.paused = false;
    this.stalled = false;
    const { timers, arrivals, departures } = this;
    this.timers = [];
    this.arrivals = [];
    this.departures = [];
    for (const depart of departures) depart();
    this.heldPacketBytes = 0;
    this.heldStreamBytes = 0;
    const timersFirst = this.random.fraction() < 0.5;
    const waiting = this.round.splice(0).concat(timersFirst ? [...timers, ...arrivals] : [...arrivals, ...timers]);
    for (const { cause, action, bytes } of waiting) this.take(cause, action, bytes);
  }

  die(): void {
    this.dead = true;
    this.paused = false;
    this.stalled = false;
    this.round = [];
    this.timers = [];
    this.arrivals = [];
    this.departures = [];
  }
}
